// The queued messages of subscriptions that a reload has forbidden. The reload may be a mistake, so
// they are kept for a day.
//
// A placeholder, "$withheld/UNTIL/FILTER", replaces each such subscription. It matches no message,
// and every storage keeps it like any subscription. The messages stay in the session's queue. While
// the client is connected, the storage sets them aside to let other messages pass. They return to
// the queue when the connection ends.
//
// The placeholder of a shared subscription has its options, and stays in the group as a member that
// gets nothing. So the group lasts, and its messages wait in the group's queue.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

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
// The opposite. Empty: the session has no such placeholder.
std::string placeholder_of_group(session_base& s, std::string_view filter);

// False: the queue is empty, or withheld messages could keep others out of it.
bool has_room_to_withhold(session_base& s, size_t lost_subscriptions);
// Adds the placeholder. The caller then ends the subscription.
void withhold(session_base& s, std::string_view filter);
// Removes the placeholder. A shared subscription takes its place again.
void restore_withheld(client_host& s, std::string_view placeholder);
std::vector<withheld_filter> withheld_filters(session_base& s);

// A part of one connection's login.
class withheld_messages {
 public:
  // Before the first delivery. Null: the session withholds nothing.
  static std::unique_ptr<withheld_messages> begin(client_host& s);
  withheld_messages(client_host& s, std::vector<withheld_filter> all)
      : session_(s), filters_(std::move(all)) {}

  int64_t until_ms() const;  // of the filter that ends first
  // The client's permissions have denied it, so it leaves the queue.
  void take(const core::delivery& d);
  // After the connection has ended.
  void return_to_queue();

 private:
  client_host& session_;
  const std::vector<withheld_filter> filters_;
  std::vector<core::delivery> taken_;  // of a session that is only in memory
};

// Ends the connection, so that the client connects and subscribes again. Its will waits for it.
void ask_to_subscribe_again(session_base& s);

}  // namespace dunlin
