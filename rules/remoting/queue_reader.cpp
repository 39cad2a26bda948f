#include "rules/remoting/queue_reader.hpp"

#include <iterator>

namespace dunlin::rules::remoting {
namespace {

constexpr int pull_messages_max = 256;  // a broker gives 32 unless it is configured for more
constexpr std::chrono::seconds pull_hold{10};
// RocketMQ looks at a long poll that it has failed to wake, or that has expired, every 5 s.
constexpr std::chrono::seconds pull_hold_slack{5};
// Between pulls that bring nothing, in case the broker does not hold them.
constexpr std::chrono::milliseconds pull_interval_min{100};
constexpr std::chrono::milliseconds commit_interval{100};
// An unchanged offset is committed again, because a broker that crashes loses the latest ones.
constexpr std::chrono::seconds recommit_interval{5};

}  // namespace

queue_reader::queue_reader(reader_context& context, call_subject about, group_requests ask,
                           int32_t queue)
    : context_(context),
      about_(std::move(about)),
      ask_(std::move(ask)),
      queue_(queue),
      streams_{context.next_stream++} {}

void queue_reader::advance(client::clock::time_point now) {
  feed();
  const bool changed = confirmed_ != committed_ && commit_error_.what == outcome::ok;
  if (!needs_offset_ && !committing_ &&
      now - committed_at_ >= (changed ? commit_interval : recommit_interval))
    commit(now);
  if (fetching_ || now < fetch_at_) return;
  if (needs_offset_) return fetch(ask_.read_offset(queue_), &queue_reader::on_offset);
  if (!pulled_.empty()) return;
  // After an error a response at once shows that it is over.
  const auto hold = pull_error_.what == outcome::ok ? pull_hold : std::chrono::seconds(0);
  fetch(ask_.pull(queue_, next_, pull_messages_max, hold), &queue_reader::on_pulled,
        hold + pull_hold_slack);
}

void queue_reader::fetch(frame request, handler handle, std::chrono::milliseconds held) {
  fetching_ = true;
  fetched_at_ = client::clock::now();
  context_.calls.call(
      about_, std::move(request),
      [self = shared_from_this(), handle](queue_result r, const frame& response) {
        if (self->retired_) return;
        self->fetching_ = false;
        if (r.what != outcome::ok && r.code == 0) self->needs_offset_ = true;
        self->pull_error_ = std::move(r);
        if (self->pull_error_.what == outcome::ok) ((*self).*handle)(response);
        if (self->pull_error_.what != outcome::ok)
          self->fetch_at_ = client::clock::now() + retry_pause;
      },
      held);
}

// A queue without an offset was added after the group had started, so all of it is new.
void queue_reader::on_offset(const frame& response) {
  const auto offset = response.code == response_code::no_offset ? 0 : response.number("offset");
  if (!offset) {
    pull_error_ = malformed_response(about_.server);
    return;
  }
  needs_offset_ = false;
  committed_ = *offset;
  committed_at_ = client::clock::now();
  if (*offset > next_) jump(*offset);
}

void queue_reader::jump(int64_t offset) {
  streams_.push_back(context_.next_stream++);
  pulled_.clear();
  times_.clear();
  next_ = fed_ = confirmed_ = offset;
}

void queue_reader::on_pulled(const frame& response) {
  const auto proposed = response.number("nextBeginOffset");
  auto messages = parse_pulled(response.body);
  if (!proposed || !messages) {
    pull_error_ = malformed_response(about_.server);
  } else if (response.code == response_code::offset_moved) {
    on_moved(response, *proposed);
  } else if (*proposed > next_) {
    pulled_.assign(std::make_move_iterator(messages->begin()),
                   std::make_move_iterator(messages->end()));
    next_ = *proposed;
    feed();
  } else {
    fetch_at_ = fetched_at_ + pull_interval_min;
  }
}

// The broker would propose the end for an offset beyond it, which skips a recreated topic's start.
void queue_reader::on_moved(const frame& response, int64_t proposed) {
  const int64_t oldest = response.number("minOffset").value_or(0);
  const int64_t end = response.number("maxOffset").value_or(next_);
  const std::string where = "RocketMQ topic \"" + ask_.topic + "\", queue " +
                            std::to_string(queue_) + " of " + ask_.broker + ": ";
  const int64_t to = next_ < oldest || next_ > end ? oldest : proposed;
  if (next_ < oldest)
    context_.warn(where + "retention has deleted " + std::to_string(oldest - next_) +
                  " unread messages; continuing at the oldest message");
  else if (next_ > end)
    context_.warn(where + "offset " + std::to_string(next_) +
                  " is beyond the end, as in a recreated topic; continuing at the oldest message");
  else if (to != next_)
    context_.warn(where + "the offset was reset to " + std::to_string(to));
  fetch_at_ = fetched_at_ + pull_interval_min;
  if (to != next_) jump(to);
}

void queue_reader::feed() {
  for (; !pulled_.empty() && !context_.window.full(); pulled_.pop_front()) {
    const int64_t offset = pulled_.front().offset;
    times_.emplace_back(offset, pulled_.front().stored_ms);
    context_.window.add(stream(), offset, unpack(std::move(pulled_.front())));
    fed_ = offset + 1;
  }
  if (!pulled_.empty() || fed_ >= next_) return;
  context_.window.skip(stream(), next_ - 1);  // the broker has left some out
  fed_ = next_;
}

std::optional<int64_t> queue_reader::confirm(int64_t offset) {
  confirmed_ = offset + 1;
  std::optional<int64_t> time;
  for (; !times_.empty() && times_.front().first <= offset; times_.pop_front())
    time = times_.front().second;
  return time;
}

void queue_reader::commit(client::clock::time_point now) {
  committing_ = true;
  committed_at_ = now;
  context_.calls.call(about_, ask_.commit(queue_, confirmed_),
                      [self = shared_from_this(), offset = confirmed_](queue_result r, auto&&) {
                        self->committing_ = false;
                        if (r.what == outcome::ok) self->committed_ = offset;
                        self->commit_error_ = std::move(r);
                      });
}

void queue_reader::retire() {
  retired_ = true;
  if (!needs_offset_ && confirmed_ > committed_) commit(client::clock::now());
  for (const int32_t one : streams_) context_.window.forget(one);
}

}  // namespace dunlin::rules::remoting
