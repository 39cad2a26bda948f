#include "broker/config/commented_schemas.hpp"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/gzip_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

namespace dunlin::configuration {

const google::protobuf::DescriptorPool& commented_schemas() {
  static constexpr unsigned char bytes[] = {
#include "proto/commented.inc"
  };
  static const auto* const pool = [] {
    google::protobuf::io::ArrayInputStream compressed(bytes, sizeof bytes);
    google::protobuf::io::GzipInputStream plain(&compressed);
    google::protobuf::FileDescriptorSet files;
    files.ParseFromZeroCopyStream(&plain);
    auto* made = new google::protobuf::DescriptorPool;
    made->AllowUnknownDependencies();
    for (const auto& file : files.file()) made->BuildFile(file);
    return made;
  }();
  return *pool;
}

}  // namespace dunlin::configuration
