// A spool in memory that answers at once. It discards dead letters and commit marks.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "rules/spool.hpp"

namespace dunlin::rules {

class fake_spool final : public spool {
 public:
  // Every rule starts with `initial`.
  explicit fake_spool(spool_state initial) : initial_(std::move(initial)) {}

  uint64_t messages(const std::string& rule) {
    uint64_t sum = 0;
    for (const auto& [sequence, e] : entries_[rule]) sum += e.count;
    return sum;
  }

  absl::StatusOr<std::vector<std::string>> rules() const override {
    return std::vector<std::string>();
  }
  absl::StatusOr<spool_state> attach(const std::string&) override { return initial_; }
  void detach(const std::string&) override {}
  void append(const std::string& rule, spool_entry entry, bool, done answer) override {
    const uint64_t sequence = entry.sequence;
    entries_[rule][sequence] = std::move(entry);
    answer(absl::OkStatus());
  }
  void remove(const std::string& rule, uint64_t before, uint64_t) override {
    auto& all = entries_[rule];
    all.erase(all.begin(), all.lower_bound(before));
  }
  void read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max,
            std::function<void(entries)> answer) override {
    const auto& all = entries_[rule];
    std::vector<spool_entry> found;
    size_t bytes = 0;
    for (auto at = all.lower_bound(from); at != all.end() && at->first < to; ++at) {
      found.push_back(at->second);
      bytes += at->second.records->size();
      if (bytes >= bytes_max) break;
    }
    answer(std::move(found));
  }

  void add_dead_letters(const std::string&, std::vector<dead_letter>, done answer,
                        dead_letter_limit) override {
    answer(absl::OkStatus());
  }
  void remove_dead_letters(const std::string&, uint64_t, const dead_letter_count&,
                           done answer) override {
    answer(absl::OkStatus());
  }
  dead_letter_count count_dead_letters(const std::string&) const override { return {}; }
  std::map<std::string, dead_letter_count> count_all_dead_letters() const override { return {}; }
  absl::StatusOr<std::vector<dead_letter>> list_dead_letters(const std::string&, size_t,
                                                             uint64_t) const override {
    return std::vector<dead_letter>();
  }
  absl::StatusOr<commit_marks> load_marks(const std::string&) const override {
    return commit_marks();
  }
  void save_marks(const std::string&, commit_marks) override {}

 private:
  const spool_state initial_;
  std::map<std::string, std::map<uint64_t, spool_entry>> entries_;  // by rule and sequence
};

}  // namespace dunlin::rules
