#include "broker/api/offline_clients.hpp"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

#include "base/hex.hpp"
#include "broker/api/client_messages.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {
namespace {

constexpr std::string_view offline_mark = "offline/";

using stored_answer = absl::StatusOr<std::optional<operate::stored_client>>;

}  // namespace

response database_error(const absl::Status& s) {
  return error_response(503, "the database is unavailable: " + std::string(s.message()),
                        "try again; `dunlin status` shows the state of the database");
}

std::optional<std::string> offline_place(const std::string& from) {
  if (!from.starts_with(offline_mark)) return std::nullopt;
  const std::string hex = from.substr(offline_mark.size());
  if (hex.size() % 2 != 0 || hex.find_first_not_of("0123456789abcdef") != std::string::npos)
    return std::nullopt;
  return from_hex(hex);
}

void add_offline_clients(const client_provider& p, operate::client_query what,
                         const std::string& place, Clients page, const respond& done) {
  if (what.connected.value_or(false) || what.address || !what.listener.empty())
    return done(json_response(page));
  what.most -= static_cast<size_t>(page.clients_size());
  if (what.most == 0) {
    page.set_next(std::string(offline_mark));
    return done(json_response(page));
  }
  const auto add = [before = std::move(page),
                    done](const absl::StatusOr<operate::offline_page>& found) {
    Clients all = before;
    if (!found.ok()) {
      // The connected clients are still of use; the next page reports the error.
      if (all.clients().empty()) return done(database_error(found.status()));
      all.set_next(std::string(offline_mark));
      return done(json_response(all));
    }
    for (const operate::client_facts& f : found->items)
      if (std::ranges::find(before.clients(), f.client_id, &Client::client_id) ==
          before.clients().end())
        fill(f, "", *all.add_clients());
    if (found->next) all.set_next(std::string(offline_mark) + absl::BytesToHexString(*found->next));
    done(json_response(all));
  };
  p.offline_clients(what, place, add);
}

void with_offline_client(const std::shared_ptr<const client_provider>& p, const request& r,
                         const respond& done,
                         std::function<void(const operate::client_facts&)> found) {
  const std::string& id = r.parameters.at("id");
  p->stored_client(id, [p, r, id, done, found = std::move(found)](const stored_answer& c) {
    if (!c.ok()) return done(database_error(c.status()));
    if (!*c) return done(error_response(404, "there is no session of client \"" + id + "\""));
    const std::string& owner = (*c)->node;
    if (!owner.empty() && owner != p->node().name && p->ask_node && !r.from_node)
      return p->ask_node(owner, r, done);
    found(**c);
  });
}

void end_stored_session(const std::shared_ptr<const client_provider>& p,
                        const std::string& client_id, const respond& done) {
  p->stored_client(client_id, [p, client_id, done](const stored_answer& before) {
    if (!before.ok()) return done(database_error(before.status()));
    const bool is_stored = before->has_value();  // otherwise it ends with its connection
    p->end_session(client_id, [is_stored, done](bool has_ended) {
      if (!is_stored) return;
      done(has_ended ? count_response(1)
                     : error_response(504, "the database has not confirmed the end of the session",
                                      "it may still end; check the client and `dunlin status`"));
    });
    if (!is_stored) done(count_response(1));
  });
}

}  // namespace dunlin::api
