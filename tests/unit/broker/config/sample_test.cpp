// Every example of the sample configuration is true where it stands: a user who removes the "# " in
// front of it gets a configuration that the node accepts.
#include "broker/config/config.hpp"
#include "tests/unit/broker/config/whole_sample.hpp"

namespace dunlin {
namespace {

TEST(SampleConfiguration, EveryExampleIsTrueWhereItStands) {
  const fakes::authority ca("sample-ca");
  const auto c = parse_config(sample_with_every_example(ca), {.file = "sample.yaml"});
  EXPECT_TRUE(c.ok()) << std::string(c.status().message());
}

}  // namespace
}  // namespace dunlin
