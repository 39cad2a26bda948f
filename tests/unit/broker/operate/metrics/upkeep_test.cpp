#include "broker/operate/metrics/upkeep.hpp"

#include <gtest/gtest.h>

namespace dunlin::metrics {
namespace {

TEST(MetricsUpkeep, TellsARefusedConfigurationAndTheRoomForData) {
  const std::string well = render_upkeep({.data_dir = "/"});
  EXPECT_NE(well.find("\ndunlin_configuration_refused 0\n"), std::string::npos) << well;
  EXPECT_NE(well.find("\ndunlin_data_free_bytes "), std::string::npos) << well;
  EXPECT_NE(well.find("\ndunlin_data_size_bytes "), std::string::npos) << well;
  EXPECT_EQ(well.find("dunlin_data_size_bytes 0"), std::string::npos) << well;
  const std::string refused = render_upkeep({.configuration_refused = true, .data_dir = "/none"});
  EXPECT_NE(refused.find("\ndunlin_configuration_refused 1\n"), std::string::npos) << refused;
  EXPECT_EQ(refused.find("dunlin_data"), std::string::npos) << refused;
}

}  // namespace
}  // namespace dunlin::metrics
