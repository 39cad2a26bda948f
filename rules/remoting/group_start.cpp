#include "rules/remoting/group_start.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/wall_clock.hpp"
#include "rules/remoting/messages.hpp"
#include "rules/remoting/offset_reset.hpp"
#include "rules/remoting/offset_search.hpp"

namespace dunlin::rules::remoting {
namespace {

// Its steps, in the order of the functions. Each continues when its responses have arrived.
class group_starter : public std::enable_shared_from_this<group_starter> {
 public:
  using on_started = std::function<void(queue_result, started_group)>;
  group_starter(client& c, start_plan plan, on_started done)
      : client_(c), plan_(std::move(plan)), done_(std::move(done)) {}

  // The ends come before the offsets. So if another node starts the group at the same time, they
  // are not later than the moment at which its rule begins to run. A pull needs no permission
  // beyond that to subscribe, and fails if the group does not exist.
  void read_ends() {
    group_.start_ms = plan_.start_ms > 0 ? plan_.start_ms : wall_clock_ms();
    for_each_queue([this](int32_t q) { return plan_.ask.pull(q, 0, 1, {}); },
                   [this](const std::vector<frame>& all) {
                     for (const frame& f : all) {
                       const auto end = f.number("maxOffset");
                       if (!end) return done_(malformed_response(plan_.about.server), {});
                       group_.offsets.push_back(*end);
                     }
                     read_offsets();
                   });
  }

 private:
  void read_offsets() {
    std::vector<frame> requests{plan_.ask.read_offset(start_time_queue)};
    for (int32_t q = 0; q < plan_.queues; ++q) requests.push_back(plan_.ask.read_offset(q));
    ask(std::move(requests), [this](const std::vector<frame>& all) {
      // A broker that admits an unknown offset means 0 where it says so.
      const bool offsets_are_real =
          all[0].code == response_code::no_offset ||
          std::ranges::any_of(all, [](const frame& f) { return f.number("offset") > 0; });
      for (int32_t q = 0; offsets_are_real && q < plan_.queues; ++q) {
        if (all[q + 1].code == response_code::no_offset) continue;
        group_.offsets[q] = -1;
        plan_.resume.erase(q);
      }
      locate(0);
    });
  }

  void locate(int32_t from) {
    const auto next = plan_.resume.lower_bound(from);
    if (next == plan_.resume.end() || next->first >= plan_.queues) return commit();
    const int32_t queue = next->first;
    const commit_mark mark = next->second;
    if (mark.position < 0) return locate_by_time(queue, mark.time_ms);
    read_time(queue, mark.position, [this, queue, mark](std::optional<int64_t> stored_ms) {
      // A later time shows that the topic was recreated.
      if (!stored_ms || *stored_ms > mark.time_ms) return locate_by_time(queue, mark.time_ms);
      group_.offsets[queue] = mark.position + 1;
      locate(queue + 1);
    });
  }

  void locate_by_time(int32_t queue, int64_t time_ms) {
    search_offset(
        client_, {plan_.about, plan_.ask, queue, time_ms},
        [self = shared_from_this(), queue, time_ms](queue_result r, const frame& response) {
          if (r.what != outcome::ok) return self->done_(std::move(r), {});
          self->skip_if_older(queue, response.number("offset").value_or(0),
                              reset_in_pull(response) ? 0 : time_ms);
        });
  }

  // RocketMQ 4 finds an older message if it is nearer to the time.
  void skip_if_older(int32_t queue, int64_t found, int64_t time_ms) {
    read_time(queue, found, [this, queue, time_ms, found](std::optional<int64_t> stored_ms) {
      group_.offsets[queue] = stored_ms && *stored_ms < time_ms ? found + 1 : found;
      locate(queue + 1);
    });
  }

  // The first commit goes alone. RocketMQ creates a group's table of offsets without a lock, so
  // concurrent first commits can replace each other's table, and a queue would be replayed.
  void commit() {
    std::vector<frame> requests;
    for (int32_t q = 0; q < plan_.queues; ++q)
      if (group_.offsets[q] >= 0) requests.push_back(plan_.ask.commit(q, group_.offsets[q]));
    if (requests.empty()) return record_start();
    ask({requests.front()}, [this, requests](const std::vector<frame>&) {
      if (requests.size() == 1) return record_start();
      ask({requests.begin() + 1, requests.end()},
          [this](const std::vector<frame>&) { record_start(); });
    });
  }

  // A server may reject the unknown queue. The rule's own record of its start then has to do.
  void record_start() {
    client_.call(plan_.about, plan_.ask.commit(start_time_queue, group_.start_ms),
                 [self = shared_from_this()](const queue_result&, const frame&) {
                   self->done_({}, std::move(self->group_));
                 });
  }

  using on_frames = std::function<void(const std::vector<frame>&)>;

  void ask(std::vector<frame> requests, on_frames next) {
    client_.call_all(plan_.about, std::move(requests),
                     [self = shared_from_this(), next = std::move(next)](
                         queue_result r, const std::vector<frame>& all) {
                       r.what == outcome::ok ? next(all) : self->done_(std::move(r), {});
                     });
  }
  void for_each_queue(const std::function<frame(int32_t)>& request, on_frames next) {
    std::vector<frame> requests;
    requests.reserve(static_cast<size_t>(plan_.queues));
    for (int32_t q = 0; q < plan_.queues; ++q) requests.push_back(request(q));
    ask(std::move(requests), std::move(next));
  }
  // When the broker stored a message; nothing if it has none at that offset.
  void read_time(int32_t queue, int64_t offset, std::function<void(std::optional<int64_t>)> next) {
    ask({plan_.ask.pull(queue, offset, 1, {})}, [next = std::move(next)](const auto& all) {
      const auto found = parse_pulled(all[0].body);
      next(found && !found->empty() ? std::optional(found->front().stored_ms) : std::nullopt);
    });
  }

  client& client_;
  start_plan plan_;
  const on_started done_;
  started_group group_;
};

}  // namespace

void start_group(client& c, start_plan plan,
                 std::function<void(queue_result, started_group)> done) {
  std::make_shared<group_starter>(c, std::move(plan), std::move(done))->read_ends();
}

}  // namespace dunlin::rules::remoting
