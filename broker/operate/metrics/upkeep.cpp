#include "broker/operate/metrics/upkeep.hpp"

#include <cstdint>
#include <filesystem>

#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin::metrics {

std::string render_upkeep(const upkeep& u) {
  text_writer w;
  w.family("dunlin_configuration_refused", metric_type::gauge,
           "1 while the configuration file is invalid and the node runs with the previous one.");
  w.sample({}, int64_t{u.configuration_refused});
  w.family("dunlin_login_service_fails", metric_type::gauge,
           "1 while the last request to access.http got no usable response.");
  w.sample({}, int64_t{u.login_service_fails});
  w.family("dunlin_connections_max", metric_type::gauge,
           "The effective limit on connections: the lower of limits.connections_max and the file "
           "descriptors that are not reserved.");
  w.sample({}, u.connection_limit);
  w.family("dunlin_offline_sessions", metric_type::gauge, "Sessions that count toward the limit.");
  w.sample({}, static_cast<int64_t>(u.offline_sessions));
  w.family("dunlin_offline_sessions_max", metric_type::gauge,
           "The limit: limits.offline_sessions_max.");
  w.sample({}, static_cast<int64_t>(u.offline_sessions_max));
  std::error_code ec;
  const auto disk = std::filesystem::space(u.data_dir, ec);
  if (ec) return w.take();
  w.family("dunlin_data_free_bytes", metric_type::gauge,
           "Space available to the node on the file system of node.data_dir.");
  w.sample({}, static_cast<int64_t>(disk.available));
  w.family("dunlin_data_size_bytes", metric_type::gauge,
           "Size of the file system of node.data_dir.");
  w.sample({}, static_cast<int64_t>(disk.capacity));
  return w.take();
}

}  // namespace dunlin::metrics
