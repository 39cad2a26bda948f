// What a node keeps on its disk for another one, in memory. The content outlives the object.
//
//   fake_peer_disk::content c;  fake_peer_disk d(c);
//   d.append(entry, done);  c.work();  // without work(), the process ends before the write
#pragma once

#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "broker/peers/peer_disk.hpp"

namespace dunlin::fakes {

class fake_peer_disk final : public peer_disk {
 public:
  struct content {
    std::map<uint64_t, rules::spool_entry> entries;
    std::vector<std::function<void()>> jobs;
    bool full = false;

    void work() {
      for (const auto& job : std::exchange(jobs, {})) job();
    }
  };
  explicit fake_peer_disk(content& c) : c_(c) { c.jobs.clear(); }

  rules::spool_state at_start() const override {
    rules::spool_state s;
    if (!c_.entries.empty()) s.first_sequence = c_.entries.begin()->first;
    for (const auto& [sequence, e] : c_.entries) {
      s.next_sequence = sequence + 1;
      s.messages += e.count;
      s.bytes += e.records->size();
    }
    return s;
  }
  void append(rules::spool_entry e, std::function<void(bool)> done) override {
    c_.jobs.emplace_back([this, e, done] {
      if (!c_.full) c_.entries[e.sequence] = e;
      done(!c_.full);
    });
  }
  void remove(uint64_t from, uint64_t to, uint64_t) override {
    c_.jobs.emplace_back(
        [=, this] { c_.entries.erase(c_.entries.lower_bound(from), c_.entries.lower_bound(to)); });
  }
  void read(uint64_t from, uint64_t to, size_t bytes_max, found f) override {
    c_.jobs.emplace_back([=, this] {
      std::vector<rules::spool_entry> all;
      size_t bytes = 0;
      const auto end = c_.entries.lower_bound(to);
      for (auto e = c_.entries.lower_bound(from); e != end && bytes < bytes_max; ++e)
        bytes += all.emplace_back(e->second).records->size();
      f(all);
    });
  }

 private:
  content& c_;
};

}  // namespace dunlin::fakes
