#include "broker/modes/takeover/peer_outage.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/routing/cluster/peer_target.hpp"

namespace dunlin {
namespace {

// Longer than a new process waits for its seeds. It does not ask a node that is unresponsive just
// then.
constexpr uint64_t barrier_max_ms = 15'000;

}  // namespace

peer_outage::peer_outage(const local_parts& p, const peer_options& o, node_link& l, answered a)
    : parts_(p),
      protocol_(peer_protocol::of(p.node)),
      options_(o),
      link_(l),
      answered_(std::move(a)),
      pauses_(p.self.home(), pause_detector::noticed_elsewhere_ms) {
  if (!o.away->disks) return;
  disk_backlog::effects& self = *this;
  backlog_ = std::make_unique<disk_backlog>(self, o.away->disks(l.name(), p.self.home()),
                                            o.self->node.incarnation(), o.away->bytes_max);
}

void peer_outage::met(bool again) {
  if (!backlog_) return;
  timer_.cancel();
  logged_ = 0;
  lost(0, "while it was down");
  if (!link_.they_store()) return evict("it has started without its stored sessions");
  keeps_ = true;
  pauses_.start();
  net::reactor& home = parts_.self.home();
  if (!again && backlog_->has_stored())
    home.timers().set(barrier_timer_, home.now_ms() + barrier_max_ms);
  silence_changed();
}

void peer_outage::barrier_requested() {
  if (!barrier_timer_.armed()) return;
  barrier_timer_.cancel();
  silence_changed();
}

bool peer_outage::was_isolated() const {
  const uint64_t last_ms = std::max(protocol_.isolated_ms.load(), pauses_.ended_ms());
  return last_ms != 0 && last_ms + hearing_ms >= down_since_ms_;
}

bool peer_outage::is_just_back() const {
  return counted_ || (back_ms_ != 0 && parts_.self.home().now_ms() < back_ms_ + hearing_ms);
}

bool peer_outage::has_missed_moves() const {
  return is_just_back() && down_since_ms_ != 0 && protocol_.session_left_ms >= down_since_ms_;
}

bool peer_outage::catches_up() const {
  return pauses_.has_just_ended() || (is_just_back() && was_isolated());
}

void peer_outage::silence_changed() {
  if (!backlog_) return;
  const bool here = link_.is_known() && !link_.is_silent();
  if (!here && backlog_->is_in_step() && !backlog_->has_stored())
    down_since_ms_ = parts_.self.home().now_ms();
  if (here && keeps_ && !barrier_timer_.armed())
    backlog_->is_here(link_.their_process(), down_since_ms_ == 0 || was_isolated());
  else
    backlog_->is_away();
  const bool away = keeps_ && !here;
  if (std::exchange(counted_, away) == away) return;
  away ? ++protocol_.nodes_down : --protocol_.nodes_down;
  if (here) back_ms_ = parts_.self.home().now_ms();
}

void peer_outage::forgotten() {
  if (!keeps_) return parts_.tell_all(peer_left{parts_.peer});
  backlog_->is_forgotten();
  net::reactor& home = parts_.self.home();
  // It may have got sessions on the other side of a partition.
  const bool may_have_sessions =
      counted_ && home.now_ms() > down_since_ms_ + hearing_ms && was_isolated();
  if (!has_sessions_ && !may_have_sessions && !backlog_->has_stored())
    return evict("it has left without sessions");
  parts_.tell_all(peer_left{parts_.peer, true});
  silence_changed();
  home.timers().set(timer_, home.now_ms() + options_.away->ms);
}

void peer_outage::stand(const peer_standing& s) {
  if (s.removed) return evict("an operator has removed it");
  if (keeps_ || !backlog_ || !backlog_->has_stored()) return;
  keeps_ = true;  // what an earlier process has left
  forgotten();
}

void peer_outage::evict(const char* why) {
  if (!backlog_) return;
  timer_.cancel();
  logged_ = 0;
  backlog_->give_up(why);
  if (std::exchange(keeps_, false)) parts_.tell_all(peer_left{parts_.peer});
  silence_changed();
}

void peer_outage::lost(uint64_t messages, const char* why) {
  parts_.self.home().count().forwards_lost.add(messages);
  unlogged_ += messages;
  if (unlogged_ <= logged_) return;
  log::warn("messages_lost", {{"node", link_.name()}, {"messages", unlogged_}, {"why", why}});
  logged_ += std::exchange(unlogged_, 0);
}

int64_t peer_outage::wall_ms() const {
  return parts_.node.disk->clock_ms() + static_cast<int64_t>(parts_.self.home().now_ms());
}

void peer_outage::transmit(proto::Frame& header, std::string body) {
  link_.ours.send(header, std::move(body));
}

}  // namespace dunlin
