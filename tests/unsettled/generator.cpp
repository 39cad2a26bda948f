#include "tests/unsettled/generator.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <utility>

#include "tests/fakes/random.hpp"
#include "tests/history/check.hpp"
#include "tests/unsettled/participant.hpp"

namespace dunlin::unsettled {
namespace {

constexpr size_t steps = 400;
constexpr std::array topic_names{"/a/1", "/a/2", "/b/1", "/c/1"};
constexpr std::array filter_names{"/a/1", "/b/1", "/a/+", "/+/1", "/#"};

enum class membership : uint8_t {
  none,
  anchor,   // joins the group before the first message, and stays
  changes,  // joins and leaves; its session lasts
  visits,   // joins, and leaves with the end of its session
};
struct role {
  const char* name = "";
  bool persistent = true;
  size_t leaves_one_in = 0;  // of its turns; 0: never
  bool restarts = false;     // sometimes with a clean start
  membership group = membership::none;
};
constexpr role roles[] = {{"anchor", true, 4, false, membership::anchor},
                          {"steady", true, 0, false, membership::changes},
                          {"still", true, 0, false, membership::none},
                          {"mobile", true, 6, false, membership::changes},
                          {"forgetful", true, 8, true, membership::visits},
                          {"clean", false, 0, false, membership::changes},
                          {"visitor", false, 6, false, membership::visits}};

class generator {
 public:
  generator(deployment& d, uint64_t seed, uint64_t timeout_ms)
      : deployment_(d),
        timeout_ms_(timeout_ms),
        random_(seed),
        prefix_("s" + std::to_string(seed)),
        group_("$share/g/" + prefix_ + "/a/#") {
    for (const role& r : roles) clients_.emplace_back(prefix_ + r.name, d, log_);
  }

  history::events run() {
    await([&] { return connect_all(); });
    if (clients_[0].is_ready()) {
      clients_[0].subscribe(group_, 1 + pick(2));
      clients_[0].flush();
      await([&] { return !clients_[0].awaits_responses(); });
    }
    for (size_t step = 0; step < steps; ++step) {
      const size_t i = random_.below(clients_.size());
      if (clients_[i].is_ready())
        act(clients_[i], roles[i]);
      else if (clients_[i].is_offline() && random_.one_in(2))
        connect(clients_[i], roles[i]);
      if (random_.one_in(2)) deployment_.wait(1 + random_.below(3));
      for (participant& c : clients_) c.receive();
    }
    settle();
    log_.push_back({.ms = deployment_.now_ms(), .what = history::action::end});
    return std::move(log_);
  }

 private:
  uint32_t pick(size_t below) { return static_cast<uint32_t>(random_.below(below)); }

  history::event message() {
    return {.topic = prefix_ + topic_names[pick(topic_names.size())],
            .message = "m" + std::to_string(++messages_),
            .qos = pick(3),
            .retain = random_.one_in(4)};
  }

  void connect(participant& c, const role& r) {
    history::event e = random_.one_in(2) ? message() : history::event{};  // its will
    e.expiry_s = r.persistent ? 600 : 0;
    e.clean = !r.persistent || (r.restarts && random_.one_in(3));
    e.window = random_.one_in(4) ? 1 + pick(8) : 0;
    c.connect(random_.below(deployment_.nodes()), std::move(e));
  }

  bool connect_all() {
    for (size_t i = 0; i < clients_.size(); ++i)
      if (clients_[i].is_offline()) connect(clients_[i], roles[i]);
    return std::ranges::all_of(clients_, &participant::is_ready);
  }

  // Some packets in one write.
  void act(participant& c, const role& r) {
    for (size_t left = 1 + random_.below(5); left > 0; --left) {
      const uint32_t choice = pick(20);
      const std::string filter = prefix_ + filter_names[pick(filter_names.size())];
      if (choice < 14)
        c.publish(message());
      else if (choice < 17)
        c.subscribe(filter, pick(3));
      else if (choice < 19)
        c.unsubscribe(filter);
      else if (r.group == membership::changes && random_.one_in(2))
        c.unsubscribe(group_);
      else if (r.group == membership::changes || r.group == membership::visits)
        // A QoS 2 message that is under way when a session ends goes to no other member.
        c.subscribe(group_, r.group == membership::visits ? 1 : 1 + pick(2));
    }
    for (size_t left = c.owed() - random_.below(std::min<size_t>(c.owed(), 3) + 1); left > 0;
         --left)
      c.acknowledge(random_.below(c.owed()));
    if (r.leaves_one_in != 0 && random_.one_in(r.leaves_one_in))
      c.leave(!random_.one_in(3));
    else
      c.flush();
  }

  // Until all have been quiet for a while, and no message is missing.
  void settle() {
    constexpr uint64_t quiet_ms = 300;
    size_t checked = 0;
    await([&] {
      const bool are_connected = connect_all();
      for (participant& c : clients_) {
        while (c.is_ready() && c.owed() > 0) c.acknowledge(0);
        if (c.is_ready()) c.flush();
      }
      if (!are_connected || std::ranges::any_of(clients_, &participant::awaits_responses) ||
          deployment_.now_ms() < log_.back().ms + quiet_ms ||
          std::exchange(checked, log_.size()) == log_.size())
        return false;
      return std::ranges::none_of(history::check(log_, history::mode::unsettled).findings,
                                  [](const history::finding& f) {
                                    return f.what == history::violation::lost_message ||
                                           f.what == history::violation::wrong_retained;
                                  });
    });
  }

  // After a timeout the checker finds what is missing. A client with a small window may need long
  // for its queue, so the timeout counts from the last event.
  void await(const std::function<bool()>& is_done) {
    constexpr size_t events_max = 100'000;  // a broker may repeat messages for ever
    while (!is_done() && log_.size() < events_max) {
      const uint64_t idle_ms = deployment_.now_ms() - log_.back().ms;
      if (idle_ms >= timeout_ms_) return;
      deployment_.wait(idle_ms < 50 ? 1 : 5);
      for (participant& c : clients_) c.receive();
    }
  }

  deployment& deployment_;
  const uint64_t timeout_ms_;
  fakes::seeded_random random_;
  const std::string prefix_, group_;
  history::events log_;
  std::deque<participant> clients_;
  size_t messages_ = 0;
};

}  // namespace

history::events generate(deployment& d, uint64_t seed, uint64_t timeout_ms) {
  return generator(d, seed, timeout_ms).run();
}

}  // namespace dunlin::unsettled
