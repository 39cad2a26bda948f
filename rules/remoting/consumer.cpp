// The consumer of one inbound rule: follows the topic's route, is a member of the group at each
// broker, and has a reader for each queue that falls to this node.
#include <algorithm>
#include <map>
#include <utility>

#include "base/crypto.hpp"
#include "base/stable_hash.hpp"
#include "rules/connector/source.hpp"
#include "rules/remoting/connector.hpp"
#include "rules/remoting/group_start.hpp"
#include "rules/remoting/queue_reader.hpp"
#include "rules/rocketmq/message_limits.hpp"

namespace dunlin::rules::remoting {
namespace {

constexpr std::chrono::seconds heartbeat_interval{10};
constexpr std::chrono::seconds leave_timeout{2};
constexpr std::chrono::seconds marks_save_interval{1};

std::string mark_name(const std::string& broker, int32_t queue) {
  return broker + '/' + std::to_string(queue);
}

class consumer final : public windowed_source {
 public:
  consumer(proto::Rocketmq options, const std::string& topic, const std::string& group,
           const std::string& node)
      : client_(std::move(options)),
        topic_(client_.wire_name(topic)),
        group_(client_.wire_name(group)),
        id_(member_prefix(topic_) + node + '#' +
            std::to_string(stable_hash(crypto::random_bytes(8)) >> 32)) {
    client_.on_request([this](const frame& f) {
      if (f.code != request_code::members_changed) return;
      for (const auto& [name, b] : brokers_) b->members_changed = true;
    });
  }

 private:
  // What the group has at a broker.
  enum class offsets : uint8_t { unknown, missing, present };
  struct broker {
    call_subject about;
    group_requests ask;
    int32_t queues = 0;
    offsets has = offsets::unknown;
    int64_t start_ms = 0;
    bool asking = false, members_changed = false, removed = false, failing = false;
    clock::time_point ask_at = {};
    queue_result error = {};
    std::map<int32_t, std::shared_ptr<queue_reader>> readers = {};
  };
  using broker_ptr = std::shared_ptr<broker>;

  sleep exchange() override;
  void disconnect() override;
  void ask_for_route();
  void follow(const topic_route& route);
  void advance(const broker_ptr& b, clock::time_point now);
  void ask(const broker_ptr& b, frame request, std::function<void(const frame&)> next);
  bool succeeded(broker& b, queue_result r);
  void start(const broker_ptr& b);
  void on_started(broker& b, const started_group& group, const commit_marks& marks);
  void join(const broker_ptr& b);
  void divide_queues(const broker_ptr& b);
  void remove(broker& b);
  void confirm();
  void feed_oldest_first();
  void save_marks();
  void report_health();

  client client_;
  const std::string topic_, group_, id_;
  reader_context context_{client_, window(), [this](const std::string& text) { warn(text); }};
  std::map<std::string, broker_ptr> brokers_;  // by name
  queue_result route_error_;
  bool asking_route_ = false;
  commit_marks unsaved_;
  clock::time_point route_at_, saved_at_;
};

io_thread::sleep consumer::exchange() {
  if (auto why = topic_fault(topic_); !why.empty()) {
    report({outcome::misconfigured, 0, std::move(why)});
    return {};
  }
  confirm();
  feed_oldest_first();
  const auto now = clock::now();
  if (now - saved_at_ >= marks_save_interval) save_marks();
  if (!asking_route_ && now >= route_at_) ask_for_route();
  for (const auto& [name, b] : brokers_) advance(b, now);
  const auto wait = client_.turn();
  report_health();
  return {wait, {client_.fd(), POLLIN, 0}};
}

// Without an answer the last route stays, since brokers work while name servers are down.
void consumer::ask_for_route() {
  asking_route_ = true;
  client_.route(topic_, [this](queue_result r, const topic_route& route) {
    if (!std::exchange(asking_route_, false)) return;  // disconnect() has been here
    if (r.what == outcome::ok) follow(route);
    route_error_ =
        r.what == outcome::ok && brokers_.empty() ? topic_closed(topic_, true) : std::move(r);
    route_at_ = clock::now() + (route_error_.what == outcome::ok ? route_age_max : retry_pause);
  });
}

void consumer::follow(const topic_route& route) {
  auto before = std::exchange(brokers_, {});
  for (const broker_route& one : route.brokers) {
    if (one.read_queues == 0) continue;
    const auto known = before.find(one.name);
    if (known != before.end() && known->second->about.server == one.address)
      brokers_.insert(before.extract(known));
    else
      brokers_[one.name] = std::make_shared<broker>(
          broker{{one.address, topic_, group_}, {topic_, group_, one.name}});
    broker& b = *brokers_[one.name];
    if (std::exchange(b.queues, one.read_queues) != one.read_queues) b.members_changed = true;
  }
  for (const auto& [name, b] : before) remove(*b);
}

void consumer::remove(broker& b) {
  b.removed = true;
  for (const auto& [queue, reader] : std::exchange(b.readers, {})) reader->retire();
  if (b.has == offsets::present) client_.call(b.about, b.ask.leave(id_), [](auto&&...) {});
}

void consumer::advance(const broker_ptr& b, clock::time_point now) {
  if (b->error.what == outcome::ok)
    for (const auto& [queue, reader] : b->readers) reader->advance(now);
  if (b->asking) return;
  if (now < b->ask_at) {
    if (b->members_changed && b->error.what == outcome::ok) divide_queues(b);
  } else if (b->has == offsets::present) {
    join(b);
  } else if (b->has == offsets::missing) {
    start(b);
  } else {
    ask(b, b->ask.read_offset(start_time_queue), [b](const frame& response) {
      b->start_ms = response.number("offset").value_or(0);
      b->has = b->start_ms > 0 ? offsets::present : offsets::missing;
    });
  }
}

void consumer::ask(const broker_ptr& b, frame request, std::function<void(const frame&)> next) {
  b->asking = true;
  client_.call(b->about, std::move(request),
               [this, b, next = std::move(next)](queue_result r, const frame& response) {
                 if (succeeded(*b, std::move(r))) next(response);
               });
}

// An error lasts until the queues have been divided again.
bool consumer::succeeded(broker& b, queue_result r) {
  b.asking = false;
  if (b.removed) return false;
  if (r.what == outcome::ok) return true;
  b.error = std::move(r);
  b.ask_at = clock::now() + retry_pause;
  route_at_ = std::min(route_at_, b.ask_at);
  return false;
}

// A broker that is added later must not start at its end, so the other brokers are heard first.
void consumer::start(const broker_ptr& b) {
  start_plan plan{b->about, b->ask, b->queues};
  int64_t group_start_ms = INT64_MAX;
  for (const auto& [name, other] : brokers_) {
    if (other->has == offsets::unknown && other->error.what == outcome::ok) return;
    if (other->has == offsets::present) group_start_ms = std::min(group_start_ms, other->start_ms);
  }
  auto marks = commits() != nullptr ? commits()->load() : commit_marks{};
  if (!marks) {
    succeeded(*b, {outcome::retry, 0, "the time of the rule's last commit cannot be read"});
    return;
  }
  for (int32_t q = 0; q < b->queues; ++q) {
    if (const auto mark = marks->find(mark_name(b->ask.broker, q)); mark != marks->end())
      plan.resume[q] = mark->second;
    else if (group_start_ms != INT64_MAX)
      plan.resume[q] = {group_start_ms};
    else if (!marks->empty())
      plan.resume[q] = {};  // at the oldest message
  }
  b->asking = true;
  start_group(client_, std::move(plan),
              [this, b, marks = *std::move(marks)](queue_result r, const started_group& group) {
                if (succeeded(*b, std::move(r))) on_started(*b, group, marks);
              });
}

void consumer::on_started(broker& b, const started_group& group, const commit_marks& marks) {
  b.has = offsets::present;
  b.start_ms = group.start_ms;
  bool restored = false;
  for (size_t q = 0; q < group.offsets.size(); ++q) {
    const std::string name = mark_name(b.ask.broker, static_cast<int32_t>(q));
    if (marks.contains(name))
      restored = true;
    else
      unsaved_[name] = {group.offsets[q] > 0 ? group.start_ms : 0, group.offsets[q] - 1};
  }
  save_marks();
  if (restored)
    warn("RocketMQ topic \"" + topic_ + "\": the offsets of group \"" + group_ + "\" at " +
         b.ask.broker + " are gone; resuming at the time of the last committed message");
}

// The time of start is committed again, because a broker that crashes loses the latest offsets.
void consumer::join(const broker_ptr& b) {
  ask(b, b->ask.heartbeat(id_), [this, b](const frame&) {
    b->ask_at = clock::now() + heartbeat_interval;
    client_.call(b->about, b->ask.commit(start_time_queue, b->start_ms), [](auto&&...) {});
    divide_queues(b);
  });
}

void consumer::divide_queues(const broker_ptr& b) {
  b->members_changed = false;
  ask(b, b->ask.members(), [this, b](const frame& response) {
    const auto members = parse_members(response.body, member_prefix(topic_));
    if (!succeeded(*b, members ? queue_result{} : malformed_response(b->about.server))) return;
    b->error = {};
    confirm();
    auto before = std::exchange(b->readers, {});
    for (int32_t q = 0; q < b->queues; ++q) {
      if (!reads_queue(*members, id_, b->ask.broker, q)) continue;
      if (before.contains(q))
        b->readers.insert(before.extract(q));
      else
        b->readers[q] = std::make_shared<queue_reader>(context_, b->about, b->ask, q);
    }
    for (const auto& [queue, reader] : before) reader->retire();
    // A broker forgets a member whose connection has ended.
    if (!std::ranges::binary_search(*members, id_)) b->ask_at = clock::now() + retry_pause;
  });
}

void consumer::confirm() {
  std::map<int32_t, int64_t> last;
  for (const auto& p : window().take_confirmed()) last[p.stream] = p.position;
  if (last.empty()) return;
  for (const auto& [name, b] : brokers_)
    for (const auto& [queue, reader] : b->readers) {
      const auto at = last.find(reader->stream());
      if (at == last.end()) continue;
      if (const auto time_ms = reader->confirm(at->second))
        unsaved_[mark_name(name, queue)] = {*time_ms, at->second};
    }
}

// In a fixed order, a busy first queue would take all the room that a full window frees.
void consumer::feed_oldest_first() {
  std::multimap<int64_t, queue_reader*> waiting;
  for (const auto& [name, b] : brokers_)
    for (const auto& [queue, reader] : b->readers)
      if (const auto since = reader->waiting_since()) waiting.emplace(*since, reader.get());
  for (const auto& [since, reader] : waiting) reader->feed();
}

void consumer::save_marks() {
  if (unsaved_.empty() || commits() == nullptr) return;
  saved_at_ = clock::now();
  commits()->save(std::exchange(unsaved_, {}));
}

// An error makes the rule back off, so the outage of only some brokers is a warning.
void consumer::report_health() {
  queue_result worst = brokers_.empty() ? route_error_ : queue_result{};
  bool reads = false, any_works = false;
  for (const auto& [name, b] : brokers_) {
    const queue_result* error = &b->error;
    for (const auto& [queue, reader] : b->readers)
      if (error->what == outcome::ok) error = &reader->error();
    reads = reads || !b->readers.empty();
    const bool fails = error->what != outcome::ok;
    if (std::exchange(b->failing, fails) != fails && fails) {
      b->ask_at = std::min(b->ask_at, clock::now() + retry_pause);  // joins again
      if (brokers_.size() > 1) warn(error->error);
    }
    any_works = any_works || !fails;
    if (fails) worst = worse_result(std::move(worst), *error);
  }
  report(any_works && worst.what != outcome::misconfigured ? queue_result{} : std::move(worst));
  report_standby(!reads);
}

void consumer::disconnect() {
  confirm();
  save_marks();
  asking_route_ = false;
  const auto all = std::exchange(brokers_, {});
  // The commits first, so that the next readers find them.
  for (const auto& [name, b] : all) {
    b->removed = true;
    for (const auto& [queue, reader] : std::exchange(b->readers, {})) reader->retire();
  }
  client_.run_until([this] { return !client_.busy(); }, leave_timeout);
  client_.abandon();  // a broker removes a member whose connection has ended
  route_at_ = {};
  route_error_ = {};
}

}  // namespace

std::shared_ptr<message_queue> connector::receiver(const std::string& topic,
                                                   const std::string& group,
                                                   const std::string& node) const {
  return source_queue(std::make_shared<consumer>(options_, topic, group, node));
}

}  // namespace dunlin::rules::remoting
