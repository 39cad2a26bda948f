#include "rules/remoting/queue_reader.hpp"

#include <algorithm>

#include "rules/remoting/offset_reset.hpp"
#include "rules/remoting/offset_search.hpp"
#include "rules/remoting/retries.hpp"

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
constexpr std::chrono::milliseconds probe_interval{500};

}  // namespace

queue_reader::queue_reader(reader_context& context, call_subject about, group_requests ask,
                           int32_t queue, commit_mark last)
    : context_(context),
      about_(std::move(about)),
      ask_(std::move(ask)),
      queue_(queue),
      streams_{context.next_stream++},
      last_(last) {}

void queue_reader::advance(client::clock::time_point now) {
  feed();
  const bool changed = confirmed_ != committed_ && commit_error_.what == outcome::ok;
  if (!needs_offset_ && !committing_ &&
      now - committed_at_ >= (changed ? commit_interval : recommit_interval))
    commit(now);
  probe(now);
  if (fetching_ || now < fetch_at_) return;
  if (needs_offset_) return fetch(ask_.read_offset(queue_), &queue_reader::on_offset);
  if (!pulled_.empty()) return;
  if (lost_) {  // the messages in the window are committed first
    if (times_.empty())
      search_offset(context_.calls, {about_, ask_, queue_, last_.time_ms},
                    begin_fetch(&queue_reader::on_located));
    return;
  }
  // After an error a response at once also shows that it is over.
  const bool verify = std::exchange(verify_, false);
  const auto hold = verify ? std::chrono::seconds(0) : pull_hold;
  fetch(ask_.pull(queue_, verify && next_ > 0 ? next_ - 1 : next_, pull_messages_max, hold),
        &queue_reader::on_pulled, hold + pull_hold_slack);
}

// Learns the end of the queue and resets while messages wait for the rule. A new reader probes
// too, because the broker may still hold a long poll of the previous one, which would take a reset.
void queue_reader::probe(client::clock::time_point now) {
  if (needs_offset_ || (times_.empty() && pulled_.empty() && now >= probe_until_)) {
    probe_at_ = now + probe_interval;
    return;
  }
  if (now < probe_at_ || std::exchange(probing_, true)) return;
  probe_at_ = now + probe_interval;
  context_.calls.call(about_, ask_.pull(queue_, end_, 1, {}),
                      [self = shared_from_this()](const queue_result& r, const frame& response) {
                        self->probing_ = false;
                        self->end_ = response.number("maxOffset").value_or(self->end_);
                        if (r.what != outcome::ok) self->verify_ = true;
                        self->follows_reset(response);
                      });
}

bool queue_reader::follows_reset(const frame& response) {
  const auto offset = reset_in_pull(response);
  if (!offset) return false;
  if (retired_)
    warn("the offset was reset while the queue moved to another node: repeat the reset");
  else
    reset(*offset);
  return true;
}

void queue_reader::reset(int64_t offset) {
  warn("the offset was reset to " + std::to_string(offset));
  for (const int32_t one : std::exchange(streams_, {})) context_.window.forget(one);
  jump(offset);
  fetching_ = needs_offset_ = false;  // the response to an open request is ignored
  committed_ = last_.position = -1;
  resume_end_ = 0;
}

void queue_reader::warn(const std::string& text) const {
  context_.warn("RocketMQ topic \"" + ask_.topic + "\", queue " + std::to_string(queue_) + " of " +
                ask_.broker + ": " + text);
}

void queue_reader::fetch(frame request, handler handle, std::chrono::milliseconds held) {
  context_.calls.call(about_, std::move(request), begin_fetch(handle), held);
}

client::on_response queue_reader::begin_fetch(handler handle) {
  fetching_ = true;
  fetched_at_ = client::clock::now();
  return [self = shared_from_this(), handle, stream = stream()](queue_result r,
                                                                const frame& response) {
    if (self->follows_reset(response) || self->retired_ || stream != self->stream()) return;
    self->fetching_ = false;
    if (r.what != outcome::ok && r.code == 0) self->needs_offset_ = true;
    self->pull_error_ = std::move(r);
    if (self->pull_error_.what == outcome::ok) ((*self).*handle)(response);
    if (self->pull_error_.what == outcome::ok) return;
    self->verify_ = true;
    self->fetch_at_ = client::clock::now() + retry_pause;
  };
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
  probe_until_ = committed_at_ + pull_hold + 2 * pull_hold_slack;
  if (*offset > next_) jump(*offset);
}

void queue_reader::jump(int64_t offset) {
  streams_.push_back(context_.next_stream++);
  pulled_.clear();
  times_.clear();
  next_ = fed_ = confirmed_ = offset;
  verify_ = true;
  lost_ = behind_ = false;
}

void queue_reader::on_pulled(const frame& response) {
  const auto proposed = response.number("nextBeginOffset");
  auto messages = parse_pulled(response.body, ask_.broker);
  if (!proposed || !messages) {
    pull_error_ = malformed_response(about_.server);
    return;
  }
  if (context_.with_retries) prepare_for_retries(*messages, about_.server, ask_, queue_);
  const int64_t before = next_;
  end_ = response.number("maxOffset").value_or(std::max(next_, *proposed));
  if (next_ > end_)
    lose_position("is beyond the end");
  else if (response.code == response_code::offset_moved)
    on_moved(response, *proposed);
  else
    on_messages(*std::move(messages), *proposed);
  if (next_ == before) fetch_at_ = fetched_at_ + pull_interval_min;
}

void queue_reader::on_messages(std::vector<pulled_message> messages, int64_t next) {
  for (pulled_message& m : messages) {
    const bool again = m.offset < next_;
    if (again && m.offset <= last_.position && m.stored_ms > last_.time_ms)
      return lose_position("was beyond the end before newer messages arrived");
    last_ = {m.stored_ms, m.offset};
    const bool committed =
        m.offset < resume_end_ && std::pair(m.stored_ms, m.offset) <=
                                      std::pair(resume_after_.time_ms, resume_after_.position);
    if (!again && !committed)
      pulled_.push_back(std::move(m));
    else if (times_.empty() && pulled_.empty())
      passed_ = last_;
  }
  next_ = std::max(next_, next);
  behind_ = !messages.empty() && next_ < end_;
  feed();
}

void queue_reader::on_moved(const frame& response, int64_t proposed) {
  const int64_t oldest = response.number("minOffset").value_or(0);
  if (next_ < oldest) {
    warn("retention has deleted " + std::to_string(oldest - next_) +
         " unread messages; continuing at the oldest message");
    jump(oldest);
  } else if (proposed != next_) {
    reset(proposed);
  }
}

void queue_reader::lose_position(const char* why) {
  warn("offset " + std::to_string(next_) + ' ' + why +
       ", because the broker has lost messages or the topic was recreated; resuming at the time of "
       "the last committed message");
  lost_ = true;
  resume_after_ = last_;
  resume_end_ = end_;  // later ones are new, whatever the broker's clock says
}

// The broker may find a message that is committed already. on_messages() skips those.
void queue_reader::on_located(const frame& response) {
  jump(std::min(response.number("offset").value_or(0), resume_end_));
  last_.position = -1;
}

void queue_reader::feed() {
  for (; !pulled_.empty() && !context_.window.full(); pulled_.pop_front()) {
    const int64_t offset = pulled_.front().offset;
    times_.emplace_back(offset, pulled_.front().stored_ms);
    context_.window.add(stream(), offset, unpack(std::move(pulled_.front())));
    fed_ = offset + 1;
  }
  if (!pulled_.empty() || fed_ >= next_ || context_.window.full()) return;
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
  if (!needs_offset_ && confirmed_ != committed_) commit(client::clock::now());
  for (const int32_t one : streams_) context_.window.forget(one);
}

}  // namespace dunlin::rules::remoting
