#include "broker/session/connect/unwanted_messages.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/mqtt/topic.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/purge_log.hpp"
#include "broker/session/connect/withheld.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/group_loans.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {
namespace {

session_storage::message_filter wanted_messages(session_base& s) {
  return with_purge_log(s.client_id(), [is_wanted = wanted_topics(s)](const mqtt::message& m) {
    return m.is_relabeled_p2p() || is_wanted(m.route());
  });
}

// The client is offline. The other messages in flight keep their stored sequence numbers.
void drop_from_memory(client_host& s, const session_storage::message_filter& is_wanted) {
  using stage = core::outgoing::stage;
  core::outgoing& queue = s.state().to_client;
  std::vector<core::copied> wanted;
  std::vector<core::delivery> loans;  // their groups have them for other members
  core::tally dropped, restored;
  uint64_t first_sequence = queue.first_sequence();
  queue.for_each_from(0, [&](const core::delivery& d, stage at, bool in_flight) {
    if (at != stage::published || is_wanted(*d.msg)) {
      wanted.push_back({d, at, in_flight});
    } else {
      if (core::is_loan(d.share)) {
        loans.push_back(d);
      } else {
        dropped.drop(d, &core::tally::refused);
        if (d.stored) dropped.finished.push_back({d.msg, d.share});
      }
      if (in_flight && wanted.empty()) ++first_sequence;
      if (in_flight && !wanted.empty()) wanted.push_back({{}, stage::done, true});
    }
    return true;
  });
  if (dropped.refused == 0 && loans.empty()) return;
  dropped.given_back = loans.size();
  return_loans(s, loans);
  queue.clear(restored);
  queue.restore_sequence(first_sequence);
  for (core::copied& m : wanted) queue.restore(std::move(m.d), m.at, m.in_flight);
  s.deliveries().count(dropped);
}

}  // namespace

std::function<bool(std::string_view)> wanted_topics(session_base& s) {
  std::vector<core::filter_ptr> all;
  for (const auto& [filter, subscription] : s.state().subscriptions()) all.push_back(filter);
  for (const withheld_filter& f : withheld_filters(s)) all.emplace_back(f.filter);
  return [all = std::move(all), id = std::string(s.client_id())](std::string_view topic) {
    if (node_context::p2p_target(topic) == id) return true;
    return std::any_of(all.begin(), all.end(), [&](const core::filter_ptr& filter) {
      const auto shared = mqtt::parse_shared(filter.view());
      return mqtt::matches(shared ? shared->filter : filter.view(), topic);
    });
  };
}

void drop_unwanted(client_host& s) {
  s.state().forget_exchanges();
  const auto is_wanted = wanted_messages(s);
  if (s.status().is_stored()) s.storage().keep_only(s, is_wanted);
  drop_from_memory(s, is_wanted);
}

void purge_queue(client_host& s) {
  if (s.state().expiry_s() == 0) return;
  const auto is_wanted = wanted_messages(s);
  if (!s.storage().purge(s, is_wanted)) drop_from_memory(s, is_wanted);
}

void drop_unwanted_arrivals(session_base& s, std::vector<core::delivery>& all, core::tally& t) {
  const auto is_wanted = wanted_messages(s);
  std::erase_if(all, [&](core::delivery& d) {
    if (d.share != 0 || is_wanted(*d.msg)) return false;
    ++t.queued;
    t.drop(d, &core::tally::refused);
    if (d.stored) t.finished.push_back({std::move(d.msg), d.share});
    return true;
  });
}

void drop_p2p_messages(client_host& s) {
  const auto is_wanted = with_purge_log(
      s.client_id(), [](const mqtt::message& m) { return !node_context::is_p2p(m); });
  drop_from_memory(s, is_wanted);
  if (s.status().is_stored()) s.storage().purge(s, is_wanted);
  s.connects().set_purges_p2p(is_purging_on_disk(s));
}

}  // namespace dunlin
