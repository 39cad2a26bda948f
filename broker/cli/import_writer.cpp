#include "broker/cli/import_writer.hpp"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/modes/disk/store/checkpoint.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/store/records.hpp"

namespace dunlin::commands {
namespace {

namespace pg = postgresql;

constexpr std::chrono::milliseconds import_call_timeout{300'000};
constexpr size_t import_batch_rows = 1000, import_batch_bytes = 8 << 20,
                 import_batch_chunks = 20'000;
constexpr size_t import_chunk_messages = 64, import_chunk_bytes = 64 << 10;

bool may_have_exchanges(const store::stored_session& s) {
  return !s.stopped_in_order || s.exchanges;
}

// An inbox cannot take over a QoS 2 exchange that is under way. So, as after a crash in the disk
// mode, the next CONNACK says that there is no session, while subscriptions and queue stay.
bool may_be_in_qos2(const store::stored_session& s) {
  if (s.head.out_of_step) return true;
  if (!may_have_exchanges(s)) return false;
  if (s.exchanges && (s.exchanges->out_of_step || !s.exchanges->qos2.empty())) return true;
  return std::ranges::any_of(s.subscriptions,
                             [](const auto& i) { return i.second.options.qos == 2; }) ||
         std::ranges::any_of(s.messages, [](const auto& d) { return d.qos == 2; }) ||
         std::ranges::any_of(s.waiting, [](const auto& m) { return m.qos == 2; });
}

constexpr size_t body_bytes_min = 512;  // a smaller copy costs less than a chunk of its own

int64_t session_end_ms(const store::head& h, int64_t now_ms) {
  return (h.offline_since_ms != 0 ? h.offline_since_ms : now_ms) + int64_t{h.expiry_s} * 1000;
}

// Keys of marks begin with two zero bytes, which no client ID or group does.
pg::key import_mark(char kind, uint64_t number, std::string_view content) {
  return pg::key_of(std::string{'\0', '\0', kind}.append(std::to_string(number)).append(content));
}

}  // namespace

struct import_writer::chunk_batch {
  pg::array<pg::key> ids;
  pg::array<int64_t> queues, lasts, sents, expiries, bodies;
  pg::array<int32_t> counts, sizes;
  pg::array<pg::bytea> packs;
};

struct import_writer::kept_row {
  pg::key mark{};
  std::string packed = {};
  std::optional<int64_t> delay_s = {};  // none: it is retained, and has the rest
  pg::key topic{};
  int64_t stamp = 0, expires_ms = 0;
  bool is_removal = false;
};

import_writer::import_writer(const proto::Config& c)
    : config_(c),
      connection_({c.store().postgresql().url(), c.store().postgresql().password_file()},
                  "dunlin import"),
      now_ms_(wall_clock_ms()) {}

pg::rows import_writer::execute(const std::string& sql, const pg::parameters& p) {
  if (!status_.ok()) return {};
  auto result = connection_.execute(sql, p, import_call_timeout);
  status_ = result.status();
  return result.ok() ? *std::move(result) : pg::rows();
}

pg::rows import_writer::call(const char* function, const pg::parameters& p) {
  std::string sql = "SELECT * FROM " + schema_ + '.' + function + '(';
  for (size_t i = 1; i <= p.values().size(); ++i) sql += (i > 1 ? ",$" : "$") + std::to_string(i);
  return execute(sql + ')', p);
}

void import_writer::begin() {
  status_ = pg::install_schema(connection_);
  call("check_settings", {});
  call("check_cluster_name", pg::parameters(pg::text{config_.cluster().name()}));
  refuse_running_nodes();
  // Nodes that have used another database accept this one, even if the import has no sessions.
  execute("INSERT INTO dunlin.imported(id) VALUES ($1) ON CONFLICT DO NOTHING",
          pg::parameters(import_mark('b', 0, "")));
  for (const pg::row r : call("load_routes", pg::parameters(int64_t{0})))
    if (!r[1].is_null())
      routes_.add(
          {std::string(r[1].bytes()), std::string(r[2].bytes()), std::string(r[3].bytes())});
}

// A node that was killed keeps its row until another one expels it, so this watches the heartbeats
// for as long as a node would.
void import_writer::refuse_running_nodes() {
  const std::string sql =
      "SELECT sum(beat + 1)::bigint, max(lease_ms) FROM dunlin.node WHERE NOT expelled";
  const pg::rows before = execute(sql);
  if (before.empty() || before[0][0].is_null()) return;
  pg::lease_times times;  // the default applies to a row without lease_ms
  times.lease_ms = std::max<uint64_t>(times.lease_ms, before[0][1].int32());
  for (uint64_t ms = 0; ms < times.expel_after_ms() && status_.ok(); ms += times.beat_ms()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(times.beat_ms()));
    if (const pg::rows now = execute(sql); !now.empty() && now[0][0].int64() > before[0][0].int64())
      status_ = absl::FailedPreconditionError("a node is using the database; stop all nodes first");
  }
}

void import_writer::add_store(store::inspection& from) {
  std::vector<const store::stored_session*> live;
  for (const store::stored_session& s : from.sessions())
    if (session_end_ms(s.head, now_ms_) > now_ms_)
      live.push_back(&s);
    else
      ++counts_.expired;
  // Of two copies with one client ID the later one counts, which has the higher queue number.
  std::ranges::reverse(live);
  std::ranges::stable_sort(live, std::greater(), [](const auto* s) { return s->head.epoch; });
  // The parts of a group's queue come last, the oldest one first.
  const auto of_groups = std::ranges::stable_partition(
      live, [](const auto* s) { return !store::is_for_groups(s->head); });
  std::ranges::sort(of_groups, {}, &store::stored_session::queue);
  shared_.clear();
  for (const store::stored_session* s : live)
    from.for_each_entry(*s, [this](const core::long_queue::stored& m) {
      if (m.bytes >= body_bytes_min) ++shared_[m.number].sessions;
    });
  absl::erase_if(shared_, [](const auto& m) { return m.second.sessions < 2; });
  for (size_t at = 0; at < live.size() && status_.ok(); at += import_batch_rows)
    add_sessions(from, std::span(live).subspan(at, std::min(import_batch_rows, live.size() - at)));
  add_wills(from.kept());
  add_kept(from.kept());
}

void import_writer::flush() { call("confirm", {}); }

uint64_t import_writer::queued_bytes() {
  const pg::rows total = call("queued_bytes", {});
  return total.empty() ? 0 : static_cast<uint64_t>(std::max<int64_t>(total[0][0].int64(), 0));
}

// -- sessions -----------------------------------------------------------------

void import_writer::add_sessions(store::inspection& from,
                                 std::span<const store::stored_session* const> all) {
  pg::array<pg::key> ids;
  pg::array<int64_t> epochs, expiries, ends, positions;
  pg::array<pg::bytea> client_ids, users;
  pg::array<int32_t> flags;
  for (const store::stored_session* s : all) {
    ids.push_back(pg::key_of(s->head.client_id));
    epochs.push_back(s->head.epoch);
    client_ids.push_back(std::string_view(s->head.client_id));
    users.push_back(std::string_view(s->head.user_name));
    expiries.push_back(s->head.expiry_s);
    ends.push_back(session_end_ms(s->head, now_ms_));
    flags.push_back(inbox::sent_is_estimate | (may_be_in_qos2(*s) ? inbox::out_of_step : 0) |
                    (s->awaits_retained ? inbox::awaits_retained : 0));
    positions.push_back(static_cast<int64_t>(s->head.sequence_reserved));
  }
  execute("BEGIN");
  const pg::rows created =
      call("import_sessions", pg::parameters(from.kept().alive_ms, ids, epochs, client_ids, users,
                                             expiries, ends, flags, positions));
  subscription_batch b;
  chunk_batch chunks;
  for (const pg::row r : created) {
    const store::stored_session& s = *all[static_cast<size_t>(r[0].int32())];
    add_subscriptions(s, r[1].int64(), b);
    if (!store::is_for_groups(s.head)) add_queue(from, s, r[1].int64(), chunks);
  }
  write(chunks);
  pg::parameters subscriptions(int32_t{0});
  subscriptions.add(inbox::subscribe_parameters(b));
  call("subscribe", subscriptions);
  for (const pg::row r : created)
    if (const auto& s = *all[static_cast<size_t>(r[0].int32())]; store::is_for_groups(s.head))
      for (const auto& entry : s.subscriptions) add_to_group(from, s, entry.first);
  execute("COMMIT");
  counts_.sessions += created.size();
  counts_.sessions_known += all.size() - created.size();
}

void import_writer::add_subscriptions(const store::stored_session& s, int64_t queue,
                                      subscription_batch& to) {
  const inbox::grant of{.id = pg::key_of(s.head.client_id), .queue = queue};
  for (const auto& [filter, wanted] : s.subscriptions) {
    inbox::subscription_change c{of, filter, wanted};
    // Also beyond the limits on routes: the client was told that it has this subscription.
    if (inbox::needs_route(filter, wanted, true, {}))
      routes_.add(c.route.emplace(routes_.route_for(filter)));
    to.push_back(std::move(c));
    ++counts_.subscriptions;
  }
}

const import_writer::shared_message* import_writer::share(const mqtt::message& m) {
  const auto found = shared_.find(m.number());
  if (found == shared_.end() || m.bytes().size() < body_bytes_min) return nullptr;
  shared_message& shared = found->second;
  if (shared.body == 0) {
    std::string packed;
    inbox::pack_message(m, 0, packed);
    const pg::rows id = call("store_body", pg::parameters(pg::bytea{packed}));
    if (id.empty()) return nullptr;
    shared.body = id[0][0].int64();
    shared.body_size = packed.size();
  }
  return &shared;
}

// The inspection's clock is Unix time, so the offset for packing is 0.
void import_writer::add_queue(store::inspection& from, const store::stored_session& s,
                              int64_t queue, chunk_batch& to) {
  auto last = static_cast<int64_t>(s.head.sequence_reserved);
  // The first ones may have been sent, and are sent again as such.
  const bool may_be_sent = may_have_exchanges(s) && !may_be_in_qos2(s);
  const int64_t sent = last + (may_be_sent ? config_.limits().inflight_max() : 0);
  inbox::queue_change chunk;
  const auto end_chunk = [&](const shared_message* body) {
    to.ids.push_back(pg::key_of(s.head.client_id));
    to.queues.push_back(queue);
    to.lasts.push_back(last);
    to.sents.push_back(std::min(sent, last));
    to.counts.push_back(static_cast<int32_t>(chunk.count));
    to.expiries.push_back(chunk.expires_ms);
    to.packs.push_back(std::string_view(chunk.pack));
    body ? to.bodies.push_back(body->body) : to.bodies.push_null();
    to.sizes.push_back(static_cast<int32_t>(chunk.pack.size() + (body ? body->body_size : 0)));
    chunk = {};
    if (to.packs.bytes() >= import_batch_bytes || to.ids.size() >= import_batch_chunks) write(to);
  };
  from.for_each_message(s, [&](const core::delivery& d) {
    if (!d.msg || d.msg->expired(static_cast<uint64_t>(now_ms_))) {
      ++(d.msg ? counts_.expired : counts_.unreadable);
      return;
    }
    inbox::pack_delivery_head(d, chunk.pack);
    const shared_message* body = share(*d.msg);  // it ends its chunk
    if (!body) inbox::pack_message(*d.msg, 0, chunk.pack);
    chunk.expires_ms = std::max(chunk.expires_ms, inbox::expiry_of(*d.msg, 0));
    ++chunk.count;
    ++counts_.messages;
    if (++last == sent || body || chunk.count == import_chunk_messages ||
        chunk.pack.size() >= import_chunk_bytes)
      end_chunk(body);
  });
  if (chunk.count > 0) end_chunk(nullptr);
}

// The record itself stays as an offline member, which keeps the group until it is declared or a
// worker joins. A group has one message in each chunk.
void import_writer::add_to_group(store::inspection& from, const store::stored_session& s,
                                 const std::string& text) {
  const pg::key id = inbox::group_key(text);
  const pg::rows group =
      execute("SELECT queue, next, sent FROM dunlin.session WHERE id = $1", pg::parameters(id));
  const auto parts = mqtt::parse_shared(text);
  if (group.empty() || !parts) return;
  const uint32_t share = core::share_of(parts->group, parts->filter);
  int64_t last = group[0][1].int64();
  chunk_batch to;
  from.for_each_message(s, [&](const core::delivery& d) {
    if (d.share != share) return;
    const mqtt::message_ptr& m = d.msg;
    if (!m || m->expired(static_cast<uint64_t>(now_ms_))) {
      ++(m ? counts_.expired : counts_.unreadable);
      return;
    }
    std::string pack;
    inbox::pack_delivery({.msg = m, .qos = m->qos(), .retain = d.retain}, 0, pack);
    to.ids.push_back(id);
    to.queues.push_back(group[0][0].int64());
    to.lasts.push_back(++last);
    to.sents.push_back(group[0][2].int64());
    to.counts.push_back(1);
    to.expiries.push_back(inbox::expiry_of(*m, 0));
    to.packs.push_back(std::string_view(pack));
    to.bodies.push_null();
    to.sizes.push_back(static_cast<int32_t>(pack.size()));
    ++counts_.messages;
    if (to.packs.bytes() >= import_batch_bytes || to.ids.size() >= import_batch_chunks) write(to);
  });
  write(to);
}

void import_writer::write(chunk_batch& b) {
  if (b.ids.empty()) return;
  call("import_chunks", pg::parameters(b.ids, b.queues, b.lasts, b.sents, b.counts, b.expiries,
                                       std::move(b.packs), b.bodies, b.sizes));
  b = {};
}

// -- wills, retained and delayed messages, items ------------------------------

void import_writer::add_wills(const store::kept_messages& kept) {
  execute("BEGIN");
  for (const store::kept_will& w : kept.wills) {
    const std::string packed = inbox::pack_will(w.what);
    const int64_t left_s = w.due_ms != 0 ? (w.due_ms - now_ms_ + 999) / 1000 : w.what.delay_s;
    const int64_t delay_s = std::max<int64_t>(left_s, inbox::shared_store::default_will_grace_s);
    const pg::rows added =
        call("import_will",
             pg::parameters(
                 kept.alive_ms, import_mark('w', kept.alive_ms, w.client_id + '\0' + packed),
                 pg::key_of(w.client_id), pg::bytea{w.client_id}, pg::bytea{packed}, delay_s));
    if (!added.empty() && added[0][0].boolean()) ++counts_.wills;
  }
  execute("COMMIT");
}

void import_writer::add_kept(const store::kept_messages& kept) {
  constexpr int64_t removal_kept_ms = int64_t{24} * 3'600'000;  // so that it beats older copies
  std::vector<kept_row> batch;
  size_t batch_bytes = 0;
  const auto add = [&](kept_row r) {
    batch_bytes += r.packed.size();
    batch.push_back(std::move(r));
    if (batch.size() < import_batch_rows && batch_bytes < import_batch_bytes) return;
    write(batch);
    batch_bytes = 0;
  };
  for (const mqtt::message_ptr& m : kept.retained) {
    std::string packed = inbox::pack_published(m, {}, 0);
    const bool is_removal = m->payload().empty();
    const pg::key mark = import_mark('r', m->stamp(), packed);
    add({.mark = mark,
         .packed = std::move(packed),
         .topic = pg::key_of(m->topic()),
         .stamp = static_cast<int64_t>(m->stamp()),
         .expires_ms = is_removal ? now_ms_ + removal_kept_ms : inbox::expiry_of(*m, 0),
         .is_removal = is_removal});
  }
  for (const store::delayed_message& d : kept.delayed) {
    std::string packed = inbox::pack_published(d.msg, d.from, 0);
    const pg::key mark = import_mark('d', d.number, '/' + std::to_string(d.due_ms) + packed);
    add({.mark = mark,
         .packed = std::move(packed),
         .delay_s = (d.due_ms - wall_clock_ms() + 999) / 1000});
  }
  write(batch);
}

void import_writer::write(std::vector<kept_row>& all) {
  pg::array<pg::key> marks, topics;
  pg::array<int64_t> stamps, expiries, delays;
  pg::array<pg::bytea> retained, delayed;
  for (const kept_row& r : all) marks.push_back(r.mark);
  execute("BEGIN");
  for (const pg::row is_new : call("mark_imported", pg::parameters(marks))) {
    const kept_row& r = all[static_cast<size_t>(is_new[0].int32())];
    (r.delay_s ? delayed : retained).push_back(std::string_view(r.packed));
    if (r.delay_s) {
      delays.push_back(*r.delay_s);
      ++counts_.delayed;
      continue;
    }
    topics.push_back(r.topic);
    stamps.push_back(r.stamp);
    expiries.push_back(r.expires_ms);
    if (!r.is_removal) ++counts_.retained;
  }
  call("keep_messages", pg::parameters(int32_t{0}, topics, stamps, expiries, std::move(retained),
                                       delays, std::move(delayed)));
  call("book_imported_bytes", {});
  execute("COMMIT");
  all.clear();
}

void import_writer::add_commands(const std::vector<command::entry>& all) {
  if (all.empty()) return;
  for (const pg::row added : call("import_commands", command::import_parameters(all)))
    counts_.commands += static_cast<uint64_t>(added[0].int32());
}

void import_writer::add_items(shared_items::family f, const std::vector<shared_items::item>& all) {
  if (all.empty()) return;
  // Removals expire, so a repeated import would otherwise restore a deleted user.
  pg::array<pg::key> marks;
  for (const auto& i : all) marks.push_back(import_mark('i', i.stamp, i.name + '\0' + i.value));
  execute("BEGIN");
  std::vector<shared_items::item> added;
  for (const pg::row is_new : call("mark_imported", pg::parameters(marks)))
    added.push_back(all[static_cast<size_t>(is_new[0].int32())]);
  if (!added.empty())
    call("put_items", pg::parameters(int32_t{0}).add(shared_items::to_parameters(f, added)));
  execute("COMMIT");
  (f == shared_items::family::bans ? counts_.bans : counts_.catalog_items) += all.size();
}

}  // namespace dunlin::commands
