#include "broker/session/observe/presence.hpp"

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/operate/client_events.hpp"

namespace dunlin {

rules::client_event presence_event(rules::client_event_kind kind, std::string_view client_id,
                                   const net::connection& c) {
  const auto peer = c.tls().registered_certificate();
  return {kind,
          std::string(client_id),
          operate::channel_id(c.id()),
          c.peer(),
          wall_clock_ms(),
          peer ? catalog::certificates::of_this_node().chain_serials(*peer) : ""};
}

bool has_status_rule(const node_context& n, std::string_view client_id) {
  if (n.status_rules.empty()) return false;
  bool any = false;
  n.status_rules.for_each(client_id, [&](const rules::status_actor&) { any = true; });
  return any;
}

int64_t event_sequence(int64_t claim, rules::client_event_kind kind) {
  constexpr int64_t kinds = 4;  // a connection has at most one event of each kind, in their order
  return claim * kinds + static_cast<int64_t>(kind);
}

void send_status_event(const node_context& n, rules::client_event e, int64_t claim) {
  if (claim != 0) e.sequence = event_sequence(claim, e.kind);
  const rules::client_event event = std::move(e);
  n.status_rules.for_each(event.client_id,
                          [&](const rules::status_actor& rule) { caf::anon_send(rule, event); });
}

void log_connected(const connect_request& r, bool session_present, const net::connection& c) {
  if (!log::enabled(log::level::info)) return;
  log::info("client_connected", {{"client_id", r.client_id},
                                 {"address", c.peer()},
                                 {"version", static_cast<int>(r.ver)},
                                 {"clean_start", r.clean_start},
                                 {"session_present", session_present},
                                 {"keep_alive_s", r.keep_alive_s},
                                 {"user_name", r.user_name},
                                 {"listener", r.listener ? r.listener->name : ""},
                                 {"tls", c.tls().tls_version()}});
}

void log_disconnected(std::string_view client_id, const net::connection& c, std::string_view by,
                      mqtt::reason code, std::string_view why, bool expected) {
  const auto level = expected ? log::level::info : log::level::warn;
  if (!log::enabled(level)) return;
  log::write(level, "client_disconnected",
             {{"client_id", client_id},
              {"address", c.peer()},
              {"by", by},
              {"reason", mqtt::to_string(code)},
              {"why", why}});
}

}  // namespace dunlin
