#include "broker/peers/stored_frames.hpp"

#include <algorithm>
#include <utility>

namespace dunlin {
namespace {

// A write that has failed may be on the disk nevertheless.
void reduce(uint64_t& n, uint64_t by) { n -= std::min(n, by); }

}  // namespace

stored_frames::stored_frames(std::unique_ptr<peer_disk> d) : disk_(std::move(d)) {
  const rules::spool_state s = disk_->at_start();
  first_ = next_ = s.first_sequence;
  end_ = s.next_sequence;
  next_message_ = s.next_message;
  messages_ = s.messages;
  bytes_ = unread_bytes_ = s.bytes;
}

size_t stored_frames::append(const kept_frame& f, std::function<void(bool)> done) {
  const rules::spool_entry e{end_++, next_message_, f.messages(), f.made_ms,
                             std::make_shared<const std::string>(to_record(f))};
  next_message_ += e.count;
  messages_ += e.count;
  bytes_ += e.records->size();
  unread_bytes_ += e.records->size();
  unwritten_.insert(e.sequence);
  disk_->append(e, [this, e, done = std::move(done)](bool stored) {
    unwritten_.erase(e.sequence);
    if (!stored) {
      reduce(messages_, e.count);
      reduce(bytes_, e.records->size());
      reduce(unread_bytes_, e.records->size());
    }
    done(stored);
  });
  return e.records->size();
}

void stored_frames::read(std::function<uint64_t(std::string_view)> send,
                         std::function<void()> done) {
  const uint64_t written = unwritten_.empty() ? end_ : *unwritten_.begin();
  if (reading_ != reading::no || in_window_ >= window_bytes || next_ >= written) return;
  reading_ = reading::yes;
  auto take = [this, written, send = std::move(send), done = std::move(done)](const auto& all) {
    if (std::exchange(reading_, reading::no) == reading::in_vain) return done();
    next_ = all.empty() ? written : all.back().sequence + 1;
    for (const rules::spool_entry& e : all) {
      reduce(unread_bytes_, e.records->size());
      const uint64_t serial = send(*e.records);
      if (serial) read_.push_back({serial, e.sequence, e.records->size(), e.count});
      // Not the steps of sessions: they may wait at the other node until the rest has come.
      if (serial && e.count) in_window_ += e.records->size();
    }
    remove_confirmed();
    done();
  };
  disk_->read(next_, written, window_bytes / 4, std::move(take));
}

void stored_frames::confirm(uint64_t serial) {
  const auto f = std::lower_bound(read_.begin(), read_.end(), serial,
                                  [](const read_frame& r, uint64_t s) { return r.serial < s; });
  if (f == read_.end() || f->serial != serial || std::exchange(f->confirmed, true)) return;
  if (f->messages) in_window_ -= f->bytes;
  remove_confirmed();
}

void stored_frames::remove_confirmed() {
  for (; !read_.empty() && read_.front().confirmed; read_.pop_front()) {
    reduce(messages_, read_.front().messages);
    reduce(bytes_, read_.front().bytes);
  }
  const uint64_t first = read_.empty() ? next_ : read_.front().sequence;
  if (first != first_) disk_->remove(std::exchange(first_, first), first, next_message_);
  if (empty()) messages_ = bytes_ = unread_bytes_ = 0;
}

void stored_frames::rewind() {
  read_.clear();
  in_window_ = 0;
  next_ = first_;
  unread_bytes_ = bytes_;
  if (reading_ == reading::yes) reading_ = reading::in_vain;
}

void stored_frames::clear() {
  rewind();
  next_ = end_;
  remove_confirmed();
}

}  // namespace dunlin
