#include "rules/queue/embedded_store.hpp"

#include <algorithm>
#include <utility>

#include "base/bytes.hpp"
#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "rules/queue/stored_message.hpp"

namespace dunlin::rules {
namespace {

// Column families, in the order in which the database is opened.
enum : size_t {
  messages_family,  // topic, sequence -> message
  groups_family,    // topic, group -> first sequence that is not acknowledged
  acks_family,      // topic, group, sequence: acknowledged above that
};

constexpr size_t receive_bytes_max = 4 << 20;  // one receive() gives no more, but for one message
constexpr std::chrono::hours expiry_log_interval{1};

// With an empty group: the topic's first message that is not removed.
std::string group_key(std::string_view topic, std::string_view group) {
  std::string key{topic};
  key += '\0';
  key += group;
  return key;
}
std::string ack_key(std::string_view topic, std::string_view group, uint64_t sequence) {
  return message_key(group_key(topic, group), sequence);
}
std::string number(uint64_t n) {
  std::string value;
  put_number(value, n);
  return value;
}

}  // namespace

embedded_store::embedded_store(std::string path, proto::EmbeddedQueue limits, proto::Store sync,
                               time_point now)
    : limits_(std::move(limits)),
      db_({.path = std::move(path),
           .name = "queue",
           .families = {{.name = "default", .write_buffer_bytes = 64 << 20, .filtered = false},
                        {"groups", 1 << 20},
                        {"acks", 4 << 20}},
           .sync = std::move(sync),
           .accepted = storage::accepted_loss::log_records}),
      opened_(now) {}

// --- loading ---

absl::Status embedded_store::open() {
  auto s = db_.open();
  if (s.ok()) s = load();
  if (faulty()) s = db_.recover([this] { return load(); });  // a block was damaged
  if (!s.ok()) return s;
  std::string secret;
  if (auto got = db_->GetDbIdentity(secret); !got.ok()) return db_.error("cannot be read", got);
  receipts_ = receipts(std::move(secret));
  return absl::OkStatus();
}

absl::Status embedded_store::load() {
  topics_.clear();
  opened_ms_ = 0;
  if (auto s = load_groups(); !s.ok()) return s;
  if (auto s = load_acks(); !s.ok()) return s;
  if (auto s = load_messages(); !s.ok()) return s;
  for (auto& [name, t] : topics_)
    if (t.bytes == 0) t.first = t.next;
  if (opened_ms_ == 0) opened_ms_ = wall_clock_ms();
  return absl::OkStatus();
}

// The last messages of a topic may be lost. New ones must not get their numbers, because a group
// may have acknowledged those. So `next` is behind every number that a record has.
absl::Status embedded_store::load_groups() {
  std::unique_ptr<rocksdb::Iterator> at{db_->NewIterator({}, db_.family(groups_family))};
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    const auto key = at->key().ToStringView();
    const auto cut = key.find('\0');
    if (cut == std::string_view::npos) continue;
    auto& t = topics_[std::string(key.substr(0, cut))];
    byte_reader record{at->value().ToStringView()};
    const auto value = record.number<uint64_t>();
    t.next = std::max(t.next, value);
    if (cut + 1 == key.size()) {
      t.first = value;
      t.deleted = !record.rest().empty();
    } else {
      auto& g = t.groups[std::string(key.substr(cut + 1))];
      g.low = g.cursor = value;
      g.established = true;
      g.away = !record.rest().empty();
      g.used = opened_;
    }
  }
  return at->status().ok() ? absl::OkStatus() : db_.read_error("cannot be read", at->status());
}

absl::Status embedded_store::load_acks() {
  std::unique_ptr<rocksdb::Iterator> at{db_->NewIterator({}, db_.family(acks_family))};
  for (at->SeekToFirst(); at->Valid(); at->Next()) {
    const auto group = topic_of(at->key().ToStringView());  // of the topic and the group
    const auto cut = group.find('\0');
    const auto t = topics_.find(group.substr(0, cut));
    if (t == topics_.end()) continue;
    const auto g = t->second.groups.find(group.substr(cut + 1));
    if (g == t->second.groups.end()) continue;
    const auto sequence = key_number(at->key().ToStringView());
    if (sequence < g->second.low) continue;
    g->second.acked.insert(sequence);
    t->second.next = std::max(t->second.next, sequence + 1);
  }
  return at->status().ok() ? absl::OkStatus() : db_.read_error("cannot be read", at->status());
}

absl::Status embedded_store::load_messages() {
  std::unique_ptr<rocksdb::Iterator> at{db_->NewIterator({}, db_.family(messages_family))};
  at->SeekToFirst();
  while (at->Valid()) {
    const std::string topic{topic_of(at->key().ToStringView())};
    auto& t = topics_[topic];
    if (key_number(at->key().ToStringView()) < t.first)  // a repair has brought them back
      batch_.DeleteRange(db_.family(messages_family), message_key(topic, 0),
                         message_key(topic, t.first));
    at->SeekForPrev(message_key(topic, UINT64_MAX));
    if (!at->Valid()) break;
    const auto last = decode_head(at->value().ToStringView());
    t.next = std::max(t.next, key_number(at->key().ToStringView()) + 1);
    t.bytes_total = last.bytes_before + at->value().size();
    opened_ms_ = std::max(opened_ms_, last.stored_ms);
    at->Seek(message_key(topic, t.first));
    if (at->Valid() && topic_of(at->key().ToStringView()) == topic) {
      t.first = key_number(at->key().ToStringView());
      t.bytes = t.bytes_total - decode_head(at->value().ToStringView()).bytes_before;
    }
    at->Seek(message_key(topic, UINT64_MAX));  // the next topic
  }
  return at->status().ok() ? absl::OkStatus() : db_.read_error("cannot be read", at->status());
}

int64_t embedded_store::clock_ms(time_point now) const {
  return opened_ms_ + std::chrono::duration_cast<std::chrono::milliseconds>(now - opened_).count();
}

// --- sending ---

absl::Status embedded_store::append(const std::string& topic,
                                    const std::vector<queue_message>& batch, time_point now) {
  auto& t = topics_[topic];
  size_t bytes = 0;
  for (const auto& m : batch) bytes += m.body.size();
  if (!db_.has_room())
    return absl::ResourceExhaustedError("queue: less than store.reserve_bytes is free on the disk");
  if (auto s = make_room(topic, t, batch.size(), bytes, now); !s.ok()) return s;
  for (const auto& m : batch) {
    auto value = encode(m, clock_ms(now), t.bytes_total);
    batch_.Put(db_.family(messages_family), message_key(topic, t.next++), value);
    t.bytes += value.size();
    t.bytes_total += value.size();
  }
  return absl::OkStatus();
}

absl::Status embedded_store::make_room(const std::string& topic, topic_state& t, size_t messages,
                                       size_t bytes, time_point now) {
  auto over = [&] {
    return t.next - t.first + messages > limits_.messages_max() ||
           t.bytes + bytes > limits_.bytes_max();
  };
  while (t.first < t.next && over()) {
    auto done = UINT64_MAX;  // every group has acknowledged the messages before it
    for (const auto& [name, g] : t.groups)
      if (holds_back(g)) done = std::min(done, g.low);
    // Some more than needed, so that it is not done for every message.
    auto some = std::max<uint64_t>(messages, (t.next - t.first) / 16);
    const uint64_t first = t.first, end = std::min({done, first + some, t.next});
    if (done == UINT64_MAX)
      drop_old(topic, t, end, now);  // what groups that are away have kept
    else if (end > first)
      drop_counted(topic, t, end);
    if (t.first == first) return full(topic, t);
  }
  return absl::OkStatus();
}

void embedded_store::drop_before(const std::string& topic, topic_state& t, uint64_t before) {
  batch_.DeleteRange(db_.family(messages_family), message_key(topic, t.first),
                     message_key(topic, before));
  batch_.Put(db_.family(groups_family), group_key(topic, ""), number(before));
  const uint64_t first = std::exchange(t.first, before), bytes = t.bytes;
  t.deleted = false;
  if (before == t.next) {
    t.bytes = 0;
  } else {
    // (Messages that are still in the batch at hand are not found. The next drop looks again.)
    auto left = iterate(message_key(topic, before), message_key(topic, t.next));
    if (left.it->Valid())
      t.bytes = t.bytes_total - decode_head(left.it->value().ToStringView()).bytes_before;
  }
  // RocksDB compacts a table with many single deletions at once, but none with only a range.
  constexpr uint64_t freed_bytes_min = 16 << 20, single_deletions = 256;
  if (bytes >= 2 * t.bytes + freed_bytes_min) {
    for (uint64_t n = first; n < std::min(before, first + single_deletions); ++n)
      batch_.Delete(db_.family(messages_family), message_key(topic, n));
    frees_much_ = true;
  }
  for (auto& [name, g] : t.groups) {
    if (g.low >= before) continue;
    for (auto n = g.out.begin(); n != g.out.end() && n->first < before; n = g.out.erase(n)) {
      g.by_time.erase({n->second.visible, n->first});
    }
    g.cursor = std::max(g.cursor, before);
    save_low(topic, name, g);
  }
}

embedded_store::range embedded_store::iterate(std::string from, std::string to) const {
  range r;
  r.to = std::make_unique<std::string>(std::move(to));
  r.upper = std::make_unique<rocksdb::Slice>(*r.to);
  rocksdb::ReadOptions how;
  how.iterate_upper_bound = r.upper.get();
  r.it.reset(db_->NewIterator(how, db_.family(messages_family)));
  r.it->Seek(from);
  return r;
}

// --- cleaning up ---

void embedded_store::clean_up(time_point now) {
  const auto idle_since = now - std::chrono::seconds(limits_.group_expiry_s());
  for (auto& [topic, t] : topics_) {
    uint64_t end = t.next;
    for (const auto& [name, g] : t.groups)
      if (keeps_unread(g)) end = std::min(end, g.low);
    drop_old(topic, t, end, now);
    std::vector<std::string> forgotten;
    for (auto& [name, g] : t.groups) {
      if (!g.away && g.used < idle_since) put_away(topic, name, g);
      if (g.away && !keeps_unread(g) && is_new(t, g)) forgotten.push_back(name);
    }
    for (const auto& name : forgotten) remove_group(topic, name);
  }
  // Somebody asked for them once, but nobody has sent a message.
  std::erase_if(topics_,
                [](const auto& t) { return t.second.next == 0 && t.second.groups.empty(); });
  if (expired_unlogged_ == 0 || now < log_expired_after_) return;
  log::warn("queue_messages_expired",
            {{"count", std::exchange(expired_unlogged_, 0)},
             {"hint",
              "no backend has read them within embedded_queue.retention_s; GET /api/v1/queues "
              "shows which topics have no reader"}});
  log_expired_after_ = now + expiry_log_interval;
}

void embedded_store::drop_old(const std::string& topic, topic_state& t, uint64_t end,
                              time_point now) {
  if (t.first >= end) return;
  const auto oldest_ms = clock_ms(now) - int64_t{1000} * limits_.retention_s();
  auto at = iterate(message_key(topic, t.first), message_key(topic, end));
  auto before = t.first;
  for (; at.it->Valid() && decode_head(at.it->value().ToStringView()).stored_ms < oldest_ms;
       at.it->Next()) {
    before = key_number(at.it->key().ToStringView()) + 1;
  }
  if (!at.it->status().ok())
    db_.read_error("cannot be read", at.it->status()).IgnoreError();  // it is repaired next
  if (before != t.first) drop_counted(topic, t, before);
}

void embedded_store::drop_counted(const std::string& topic, topic_state& t, uint64_t before) {
  const auto lost = unread(t, before);
  t.expired += lost;
  expired_unlogged_ += lost;
  drop_before(topic, t, before);
}

void embedded_store::put_away(const std::string& topic, const std::string& group, group_state& g) {
  log::info("queue_group_removed",
            {{"topic", topic},
             {"group", group},
             {"reason", "it was not used for embedded_queue.group_expiry_s"},
             {"hint",
              "if it returns, it resumes at its previous position. If it will not, `dunlin queue "
              "remove-group` releases its messages"}});
  g.away = true;
  g.out.clear();
  g.by_time.clear();
  g.cursor = g.low;
  if (g.established) save(topic, group, g);
}

// Whether the group gets the same messages as one that comes for the first time.
bool embedded_store::is_new(const topic_state& t, const group_state& g) {
  return g.low <= t.first && g.acked.empty();
}

bool embedded_store::remove_group(const std::string& topic, const std::string& group) {
  const auto t = topics_.find(topic);
  if (t == topics_.end()) return false;
  const auto g = t->second.groups.find(group);
  if (g == t->second.groups.end()) return false;
  batch_.Delete(db_.family(groups_family), group_key(topic, group));
  for (auto n : g->second.acked) batch_.Delete(db_.family(acks_family), ack_key(topic, group, n));
  t->second.groups.erase(g);
  return true;
}

std::optional<uint64_t> embedded_store::purge(const std::string& topic, bool remove) {
  const auto at = topics_.find(topic);
  if (at == topics_.end() || !at->second.exists()) return std::nullopt;
  topic_state& t = at->second;
  const uint64_t messages = t.next - t.first;
  if (messages > 0) drop_before(topic, t, t.next);
  if (!remove) return messages;
  while (!t.groups.empty()) remove_group(topic, std::string(t.groups.begin()->first));
  t.deleted = true;
  t.expired = 0;
  batch_.Put(db_.family(groups_family), group_key(topic, ""), number(t.first) + "d");
  return messages;
}

// --- receiving ---

embedded_store::group_state& embedded_store::group_of(const std::string& topic, topic_state& t,
                                                      const std::string& group, time_point now) {
  auto [at, is_first] = t.groups.try_emplace(group);
  group_state& g = at->second;
  if (is_first) g.low = g.cursor = t.first;
  if (std::exchange(g.away, false) && g.established) save(topic, group, g);
  g.used = now;
  return g;
}

void embedded_store::save(const std::string& topic, const std::string& group,
                          const group_state& g) {
  batch_.Put(db_.family(groups_family), group_key(topic, group),
             number(g.low) + (g.away ? "a" : ""));
}

std::vector<queue_message> embedded_store::take(const receive_request& what, time_point now) {
  auto& t = topics_[what.topic];
  auto& g = group_of(what.topic, t, what.group, now);
  taken all;
  take_again(what, g, now, all);
  take_new(what, t, g, now, all);
  save_low(what.topic, what.group, g);
  return std::move(all.messages);
}

void embedded_store::take_again(const receive_request& what, group_state& g, time_point now,
                                taken& to) {
  while (to.messages.size() < what.messages_max && to.bytes < receive_bytes_max &&
         !g.by_time.empty() && g.by_time.begin()->first <= now) {
    const auto sequence = g.by_time.begin()->second;
    if (const auto is_held = g.out[sequence].renews.lock(); is_held && (*is_held)()) {
      g.by_time.erase(g.by_time.begin());
      g.out[sequence].visible = now + what.invisible;
      g.by_time.emplace(now + what.invisible, sequence);
      continue;
    }
    std::string value;
    const auto s =
        db_->Get({}, db_.family(messages_family), message_key(what.topic, sequence), &value);
    if (!s.ok() && !s.IsNotFound())
      return db_.read_error("cannot be read", s).IgnoreError();  // it is repaired next
    g.by_time.erase(g.by_time.begin());
    queue_message m;
    const bool readable = s.ok() && decode(value, m);
    if (readable && bury(what, g, sequence, m, now)) continue;
    if (readable) {
      to.bytes += value.size();
      deliver(what, g, {sequence, g.out[sequence].attempt + 1}, now, m);
      to.messages.push_back(std::move(m));
    } else {
      g.out.erase(sequence);
      count_damaged(what, g, 1);
    }
  }
}

bool embedded_store::bury(const receive_request& what, group_state& g, uint64_t sequence,
                          const queue_message& m, time_point now) {
  const uint32_t most = what.attempts_max ? what.attempts_max : limits_.attempts_max();
  if (most == 0 || g.out[sequence].counted < most) return false;
  const std::string dead = "%DLQ%" + what.group;
  if (what.topic == dead || !append(dead, {m}, now).ok()) return false;  // it is tried on
  log::warn("queue_dead_letter", {{"topic", what.topic},
                                  {"group", what.group},
                                  {"message_id", m.message_id},
                                  {"attempts", most}});
  if (what.on_dead_letter) what.on_dead_letter(what.topic, m);
  g.out.erase(sequence);
  g.acked.insert(sequence);
  batch_.Put(db_.family(acks_family), ack_key(what.topic, what.group, sequence), "");
  if (!std::exchange(g.established, true)) save(what.topic, what.group, g);
  return true;
}

// The numbers of a topic's messages have no gaps, but for messages that a repair could not keep.
void embedded_store::take_new(const receive_request& what, topic_state& t, group_state& g,
                              time_point now, taken& to) {
  if (g.cursor >= t.next || g.cursor - g.low >= limits_.unacked_max()) return;
  auto at = iterate(message_key(what.topic, g.cursor), message_key(what.topic, t.next));
  uint64_t damaged = 0;
  for (; to.messages.size() < what.messages_max && to.bytes < receive_bytes_max && at.it->Valid();
       at.it->Next()) {
    const auto sequence = key_number(at.it->key().ToStringView());
    damaged += sequence - g.cursor;
    g.cursor = sequence + 1;
    if (g.acked.contains(sequence)) continue;
    queue_message m;
    if (!decode(at.it->value().ToStringView(), m)) {
      ++damaged;
      continue;
    }
    to.bytes += at.it->value().size();
    deliver(what, g, {sequence, 1}, now, m);
    to.messages.push_back(std::move(m));
  }
  if (!at.it->status().ok()) {
    db_.read_error("cannot be read", at.it->status()).IgnoreError();  // it is repaired next
  } else if (!at.it->Valid()) {
    damaged += t.next - g.cursor;
    g.cursor = t.next;
  }
  if (damaged > 0) count_damaged(what, g, damaged);
}

void embedded_store::deliver(const receive_request& what, group_state& g, delivery_id d,
                             time_point now, queue_message& m) {
  const auto visible = now + what.invisible;
  m.receipt = receipts_.write(what.topic, what.group, d);
  delivery& out = g.out[d.sequence];
  m.attempt = out.counted + 1;
  out = {visible, d.attempt, m.attempt, what.renews};
  g.by_time.emplace(visible, d.sequence);
}

void embedded_store::count_damaged(const receive_request& what, group_state& g, uint64_t messages) {
  g.damaged += messages;
  log::error("queue_messages_damaged",
             {{"topic", what.topic}, {"group", what.group}, {"count", messages}});
}

bool embedded_store::ack(const std::string& topic, const std::string& group,
                         const std::string& receipt, time_point now) {
  const auto d = receipts_.read(topic, group, receipt);
  const auto t = topics_.find(topic);
  if (!d || t == topics_.end() || d->sequence >= t->second.next) return false;
  auto& g = group_of(topic, t->second, group, now);
  if (d->sequence < g.low || g.acked.contains(d->sequence)) return true;  // a second time
  if (const auto out = g.out.find(d->sequence); out != g.out.end()) {
    if (out->second.attempt != d->attempt) return false;
    g.by_time.erase({out->second.visible, d->sequence});
    g.out.erase(out);
  }
  g.acked.insert(d->sequence);
  batch_.Put(db_.family(acks_family), ack_key(topic, group, d->sequence), "");
  if (!std::exchange(g.established, true)) save(topic, group, g);
  save_low(topic, group, g);
  return true;
}

// What is acknowledged without a gap is one number; single acknowledgements are kept above it.
void embedded_store::save_low(const std::string& topic, const std::string& group, group_state& g) {
  auto low = g.out.empty() ? g.cursor : std::min(g.cursor, g.out.begin()->first);
  if (low == g.low) return;
  g.low = low;
  if (g.established) save(topic, group, g);
  while (!g.acked.empty() && *g.acked.begin() < low) {
    batch_.Delete(db_.family(acks_family), ack_key(topic, group, *g.acked.begin()));
    g.acked.erase(g.acked.begin());
  }
}

bool embedded_store::nack(const std::string& topic, const std::string& group,
                          const std::string& receipt, time_point visible, bool counts) {
  const auto d = receipts_.read(topic, group, receipt);
  const auto t = topics_.find(topic);
  if (!d || t == topics_.end() || d->sequence >= t->second.next) return false;
  const auto found = t->second.groups.find(group);
  if (found == t->second.groups.end()) return false;
  group_state& g = found->second;
  const auto out = g.out.find(d->sequence);
  // Without being out, it was delivered before a restart, and comes again at once.
  if (out == g.out.end()) return d->sequence >= g.cursor && !g.acked.contains(d->sequence);
  if (out->second.attempt != d->attempt) return false;
  g.by_time.erase({out->second.visible, d->sequence});
  out->second.visible = visible;
  out->second.renews.reset();
  if (!counts && out->second.counted > 0) --out->second.counted;
  g.by_time.emplace(visible, d->sequence);
  return true;
}

// --- writing ---

// The batch names its column families by number, so it outlives a database that is opened again.
absl::Status embedded_store::commit(bool durable) {
  if (auto s = db_.recover(); !s.ok()) return s;
  auto s = db_.write(batch_, durable);
  if (s.ok()) batch_.Clear();
  if (s.ok() && std::exchange(frees_much_, false)) db_.begin_flush();
  return s;
}

}  // namespace dunlin::rules
