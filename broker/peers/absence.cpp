#include "broker/peers/absence.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/routing/cluster/peer_target.hpp"

namespace dunlin {
namespace {

// Longer than a new process waits for its seeds. It does not ask a node that is silent just then.
constexpr uint64_t question_max_ms = 15'000;

}  // namespace

absence::absence(const local_parts& p, const peer_options& o, node_link& l, answered a)
    : parts_(p),
      options_(o),
      link_(l),
      answered_(std::move(a)),
      standstill_(p.self.home(), standstill::noticed_elsewhere_ms) {
  if (!o.away->disks) return;
  disk_backlog::effects& self = *this;
  backlog_ = std::make_unique<disk_backlog>(self, o.away->disks(l.name(), p.self.home()),
                                            o.self->node.incarnation(), o.away->bytes_max);
}

void absence::met(bool again) {
  if (!backlog_) return;
  timer_.cancel();
  logged_ = 0;
  lost(0, "while it was down");
  if (!link_.they_store()) return give_up("it has started without its stored sessions");
  keeps_ = true;
  standstill_.begin_to_watch();
  net::reactor& home = parts_.self.home();
  if (!again && backlog_->has_stored())
    home.timers().set(question_timer_, home.now_ms() + question_max_ms);
  silence_changed();
}

void absence::asked() {
  if (!question_timer_.armed()) return;
  question_timer_.cancel();
  silence_changed();
}

bool absence::was_out_of_touch() const {
  const uint64_t last_ms = std::max(parts_.node.out_of_touch_ms.load(), standstill_.ended_ms());
  return last_ms != 0 && last_ms + hearing_ms >= away_since_ms_;
}

bool absence::is_just_back() const {
  return counted_ || (back_ms_ != 0 && parts_.self.home().now_ms() < back_ms_ + hearing_ms);
}

bool absence::has_missed_moves() const {
  return is_just_back() && away_since_ms_ != 0 && parts_.node.session_left_ms >= away_since_ms_;
}

bool absence::catches_up() const {
  return standstill_.has_just_ended() || (is_just_back() && was_out_of_touch());
}

void absence::silence_changed() {
  if (!backlog_) return;
  const bool here = link_.is_known() && !link_.is_silent();
  if (!here && backlog_->is_in_step() && !backlog_->has_stored())
    away_since_ms_ = parts_.self.home().now_ms();
  if (here && keeps_ && !question_timer_.armed())
    backlog_->is_here(link_.their_process(), away_since_ms_ == 0 || was_out_of_touch());
  else
    backlog_->is_away();
  const bool away = keeps_ && !here;
  if (std::exchange(counted_, away) == away) return;
  away ? ++parts_.node.nodes_away : --parts_.node.nodes_away;
  if (here) back_ms_ = parts_.self.home().now_ms();
}

void absence::forgotten() {
  if (!keeps_) return parts_.tell_all(peer_left{parts_.peer});
  backlog_->is_forgotten();
  net::reactor& home = parts_.self.home();
  // It may have got sessions on the other side of a split.
  const bool may_have_sessions =
      counted_ && home.now_ms() > away_since_ms_ + hearing_ms && was_out_of_touch();
  if (!has_sessions_ && !may_have_sessions && !backlog_->has_stored())
    return give_up("it has left without sessions");
  parts_.tell_all(peer_left{parts_.peer, true});
  silence_changed();
  home.timers().set(timer_, home.now_ms() + options_.away->ms);
}

void absence::stand(const peer_standing& s) {
  if (s.removed) return give_up("an operator has removed it");
  if (keeps_ || !backlog_ || !backlog_->has_stored()) return;
  keeps_ = true;  // what an earlier process has left
  forgotten();
}

void absence::give_up(const char* why) {
  if (!backlog_) return;
  timer_.cancel();
  logged_ = 0;
  backlog_->give_up(why);
  if (std::exchange(keeps_, false)) parts_.tell_all(peer_left{parts_.peer});
  silence_changed();
}

void absence::lost(uint64_t messages, const char* why) {
  parts_.self.home().count().forwards_lost.add(messages);
  unlogged_ += messages;
  if (unlogged_ <= logged_) return;
  log::warn("messages_lost", {{"node", link_.name()}, {"messages", unlogged_}, {"why", why}});
  logged_ += std::exchange(unlogged_, 0);
}

int64_t absence::wall_ms() const {
  return parts_.node.disk->clock_ms() + static_cast<int64_t>(parts_.self.home().now_ms());
}

void absence::transmit(proto::Frame& header, std::string body) {
  link_.ours.send(header, std::move(body));
}

}  // namespace dunlin
