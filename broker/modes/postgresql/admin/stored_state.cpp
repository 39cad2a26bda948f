#include "broker/modes/postgresql/admin/stored_state.hpp"

#include <algorithm>

#include "broker/modes/postgresql/admin/stored_backlogs.hpp"
#include "broker/routing/inbox_gate.hpp"

namespace dunlin {

// As used_space() in sql/functions/backlogs.sql.
void stored_state::describe_space(api::Node& to) const {
  const api::Database& d = to.database();
  const inbox::queue_limits l = sessions_.limits(*node_.shared_settings());
  const uint64_t spooled = l.counts_spools ? 0 : db_.view().due.spooled_bytes.value_or(0);
  const double used = std::max(d.queued_bytes() - static_cast<double>(spooled), 0.0) +
                      d.queued_messages() * inbox::queue_limits::row_bytes;
  const auto most = static_cast<double>(l.space_max);
  const bool applies =
      most > 0 && (d.bytes_max() == 0 || used / most >= d.queued_bytes() / d.bytes_max());
  to.set_store_bytes(applies ? used : d.queued_bytes());
  to.set_store_bytes_max(applies ? most : d.bytes_max());
}

api::task<operate::offline_page> stored_state::offline_clients(operate::client_query what,
                                                               std::string place) {
  std::vector<std::string> filters;
  if (!what.topic.empty() && what.topic.find_first_of("+#") == std::string::npos) {
    if (const std::string_view to = node_context::p2p_target(what.topic); !to.empty()) {
      const std::optional<operate::stored_client> c = co_await find_client(std::string(to));
      operate::offline_page page;
      if (c && c->node.empty() && what.matches(*c) && what.has_part_in(c->client_id))
        page.items.emplace_back(*c).filters = {{what.topic}};
      co_return page;
    }
    // Routes cover every subscription that queues messages.
    auto matching = filters_matching(what.topic);
    filters =
        matching ? *std::move(matching) : node_.inboxes->routes.load()->candidates(what.topic);
    if (filters.empty()) co_return {};
  }
  co_return co_await queries_.list(std::move(what), std::move(filters), std::move(place));
}

api::task<operate::backlog_survey> stored_state::backlogs() {
  if (status().queued_messages() == 0) co_return {};
  const settings_ptr in_force = node_.shared_settings();
  co_return co_await find_stored_backlogs(queries_, in_force, sessions_.limits(*in_force));
}

}  // namespace dunlin
