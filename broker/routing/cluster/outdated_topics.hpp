// Topics whose subscribers here have last got a retained message that came late, after the one that
// had replaced it, or have missed the last one. They would show a connected device as offline for
// good, so they get the topic's retained message. That waits until no more come for the topic.
//
//   outdated_topics o(home, [](const std::vector<std::string>& topics) { ... repeat ... });
//   o.add("state/lamp-1");  o.remove("state/lamp-2");
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/reactor.hpp"

namespace dunlin {

class outdated_topics {
 public:
  using repeat = std::function<void(const std::vector<std::string>& topics)>;
  outdated_topics(net::reactor& home, repeat r) : home_(home), repeat_(std::move(r)) {}

  void add(std::string_view topic) {
    due_ms_[std::string(topic)] = home_.now_ms() + quiet_ms;
    if (!timer_.armed()) home_.timers().set(timer_, home_.now_ms() + quiet_ms);
  }
  // Its subscribers have got the last word.
  void remove(std::string_view topic) {
    if (!due_ms_.empty()) due_ms_.erase(std::string(topic));
  }

 private:
  static constexpr uint64_t quiet_ms = 500;
  static constexpr size_t topics_at_once = 1000;

  void look() {
    const uint64_t now_ms = home_.now_ms();
    std::vector<std::string> due;
    for (auto t = due_ms_.begin(); t != due_ms_.end() && due.size() < topics_at_once;) {
      if (t->second > now_ms)
        ++t;
      else
        due.push_back(std::move(due_ms_.extract(t++).key()));
    }
    if (!due_ms_.empty())
      home_.timers().set(timer_, now_ms + (due.size() < topics_at_once ? quiet_ms / 2 : 1));
    if (!due.empty()) repeat_(due);
  }

  net::reactor& home_;
  const repeat repeat_;
  absl::flat_hash_map<std::string, uint64_t> due_ms_;
  net::member_timer<&outdated_topics::look> timer_{*this};
};

}  // namespace dunlin
