#include "broker/peers/disk_backlog.hpp"

namespace dunlin {

// An incarnation counts milliseconds, and no process adds a million frames in each.
disk_backlog::disk_backlog(effects& e, std::unique_ptr<peer_disk> d, uint64_t incarnation,
                           uint64_t bytes_max)
    : effects_(e), bytes_max_(bytes_max), stored_(std::move(d)), last_serial_(incarnation << 20) {}

void disk_backlog::add(proto::Frame header, std::string body, std::function<void()> safe) {
  header.set_serial(++last_serial_);
  item i{{std::move(header), std::move(body), effects_.wall_ms(), receiver_}, std::move(safe)};
  if (is_in_step()) return send(std::move(i));
  waiting_.push_back(std::move(i));
  go_on();
}

void disk_backlog::when_sent(std::function<void()> f) {
  fences_.emplace_back(last_serial_, std::move(f));
  go_on();
}

void disk_backlog::go_on() {
  if (here_)
    for (item& i : std::exchange(not_stored_, {})) {
      i.frame.header.set_serial(++last_serial_);
      waiting_.push_back(std::move(i));
    }
  // While the last frames are read, new ones wait in memory: otherwise there would be no last one.
  const auto may_store = [this] {
    return credit_ > 0 && stored_.unread_bytes() > stored_frames::window_bytes &&
           stored_.bytes() < bytes_max_;
  };
  for (; !waiting_.empty(); waiting_.pop_front()) {
    if (here_ && stored_.all_read())
      send(std::move(waiting_.front()));
    else if (!here_ || may_store())
      store(std::move(waiting_.front()));
    else
      break;
  }
  if (here_)
    stored_.read([this](std::string_view r) { return send_stored(r); }, [this] { go_on(); });
  for (; !fences_.empty(); fences_.pop_front()) {
    if (!stored_.all_read() && fences_.front().first > last_sent_) break;
    fences_.front().second();
  }
}

void disk_backlog::send(item i) {
  effects_.transmit(i.frame.header, i.frame.body);
  const uint64_t serial = i.frame.header.serial();
  sent_.emplace_hint(sent_.end(), serial, std::move(i));
}

uint64_t disk_backlog::send_stored(std::string_view record) {
  auto f = from_record(record, effects_.wall_ms(), receiver_, follows_);
  if (!f) {
    effects_.lost(1, "a record on the disk is damaged");
    return 0;
  }
  credit_ += static_cast<int64_t>(record.size() / 2);
  effects_.transmit(f->header, std::move(f->body));
  return last_sent_ = f->header.serial();
}

void disk_backlog::store(item i) {
  // A session's queue only changes its place on this disk.
  const bool of_session = i.safe != nullptr;
  if (stored_.bytes() >= bytes_max_ && !of_session) {
    effects_.lost(i.frame.messages(), "its backlog has reached store.away_bytes_max");
    return finish(i, true);
  }
  const auto held = std::make_shared<item>(std::move(i));
  const size_t bytes = stored_.append(held->frame, [this, held, of_session](bool stored) {
    if (!stored && of_session)
      not_stored_.push_back(std::move(*held));
    else
      finish(*held, stored);
    go_on();
  });
  if (here_) credit_ -= static_cast<int64_t>(bytes);
}

void disk_backlog::finish(const item& i, bool taken) {
  if (i.frame.header.has_messages()) effects_.answer(answers_to(i.frame, taken));
  if (i.safe) i.safe();
}

void disk_backlog::is_here(uint64_t incarnation, bool follows) {
  follows_ = follows;
  receiver_ = incarnation;
  here_ = true;
  go_on();
}

void disk_backlog::is_away() {
  here_ = false;
  credit_ = 0;
  last_sent_ = 0;
  stored_.rewind();
  for (auto& [serial, i] : std::exchange(sent_, {})) store(std::move(i));
  go_on();
}

void disk_backlog::confirm(uint64_t serial) {
  if (const auto i = sent_.extract(serial)) {
    if (i.mapped().safe) i.mapped().safe();
    return;
  }
  stored_.confirm(serial);
  go_on();
}

void disk_backlog::give_up(const char* why) {
  uint64_t lost = stored_.messages();
  stored_.clear();
  const auto drop = [&](const item& i) {
    lost +=
        i.frame.messages() - i.frame.header.messages().retained();  // it gets those when it joins
    finish(i, true);
  };
  for (const auto& [serial, i] : std::exchange(sent_, {})) drop(i);
  for (const item& i : std::exchange(waiting_, {})) drop(i);
  for (const item& i : std::exchange(not_stored_, {})) drop(i);
  effects_.lost(lost, why);
}

disk_backlog::amount disk_backlog::size() const {
  amount a{stored_.messages(), stored_.bytes()};
  if (a.messages == 0 && a.bytes > 0) a.messages = 1;  // those of sessions are not counted
  for (const auto& [serial, i] : sent_)
    a.messages += i.frame.messages();  // the link has their bytes
  for (const item& i : waiting_) {
    a.messages += i.frame.messages();
    a.bytes += i.frame.body.size();
  }
  return a;
}

}  // namespace dunlin
