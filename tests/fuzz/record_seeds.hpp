// The first inputs of record_fuzz: for each of its readers, what a node really writes.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "broker/guard/ban_file.hpp"
#include "broker/modes/disk/store/checkpoint.hpp"
#include "broker/modes/disk/store/ledger.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/peers/kept_frame.hpp"
#include "broker/routing/store/kept_records.hpp"
#include "broker/routing/store/records.hpp"
#include "rules/queue/stored_message.hpp"
#include "rules/record.hpp"
#include "rules/spool_format.hpp"
#include "tests/fuzz/cluster_seeds.hpp"
#include "tests/fuzz/record_kind.hpp"

namespace dunlin::fuzz {

inline std::string record_input(record_kind kind, const std::string& bytes) {
  return static_cast<char>(kind) + bytes;
}

inline std::set<std::string> store_inputs(const core::delivery& d, const core::will& will) {
  store::head head;
  head.client_id = head.user_name = "c";
  store::ledger ledger(0, {[](const auto&) { return std::vector<mqtt::message_ptr>(); }, {}});
  ledger.start();
  ledger.take({.changes = {store::put_head(1, head), store::put_subscription(1, "a/#", {}),
                           store::put_retained(*d.msg, 0), store::put_delayed(1, 9, {}, *d.msg, 0),
                           store::put_will("c", will, 0)}});
  ledger.take({.add = {{1, d}}});
  std::set<std::string> all;
  for (const store::change& c : ledger.next().changes) {
    std::string bytes(1, static_cast<char>(c.in));
    put_string(bytes, c.key);
    all.insert(record_input(record_kind::store, bytes + c.value));
  }
  store::checkpoint state{.qos2 = {7}};
  state.items.emplace_back().message.d = d;
  store::checkpoint_writer writer(0);
  writer.add(1, state);
  all.insert(record_input(record_kind::checkpoint, writer.take()[0].value));
  return all;
}

inline std::set<std::string> rule_inputs() {
  rules::device_message m;
  m.topic = m.payload = m.client_id = "a";
  std::string entry = rules::encode_entry_head({}, 0);
  rules::append_record(m, entry);
  m.correlation_data = m.response_topic = m.content_type = "b";
  m.user_properties = {{"k", "v"}};
  m.expiry_s = 60;
  rules::append_record(m, entry);
  rules::queue_message q;
  q.body = q.tag = "a";
  q.keys = {"c"};
  q.properties = {{"k", "v"}};
  return {record_input(record_kind::spool, entry),
          record_input(record_kind::queue, rules::encode(q, 0, 0))};
}

inline std::set<std::string> record_inputs() {
  mqtt::publish_properties props;
  props.message_expiry_interval = 60;
  props.content_type = "text";
  core::delivery d;
  core::will will;
  will.msg = d.msg =
      mqtt::message::make({.topic = "a/b", .payload = "hi", .qos = 1, .props = props});
  d.qos = 1;
  inbox::add_subscription_id(d, 300);
  std::string deliveries, chunk;
  inbox::pack_delivery(d, 0, deliveries);
  inbox::pack_appended({.count = 2, .messages = deliveries + deliveries}, chunk);
  kept_frame published{{}, forwarded_records()};
  published.header.mutable_messages()->add_count(3);
  const guard::ban ban{.kind = guard::ban_kind::address, .value = "10.0.0.0/8", .reason = "5%"};
  std::set<std::string> all{
      record_input(record_kind::backlog, to_record(published)),
      record_input(record_kind::backlog, to_record({{}, copied_records()})),
      record_input(record_kind::bans, guard::write_bans({ban, {.value = "c"}})),
      record_input(record_kind::chunk, chunk),
      record_input(record_kind::column, inbox::pack_will(will)),
      record_input(record_kind::column, inbox::pack_published(d.msg, {}, 0))};
  all.merge(store_inputs(d, will));
  all.merge(rule_inputs());
  return all;
}

}  // namespace dunlin::fuzz
