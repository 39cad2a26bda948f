// The retained messages that the new subscriptions of a stored session still have to get. Pure.
//
// The session reads them from the shards one page at a time, in the order of their topics, so one
// topic for each filter says where any node goes on. Copies with QoS 1 or 2 need a position, and
// are appended to the inbox, where a newer message may be ahead of them. So a copy is skipped if
// the client has got a retained message on its topic since the subscription became effective.
//
//   replay.add(filter, subscription, inbox_end);
//   if (replay.wants_page(position)) ask_shards(replay.begin_page(shards));
//   if (auto copies = replay.add_part(part)) ...;  // when those in the inbox have committed:
//   replay.page_stored(inbox_end);
#pragma once

#include <absl/container/flat_hash_map.h>

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.hpp"
#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin::inbox {

class retained_replay {
 public:
  // When a message was received, or a subscription became effective: by the inbox for QoS 1 and 2,
  // and by the number of subscriptions for QoS 0. What does not apply is the highest value.
  struct moment {
    uint64_t position = ~uint64_t{0}, serial = ~uint64_t{0};
  };
  struct page {
    std::vector<core::delivery> copies = {};
    moment since = {};
  };

  // -- subscriptions --
  // Begins with the first topic, also if the filter has a replay already.
  void add(const std::string& filter, const core::subscription& s, uint64_t inbox_end);
  void remove(const std::string& filter);
  void keep_only(const std::function<bool(const std::string& filter)>& is_wanted);

  // -- pages --
  // `position` is that of the next message for the client. At most two pages are unsent, because
  // copies are exempt from the queue limits.
  bool wants_page(uint64_t position);
  // The shards must have the messages before this inbox position when the next page is read.
  uint64_t next_page_since() const { return jobs_.front().since.position; }
  // Each of so many shards gets these queries.
  std::vector<retained_query> begin_page(size_t shards);
  // Returns the page when this was the last part. If it has copies with QoS 1 or 2, page_stored()
  // has to follow.
  std::optional<page> add_part(retained_part_page part);
  void page_stored(uint64_t inbox_end) { stored_.back().end = inbox_end; }
  bool has_unread() const { return !jobs_.empty(); }
  bool is_complete(uint64_t position);

  // -- outdated copies --
  moment arrival_of_qos0() const { return {.serial = serial_}; }
  void note_sent(const mqtt::message& live, const moment& at);
  // Of the copy at this position.
  moment since(uint64_t position) const;
  bool is_outdated(const mqtt::message& copy, const moment& since) const;

  // -- for the session's next owner --
  void pack(std::string& out) const;
  // False: the bytes are damaged.
  bool unpack(byte_reader& in, uint64_t inbox_end);

 private:
  static constexpr size_t queries_max = 256;
  // So many of the last retained topics that the client got are remembered, up to twice as many.
  static constexpr size_t sent_topics_max = 4096;
  struct job {
    std::string filter = {};
    std::string from = {};  // topic
    uint8_t qos = 0;
    uint32_t id = 0;
    moment since = {};
    bool is_asked = false;
  };
  struct stored_page {
    uint64_t end = ~uint64_t{0};  // its copies are before this position
    moment since = {};
  };

  void add(job j);
  job* asked_job(size_t query);
  page merge_parts();
  void forget_sent_pages(uint64_t position);

  std::list<job> jobs_;
  absl::flat_hash_map<std::string, std::list<job>::iterator> by_filter_;
  std::vector<std::string> asked_;  // the filters of the page that is being read
  std::vector<retained_part_page> parts_;
  size_t parts_due_ = 0;
  std::vector<stored_page> stored_;
  uint64_t serial_ = 0;
  // By the hash of the topic; the first has the newer entries.
  std::array<absl::flat_hash_map<uint64_t, moment>, 2> sent_;
};

}  // namespace dunlin::inbox
