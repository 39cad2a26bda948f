#include "broker/guard/bans.hpp"

#include <absl/hash/hash.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "base/log.hpp"
#include "broker/guard/ban_file.hpp"

namespace dunlin::guard {

// A node that comes back within this time does not bring back what was removed without it.
constexpr int64_t removed_known_ms = 24 * 3'600'000;

bans::bans(clock now) : now_(std::move(now)) {}

void bans::open(const std::string& data_dir) {
  const std::string path = data_dir + "/bans";
  std::error_code ec;
  uint64_t written_bytes = 0;
  std::ifstream(path + ".size") >> written_bytes;
  const bool exists = std::filesystem::exists(path, ec);
  const uint64_t bytes = exists ? std::filesystem::file_size(path, ec) : 0;
  if (bytes < written_bytes)
    log::error(
        "bans_missing",
        {{"file", path},
         {"bytes", bytes},
         {"written_bytes", written_bytes},
         {"hint", "the file was truncated or deleted; restore it, or add the missing bans again"}});
  if (exists) {
    std::ifstream in(path, std::ios::binary);
    std::ostringstream text;
    text << in.rdbuf();
    if (!in)
      log::error("bans_unreadable",
                 {{"file", path},
                  {"why", std::strerror(errno)},
                  {"hint", "bans added at run time are not active; repair the file and restart"}});
    auto found = read_bans(text.str());
    for (const size_t line : found.damaged)
      log::error("ban_damaged", {{"file", path}, {"line", line}});
    if (!found.damaged.empty()) {
      std::filesystem::copy_file(path, path + ".damaged",
                                 std::filesystem::copy_options::overwrite_existing, ec);
      log::error("bans_damaged",
                 {{"file", path},
                  {"lines", found.damaged.size()},
                  {"bans_read", found.bans.size()},
                  {"hint", "the other bans are active; add the missing ones again, " + path +
                               ".damaged is a copy of the file"}});
    }
    std::lock_guard lock(mutex_);
    for (const ban& b : found.bans) put(b);
  }
  writer_ = std::make_unique<ban_writer>(path, [this] { return text(); });
}

void bans::close() { writer_.reset(); }

std::string bans::text() const { return write_bans(made_at_run_time()); }

std::vector<ban> bans::made_at_run_time() const {
  std::lock_guard lock(mutex_);
  std::vector<ban> out = removed_.all();
  for (auto& b : hidden_.all()) out.push_back(std::move(b));
  for (auto& b : list_.all())
    if (b.source != ban_source::config) out.push_back(std::move(b));
  return out;
}

// When this ban was made or removed the last time; 0: never.
int64_t bans::changed_ms(const ban& b) const {
  const ban* there = list_.get(b.kind, b.value);
  if (!there || there->source == ban_source::config) there = hidden_.get(b.kind, b.value);
  if (!there) there = removed_.get(b.kind, b.value);
  return there ? there->since_ms : 0;
}

void bans::put(const ban& b) {
  const bool over = b.over(now_());
  const ban* there = list_.get(b.kind, b.value);
  ban_list& active = there && there->source == ban_source::config ? hidden_ : list_;
  (over ? active : removed_).remove(b.kind, b.value);
  (over ? removed_ : active).add(b);
  count_ = list_.size();
}

// With the lock, when bans of the configuration may have gone.
void bans::restore_hidden() {
  hidden_.remove_expired(now_());
  for (const ban& b : hidden_.all()) {
    if (list_.get(b.kind, b.value) != nullptr) continue;
    list_.add(b);
    hidden_.remove(b.kind, b.value);
  }
  count_ = list_.size();
}

void bans::learn(ban b) {
  const bool over = b.over(now_());
  bool known = false, is_hidden = false;
  {
    std::lock_guard lock(mutex_);
    const ban* there = list_.get(b.kind, b.value);
    known = there != nullptr;
    is_hidden = known && there->source == ban_source::config;
    if (changed_ms(b) >= b.since_ms) return;
    if (!over && !known && list_.size() >= bans_max_) return;
    put(b);
  }
  if (!is_hidden && (known || !over))
    log::info(over ? "unbanned" : "banned", {{"kind", to_string(b.kind)}, {"value", b.value}});
  if (!over) added(b);
  if (writer_) writer_->write_soon();
}

void bans::apply(const policy& p) {
  std::vector<ban> fresh;
  {
    std::lock_guard lock(mutex_);
    bans_max_ = p.bans_max;
    flapping_limits_ = p.flapping;
    watches_flapping_ = p.flapping.connects_max > 0;
    const ban_list before = list_;
    list_.remove_if([](const ban& b) { return b.source == ban_source::config; });
    for (const ban& b : p.bans) {
      if (before.get(b.kind, b.value) == nullptr) fresh.push_back(b);
      if (const ban* made = list_.get(b.kind, b.value);
          made && made->source != ban_source::config) {
        if (b.over(now_())) continue;
        hidden_.add(*made);
      }
      list_.add(b);
    }
    restore_hidden();
  }
  for (const ban& b : fresh) added(b);
}

void bans::added(const ban& b) {
  if (on_ban_) on_ban_(b);
}

std::optional<ban> bans::find(const who& w) const {
  if (!any()) return {};
  std::lock_guard lock(mutex_);
  const ban* b = list_.find(w, now_());
  return b ? std::optional<ban>(*b) : std::nullopt;
}

bool bans::address_banned(const ip& a) const {
  if (!any()) return false;
  std::lock_guard lock(mutex_);
  return list_.find_address(a, now_()) != nullptr;
}

std::optional<ban> bans::connected(std::string_view client_id, uint64_t now_ms) {
  if (!watches_flapping_) return {};
  const uint64_t hash =
      absl::Hash<absl::string_view>{}(absl::string_view(client_id.data(), client_id.size()));
  ban b;
  {
    std::lock_guard lock(mutex_);
    const flapping_limits& l = flapping_limits_;
    if (!flapping_.connected(hash, l, now_ms)) return {};
    b.value = std::string(client_id);
    b.reason =
        absl::StrCat("flapping: more than ", l.connects_max, " connects within ", l.window_s, " s");
    b.by = "flapping detection";
    b.since_ms = now_();
    b.until_ms = b.since_ms + l.ban_s * 1000ll;
    b.source = ban_source::flapping;
    // When there is no room for the ban, this connect is refused all the same.
    if (b.value.empty() || list_.size() >= bans_max_) return b;
    put(b);
  }
  ++flapping_banned_;
  log::warn("client_flapping",
            {{"client_id", b.value}, {"banned_for_s", (b.until_ms - b.since_ms) / 1000}});
  if (writer_) writer_->write_soon();
  added(b);
  share(b);
  return b;
}

void bans::add(ban b, ban_writer::done done) {
  const auto normal = ban_list::normal_value(b.kind, b.value);
  if (!normal)
    return done(absl::InvalidArgumentError(
        b.value.empty() ? absl::StrCat(to_string(b.kind), " is empty")
                        : absl::StrCat("\"", b.value, "\" is not an address or a network")));
  b.value = *normal;
  if (b.since_ms == 0) b.since_ms = now_();
  if (b.over(now_())) return done(absl::InvalidArgumentError("the ban would already have expired"));
  std::unique_lock changing(changing_);
  absl::Status refusal;
  bool is_new = false;
  {
    std::lock_guard lock(mutex_);
    const ban* there = list_.get(b.kind, b.value);
    if (there && there->source == ban_source::config) {
      refusal = absl::FailedPreconditionError(absl::StrCat(
          to_string(b.kind), " ", b.value, " is banned in the configuration (guard.bans)"));
    } else if (there && b.until_ms != 0 && (there->until_ms == 0 || there->until_ms > b.until_ms)) {
      refusal = absl::FailedPreconditionError(
          absl::StrCat(to_string(b.kind), " ", b.value,
                       " is already banned for longer: to shorten that ban, remove it first"));
    } else if (!there && list_.size() >= bans_max_) {
      refusal = absl::ResourceExhaustedError(
          absl::StrCat("there are guard.bans_max (", bans_max_, ") bans"));
    } else {
      is_new = changed_ms(b) == 0;
      b.since_ms = std::max(b.since_ms, changed_ms(b) + 1);
      put(b);
    }
  }
  if (!refusal.ok()) {
    changing.unlock();
    return done(refusal);
  }
  log::info("banned",
            {{"kind", to_string(b.kind)}, {"value", b.value}, {"reason", b.reason}, {"by", b.by}});
  added(b);
  share(b);
  // Other changes rewrite the file, so that the loss of a line brings no former state back.
  if (is_new && writer_ && !when_written_) return writer_->append(write_ban(b), std::move(done));
  changing.unlock();
  stored(std::move(done));
}

absl::Status bans::lift(ban_kind k, const std::string& value) {
  const std::lock_guard changing(changing_);
  ban removed;
  {
    std::lock_guard lock(mutex_);
    const ban* there = list_.get(k, value);
    if (there == nullptr)
      return absl::NotFoundError(absl::StrCat(to_string(k), " ", value, " is not banned"));
    if (there->source == ban_source::config)
      return absl::FailedPreconditionError(absl::StrCat(
          to_string(k), " ", value, " is banned in the configuration: remove it from guard.bans"));
    removed = *there;
    removed.since_ms = std::max(now_(), removed.since_ms + 1);
    removed.until_ms = 1;  // long ago
    put(removed);
  }
  log::info("unbanned", {{"kind", to_string(k)}, {"value", value}});
  share(removed);
  return absl::OkStatus();
}

void bans::remove(ban_kind k, const std::string& value, ban_writer::done done) {
  const absl::Status s = lift(k, value);
  if (s.ok()) return stored(std::move(done));
  if (!absl::IsNotFound(s)) return done(s);
  // An earlier request may have lifted it without having committed, or another node has made it.
  stored([this, k, value, s, done = std::move(done)](const absl::Status& written) {
    if (!written.ok()) return done(written);
    if (when_written_ && lift(k, value).ok()) return stored(done);
    done(s);
  });
}

void bans::share(const ban& b) {
  const auto with_peers = [this, b] {
    if (on_change_) on_change_(b);
  };
  put_through_ ? put_through_(b, with_peers) : with_peers();
}

void bans::stored(ban_writer::done done) {
  if (when_written_) return when_written_([done = std::move(done)] { done(absl::OkStatus()); });
  if (writer_)
    writer_->write(std::move(done));
  else
    done(absl::OkStatus());
}

void bans::visit_from(const std::string& place,
                      const std::function<bool(const ban&)>& visit) const {
  std::lock_guard lock(mutex_);
  list_.visit_from(place, visit);
}

void bans::remove_expired() {
  size_t gone = 0;
  {
    std::lock_guard lock(mutex_);
    removed_.remove_if([known_since = now_() - removed_known_ms](const ban& b) {
      return b.since_ms < known_since;
    });
    gone = list_.remove_expired(now_());
    restore_hidden();
  }
  if (gone && writer_) writer_->write_soon();
}

}  // namespace dunlin::guard
