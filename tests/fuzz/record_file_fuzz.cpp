// Any bytes as a write-ahead log or a MANIFEST. A file counts as intact only if its records and
// their headers fill it.
//   bazel build --config=fuzz //tests/fuzz:record_file_fuzz
#include <cstdint>
#include <fstream>
#include <string>

#include "storage/record_file.hpp"
#include "tests/fuzz/require.hpp"
#include "tests/unit/rules/temp_dir.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using dunlin::fuzz::require;
  static dunlin::rules::temp_dir dir;
  const std::string path = dir / "file";
  std::ofstream(path, std::ios::binary).write(reinterpret_cast<const char*>(data), size);
  constexpr size_t header_bytes = 7;
  size_t bytes = 0;
  const auto scan = dunlin::storage::read_records(
      path, [&](std::string_view record, bool) { bytes += header_bytes + record.size(); });
  require(!scan.failed && bytes <= size && scan.intact_bytes <= size, "it reads beyond the file");
  require(scan.damaged || size - scan.intact_bytes < header_bytes, "damage goes unnoticed");
  return 0;
}
