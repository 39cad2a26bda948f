#include "broker/api/provider.hpp"

namespace dunlin::api {

task<operate::cluster_facts> cluster_provider::facts() {
  operate::cluster_facts all = co_await members();
  for (const auto& mark : marks) mark(all);
  co_return all;
}

task<std::optional<operate::cluster_facts>> cluster_if_known(provider& p) {
  if (!p.cluster) co_return std::nullopt;
  result<operate::cluster_facts> facts = co_await attempt(p.cluster->facts());
  if (!facts) co_return std::nullopt;
  co_return *std::move(facts);
}

failure database_error(const absl::Status& s) {
  return error_response(503, "the database is unavailable: " + std::string(s.message()),
                        "try again; `dunlin status` shows the state of the database");
}

}  // namespace dunlin::api
