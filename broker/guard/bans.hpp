// The bans of the node, for all threads: from the configuration, made at run time, and made by
// flapping detection. All but the first are kept on disk.
//
// Used by the API and by the handshake, for which it costs one atomic load while there are no bans.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/guard/ban_list.hpp"
#include "broker/guard/ban_writer.hpp"
#include "broker/guard/flapping.hpp"
#include "broker/guard/limits.hpp"

namespace dunlin::guard {

class bans {
 public:
  using clock = std::function<int64_t()>;  // wall clock, ms

  explicit bans(clock now);

  // Reads the stored bans and stores changes from now on. Logs damaged lines and keeps a copy of
  // them.
  void open(const std::string& data_dir);
  void close();  // waits until all changes are written

  void apply(const policy& p);

  bool any() const { return count_.load(std::memory_order_relaxed) > 0; }
  uint64_t flapping_banned() const { return flapping_banned_.load(std::memory_order_relaxed); }
  size_t count() const { return count_.load(std::memory_order_relaxed); }
  // A copy of the ban that applies to this client, if there is one.
  std::optional<ban> find(const who& w) const;
  bool address_banned(const ip& a) const;

  // Counts a connect of this client. Returns a ban when the client has connected too often.
  std::optional<ban> connected(std::string_view client_id, uint64_t now_ms);

  // A change is in force at once. `done` runs on another thread when the change is stored, or at
  // once with an error if the change is invalid. NotFound also waits for the changes before it.
  void add(ban b, ban_writer::done done);
  void remove(ban_kind k, const std::string& value, ban_writer::done done);
  // As in ban_list. Logins wait for `visit`.
  void visit_from(const std::string& place, const std::function<bool(const ban&)>& visit) const;
  void remove_expired();

  // -- other nodes of the cluster --
  // The bans that are not configured. One that was removed is among them for a day, and is over.
  std::vector<ban> made_at_run_time() const;
  // Another node has made or removed this ban. The last change wins.
  void learn(ban b);
  // Sets a function to call for each ban that is made or removed here.
  void on_change(std::function<void(const ban&)> f) { on_change_ = std::move(f); }
  // Changes of this node also go to `put`, and count as stored when `when_written` calls back.
  // They reach on_change() when they have committed.
  using put_function = std::function<void(const ban&, std::function<void()> committed)>;
  void write_through(put_function put, std::function<void(std::function<void()>)> when_written) {
    put_through_ = std::move(put);
    when_written_ = std::move(when_written);
  }

  // Sets a function to call for each new ban, on the thread that adds it.
  void on_ban(std::function<void(const ban&)> f) { on_ban_ = std::move(f); }

 private:
  void added(const ban& b);
  int64_t changed_ms(const ban& b) const;
  void put(const ban& b);
  void restore_hidden();
  absl::Status lift(ban_kind k, const std::string& value);
  void share(const ban& b);
  void stored(ban_writer::done done);
  std::string text() const;

  const clock now_;
  std::function<void(const ban&)> on_ban_, on_change_;
  put_function put_through_;
  std::function<void(std::function<void()>)> when_written_;
  std::atomic<size_t> count_{0};
  std::atomic<uint64_t> flapping_banned_{0};
  std::atomic<bool> watches_flapping_{false};
  std::mutex changing_;       // makes a change and its share() one step; taken before mutex_
  mutable std::mutex mutex_;  // guards what follows
  size_t bans_max_ = 100'000;
  flapping_limits flapping_limits_;
  ban_list list_;
  ban_list removed_;  // at run time; since_ms is when
  ban_list hidden_;   // made at run time, while guard.bans has the same ban
  flapping_table flapping_;
  std::unique_ptr<ban_writer> writer_;
};

}  // namespace dunlin::guard
