// The order in which publishers add their messages to the writer's calls. Pure.
//
// Publishers that have come since the last call go before those that it has served. After a call
// with a broadcast, the other publishers get one of their own. After a full call with messages that
// fan out, so do those with few receivers. A call that has all its rows still takes the messages of
// other publishers for the same receivers.
//
//   order.add(source);
//   order.fill([&] { return call_room{...}; }, shares_row, [&](source& s, bool has_rows) { ... });
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace dunlin::inbox {

struct call_room {
  bool has_rows = true, has_bytes = true;
};

struct turn_result {
  enum class next : uint8_t {
    turn,
    pages,  // its lists of receivers are incomplete
    none,   // it has finished, or waits for room and then needs add()
  };
  bool has_added = false;
  bool is_broadcasting = false;
  next needs = next::turn;
};

// A `Source` has `is_broadcasting`, and `fans_out` for a next message with many receivers.
template <class Source>
class turn_order {
 public:
  void add(Source& s) { ready_.push_back(&s); }
  // More pages of receivers have come.
  void note_pages() {
    for (Source* s : std::exchange(paging_, {})) ready_.push_back(s);
  }
  bool has_turns() const { return !ready_.empty() || !served_.empty(); }
  template <class Predicate>
  bool has_turn_for(const Predicate& is_meant) const {
    return std::ranges::any_of(served_, is_meant) || std::ranges::any_of(ready_, is_meant);
  }

  // Gives out the turns of one call. `shares_row(source)`: the call has a row for its next
  // receiver.
  template <class Room, class SharesRow, class TakeTurn>
  void fill(const Room& room, const SharesRow& shares_row, const TakeTurn& take_turn) {
    for (Source* s : std::exchange(served_, {})) ready_.push_back(s);
    left_out out = std::exchange(next_leaves_out_, left_out::nobody);
    const auto is_left_out = [&out](const Source* s) {
      return out == left_out::broadcasts ? s->is_broadcasting
                                         : out == left_out::fan_outs && s->fans_out;
    };
    if (std::ranges::all_of(ready_, is_left_out)) out = left_out::nobody;
    bool has_broadcast = false, has_fan_out = false;
    for (Source* s : std::exchange(ready_, {})) {
      const call_room left = room();
      if (!left.has_bytes || is_left_out(s) ||
          !(left.has_rows || s->is_broadcasting || shares_row(*s))) {
        ready_.push_back(s);
        continue;
      }
      const bool fans_out = s->fans_out;
      const turn_result r = take_turn(*s, left.has_rows);  // `s` may end here
      has_broadcast = has_broadcast || (r.is_broadcasting && r.has_added);
      has_fan_out = has_fan_out || (fans_out && r.has_added);
      if (r.needs == turn_result::next::none) continue;
      if (r.has_added)  // one that could only share rows keeps its place
        (left.has_rows || r.is_broadcasting ? served_ : ready_).push_back(s);
      else
        (r.needs == turn_result::next::pages ? paging_ : ready_).push_back(s);
    }
    const call_room left = room();
    if (out == left_out::nobody && has_broadcast)
      next_leaves_out_ = left_out::broadcasts;
    else if (out != left_out::fan_outs && has_fan_out && !(left.has_rows && left.has_bytes))
      next_leaves_out_ = left_out::fan_outs;
  }

 private:
  enum class left_out : uint8_t { nobody, broadcasts, fan_outs };  // of a call

  std::vector<Source*> ready_;   // in the order of their turns
  std::vector<Source*> served_;  // by the last call
  std::vector<Source*> paging_;
  left_out next_leaves_out_ = left_out::nobody;
};

}  // namespace dunlin::inbox
