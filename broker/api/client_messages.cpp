#include "broker/api/client_messages.hpp"

#include <utility>

#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {

void fill(const operate::client_facts& from, const std::string& node, Client& to) {
  to.set_node(clean(node));
  to.set_client_id(clean(from.client_id));
  to.set_connected(from.connected);
  if (from.connected_at_ms != 0) to.set_connected_at_ms(static_cast<double>(from.connected_at_ms));
  to.set_address(clean(from.address));
  to.set_listener(clean(from.listener));
  to.set_user_name(clean(from.user));
  to.set_version(from.version);
  to.set_keep_alive_s(static_cast<double>(from.keep_alive_s));
  to.set_session_expiry_s(static_cast<double>(from.session_expiry_s));
  to.set_subscriptions(static_cast<double>(from.subscriptions));
  to.set_queued_messages(static_cast<double>(from.queued_messages));
  to.set_queued_bytes(static_cast<double>(from.queued_bytes));
  to.set_in_flight(static_cast<double>(from.in_flight));
  to.set_unsent_bytes(static_cast<double>(from.unsent_bytes));
  to.set_dropped(static_cast<double>(from.drops.count));
  if (from.drops.count > 0) {
    to.set_last_drop_reason(from.drops.last_reason);
    to.set_last_drop_at_ms(static_cast<double>(from.drops.last_at_ms));
  }
  if (from.is_incomplete) to.set_incomplete(true);
  to.set_held(from.held);
  to.set_holds_publishers(from.holds_publishers);
  to.set_slow(from.slow);
  for (const auto& f : from.filters) {
    Subscription& s = *to.add_filters();
    s.set_filter(clean(f.filter));
    s.set_qos(f.options.qos);
    s.set_no_local(f.options.no_local);
    s.set_retain_as_published(f.options.retain_as_published);
    s.set_retain_handling(f.options.retain_handling);
    s.set_id(f.id);
  }
}

client_messages to_messages(const operate::client_page& p, const std::string& node) {
  client_messages out;
  out.next = p.next;
  for (const auto& f : p.items) fill(f, node, out.items.emplace_back());
  return out;
}

client_messages to_messages(const Clients& answer) {
  client_messages out;
  out.next = operate::client_place::parse(answer.next());
  out.items.assign(answer.clients().begin(), answer.clients().end());
  return out;
}

Clients join(std::vector<client_messages> pages, size_t most) {
  auto all = operate::join<Client, operate::client_place>(
      std::move(pages), most,
      [](const Client& c) { return operate::client_place::of(c.client_id()); });
  Clients out;
  for (Client& c : all.items) *out.add_clients() = std::move(c);
  if (all.next) out.set_next(all.next->to_text());
  return out;
}

}  // namespace dunlin::api
