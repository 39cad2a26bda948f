// The generated descriptors lack comments, so the build embeds a second copy that has them.
#pragma once

#include <google/protobuf/descriptor.h>

namespace dunlin::configuration {

const google::protobuf::DescriptorPool& commented_schemas();

}  // namespace dunlin::configuration
