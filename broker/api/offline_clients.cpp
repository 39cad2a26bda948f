#include "broker/api/offline_clients.hpp"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/hex.hpp"
#include "broker/api/client_messages.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {
namespace {

constexpr std::string_view offline_mark = "offline/";

}  // namespace

std::optional<std::string> offline_place(const std::string& from) {
  if (!from.starts_with(offline_mark)) return std::nullopt;
  const std::string hex = from.substr(offline_mark.size());
  if (hex.size() % 2 != 0 || hex.find_first_not_of("0123456789abcdef") != std::string::npos)
    return std::nullopt;
  return from_hex(hex);
}

task<Clients> add_offline_clients(provider& p, operate::client_query what, std::string place,
                                  Clients page) {
  if (what.connected.value_or(false) || what.address || !what.listener.empty()) co_return page;
  const int of_nodes = page.clients_size();
  what.most -= static_cast<size_t>(of_nodes);
  page.set_next(std::string(offline_mark));
  if (what.most == 0) co_return page;
  const auto found = co_await attempt(p.database->offline_clients(what, place));
  // The connected clients are still of use; the next page reports the error.
  if (!found && of_nodes > 0) co_return page;
  if (!found) co_return found.error();
  for (const operate::client_facts& f : found->items) {
    const auto connected = std::views::take(page.clients(), of_nodes);
    if (std::ranges::count(connected, f.client_id, &Client::client_id) == 0)
      fill(f, "", *page.add_clients());
  }
  page.set_next(found->next ? std::string(offline_mark) + absl::BytesToHexString(*found->next)
                            : "");
  co_return page;
}

task<> end_stored_session(provider& p, std::string client_id) {
  if (co_await p.database->find_client(client_id))
    co_await p.clients->end_session(client_id);
  else
    start(p.clients->end_session(client_id));  // it ends with its connection
}

}  // namespace dunlin::api
