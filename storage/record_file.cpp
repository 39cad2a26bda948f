#include "storage/record_file.hpp"

#include <rocksdb/file_checksum.h>

#include <bit>
#include <fstream>

#include "base/bytes.hpp"

namespace dunlin::storage {
namespace {

// A file is a sequence of blocks. A fragment in a block has a checksum of 4 bytes, a length of 2
// and a type.
constexpr size_t record_block_bytes = 32 << 10, fragment_header_bytes = 7;
enum fragment_type : char { whole_record = 1, first_fragment, middle_fragment, last_fragment };

// Of a fragment's type and content, masked as in the file.
uint32_t fragment_checksum(std::string_view bytes) {
  constexpr uint32_t mask = 0xa282ead8;
  const auto crc = rocksdb::GetFileChecksumGenCrc32cFactory()->CreateFileChecksumGenerator({});
  crc->Update(bytes.data(), bytes.size());
  crc->Finalize();
  uint32_t sum = 0;
  for (const char c : crc->GetChecksum()) sum = sum << 8 | static_cast<uint8_t>(c);
  return std::rotr(sum, 15) + mask;
}

}  // namespace

record_scan read_records(const std::string& path,
                         const std::function<void(std::string_view, bool after_damage)>& take) {
  record_scan scan;
  std::ifstream file(path, std::ios::binary);
  std::string buffer(record_block_bytes, '\0'), record;
  bool in_record = false;
  for (uint64_t offset = 0; file.read(buffer.data(), record_block_bytes).gcount() > 0;
       offset += record_block_bytes) {
    const std::string_view block(buffer.data(), static_cast<size_t>(file.gcount()));
    size_t at = 0;
    // After damage it follows the lengths and never searches for a header, which a message's
    // payload could imitate.
    while (at + fragment_header_bytes <= block.size()) {
      byte_reader in{block.substr(at)};
      const auto checksum = in.number<uint32_t>();
      const size_t length = in.number<uint16_t>();
      const std::string_view typed = in.rest().substr(0, length + 1);
      at += fragment_header_bytes + length;
      const bool begins = typed[0] == whole_record || typed[0] == first_fragment;
      if (at > block.size() || checksum != fragment_checksum(typed) || !(begins || in_record)) {
        scan.damaged = true;
        in_record = false;
        continue;
      }
      scan.damaged |= begins && in_record;
      if (begins) record.clear();
      record += typed.substr(1);
      in_record = typed[0] == first_fragment || typed[0] == middle_fragment;
      if (in_record) continue;
      if (!scan.damaged) scan.intact_bytes = offset + at;
      take(record, scan.damaged);
    }
    scan.damaged |= at < block.size() && at + fragment_header_bytes <= record_block_bytes;
  }
  scan.damaged |= in_record;
  scan.failed = !file.is_open() || file.bad();
  return scan;
}

}  // namespace dunlin::storage
