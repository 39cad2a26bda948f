// The store of a node in memory. The test decides when a request is written, and the "disk" outlives
// the store.
//
//   fake_store::disk d;  fake_store s(d);
//   s.hold();     // requests wait, as on a slow disk; a store that ends forgets them
//   s.release();  // they are written as one group
#pragma once

#include <cstdlib>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "broker/modes/disk/store/ledger.hpp"
#include "broker/modes/disk/store/pieces.hpp"

namespace dunlin::fakes {

class fake_store final : public store::node_store {
 public:
  using disk = std::map<std::pair<store::family, std::string>, std::string>;

  // `clock_ms`: as in store::session_store.
  explicit fake_store(disk& d, int64_t clock_ms = 0, const store::start_options& o = {})
      : disk_(d),
        clock_ms_(clock_ms),
        ledger_(clock_ms, {[this](const auto& n) { return find(n); },
                           [this](const std::string& key) { return record(disk_, key); }}) {
    for (const auto& [key, value] : disk_)
      if (is_loaded(key) && !ledger_.load({key.first, key.second, value})) std::abort();
    keeps_exchanges_ = o.keeps_exchanges;
    loaded_ = ledger_.start(o);
  }

  std::vector<store::stored_session> load() override { return std::exchange(loaded_, {}); }
  store::kept_messages& kept() override { return ledger_.kept(); }
  uint64_t new_queue() override { return ledger_.new_queue(); }
  int64_t clock_ms() const override { return clock_ms_; }
  int64_t arrival_ms(uint64_t) const override { return 0; }
  uint64_t next_number() const override { return ledger_.segments().next_number(); }
  void write(store::request r, answer done) override {
    waiting_.emplace_back(std::move(r), std::move(done));
    if (!held_) release();
  }

  void read(std::vector<uint64_t> numbers, found f) override {
    if (!reads_held_) return f(find(numbers));
    reads_.emplace_back(std::move(numbers), std::move(f));
  }
  void hold_reads() { reads_held_ = true; }
  // Returns how many have waited.
  size_t release_reads() {
    reads_held_ = false;
    const auto all = std::exchange(reads_, {});
    for (const auto& [numbers, f] : all) f(find(numbers));
    return all.size();
  }

  void hold() { held_ = true; }
  void release() {
    held_ = false;
    auto written = std::exchange(waiting_, {});
    for (auto& [r, done] : written) {
      if (full_) r.refuse();
      ledger_.take(std::move(r));
    }
    for (bool has_work = !full_; has_work; has_work = ledger_.has_work()) {
      store::ledger::batch b = ledger_.next();
      put(std::move(b.changes), disk_);
      for (const auto& f : b.to_call) f();
    }
    for (auto& [r, done] : written)
      if (done) done(!full_);
  }
  // Writes only the oldest request, and holds the others.
  void write_first() {
    if (waiting_.empty()) return;
    auto rest = std::exchange(waiting_, {});
    waiting_.push_back(std::move(rest.front()));
    rest.erase(rest.begin());
    release();
    hold();
    waiting_ = std::move(rest);
  }
  // The disk takes nothing more.
  void fill_disk(bool full = true) { full_ = full; }

  uint64_t waiting_entries() const { return ledger_.segments().waiting(); }

  static bool is_loaded(const disk::key_type& key) {
    return key.first != store::messages_family || key.second.starts_with(store::page_heads_prefix);
  }
  static std::string record(const disk& d, const std::string& key) {
    const auto found = d.find({store::messages_family, key});
    return found == d.end() ? std::string() : found->second;
  }
  static void put(std::vector<store::change>&& changes, disk& d) {
    for (store::change& c : changes) {
      if (c.removes)
        d.erase({c.in, c.key});
      else
        d[{c.in, c.key}] = std::move(c.value);
    }
  }
  static std::vector<mqtt::message_ptr> read(const disk& d, const std::vector<uint64_t>& numbers,
                                             int64_t clock_ms) {
    return store::read_messages(numbers, clock_ms, [&](uint64_t number) -> store::piece {
      std::string key;
      put_key_number(key, number);
      const auto after = d.upper_bound({store::messages_family, key});
      if (after == d.begin()) return {};
      const auto& [found, value] = *std::prev(after);
      if (found.first != store::messages_family) return {};
      return {key_number(found.second), value};
    });
  }

 private:
  std::vector<mqtt::message_ptr> find(const std::vector<uint64_t>& numbers) const {
    return read(disk_, numbers, clock_ms_);
  }

  disk& disk_;
  const int64_t clock_ms_;
  store::ledger ledger_;
  std::vector<store::stored_session> loaded_;
  std::vector<std::pair<store::request, answer>> waiting_;
  std::vector<std::pair<std::vector<uint64_t>, found>> reads_;
  bool held_ = false, reads_held_ = false, full_ = false;
};

}  // namespace dunlin::fakes
