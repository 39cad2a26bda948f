#include "broker/config/commented_schemas.hpp"

#include <google/protobuf/descriptor.pb.h>

namespace dunlin::configuration {

const google::protobuf::DescriptorPool& commented_schemas() {
  static constexpr unsigned char bytes[] = {
#include "proto/commented.inc"
  };
  static const auto* const pool = [] {
    google::protobuf::FileDescriptorSet files;
    files.ParseFromArray(bytes, sizeof bytes);
    auto* made = new google::protobuf::DescriptorPool;
    made->AllowUnknownDependencies();
    for (const auto& file : files.file()) made->BuildFile(file);
    return made;
  }();
  return *pool;
}

}  // namespace dunlin::configuration
