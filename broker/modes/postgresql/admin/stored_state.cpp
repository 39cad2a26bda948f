#include "broker/modes/postgresql/admin/stored_state.hpp"

#include "broker/modes/postgresql/admin/stored_backlogs.hpp"
#include "broker/routing/inbox_gate.hpp"

namespace dunlin {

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

api::task<std::vector<operate::receiver_backlog>> stored_state::backlogs() {
  if (status().queued_messages() == 0) co_return {};
  const settings_ptr in_force = node_.shared_settings();
  co_return co_await find_stored_backlogs(queries_, in_force, sessions_.limits(*in_force));
}

}  // namespace dunlin
