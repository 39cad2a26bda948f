// Subscriptions that a reload has forbidden. The reload may be a mistake, so they are suspended for
// a day.
//
// A placeholder, "$withheld/UNTIL/FILTER", marks each one. It matches no message, and every storage
// keeps it like any subscription. The subscription itself stays, and fills the session's queue.
// While the client is connected, the storage sets those messages aside to let others pass. They
// return to the front of the queue when the connection ends or the subscription resumes.
//
// The placeholder of a shared subscription replaces it, has its options, and stays in the group as
// a member that gets nothing. So the group lasts, and its messages wait in the group's queue.
//
// Version 0.9 has replaced every subscription by its placeholder, so its client must subscribe
// again.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/amount.hpp"
#include "broker/core/delivery.hpp"

namespace dunlin {

class client_host;
class session_base;

struct withheld_filter {
  std::string placeholder, filter;
  int64_t until_ms = 0;  // wall clock

  static std::optional<withheld_filter> parse(std::string_view subscription);
};

// "$share/name/filter" if this is the placeholder of a shared subscription; else empty.
std::string_view withheld_group(std::string_view subscription);
std::vector<withheld_filter> withheld_filters(session_base& s);

// Adds the placeholder. The caller then ends a shared subscription. False: the filter is too long.
bool withhold(session_base& s, std::string_view filter);
// Removes the placeholder. A shared subscription takes its place again.
void restore_withheld(client_host& s, std::string_view placeholder);
// Whether withheld messages could keep those of permitted subscriptions out of the queue.
bool crowds_out_others(session_base& s, core::amount set_aside);

// A part of one connection's login.
class withheld_messages {
 public:
  explicit withheld_messages(client_host& s);

  void read_filters();       // after the session's placeholders have changed
  int64_t until_ms() const;  // of the filter that ends first
  const core::amount& set_aside() const { return set_aside_; }
  // Whether it may have come only through a suspended subscription.
  bool holds(const core::delivery& d) const;
  // The client's permissions have denied it, so it leaves the queue.
  void take(const core::delivery& d);
  // Takes those that would be ahead of the returning ones.
  void take_queued();
  void return_to_queue();
  void end_report(std::string_view placeholder);

 private:
  struct suspension : withheld_filter {
    std::string topics;                  // the filter without its group
    uint32_t share = 0;                  // core::share_of; 0: not shared
    std::shared_ptr<const void> report;  // for `dunlin status`
  };

  client_host& session_;
  std::vector<suspension> filters_;
  std::vector<core::delivery> taken_;  // of a session that is only in memory
  core::amount set_aside_;
  uint64_t admitted_ = 0;  // so many were in the queue already, whatever its limits are now
  bool awaits_review_ = false;
};

// Calls review_suspensions() (changed_rights.hpp) after the present call.
void review_suspensions_soon(session_base& s);
// Ends the connection, so that the client connects and subscribes again. Its will waits for it.
void ask_to_subscribe_again(session_base& s);

}  // namespace dunlin
