// An unsettled history, sorted by session: which packets certainly took effect before which others.
// Positions are indexes of events.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "tests/history/history.hpp"

namespace dunlin::history::unsettled {

inline constexpr size_t none = ~size_t{0};

struct session;
struct connection {
  const event* connect = nullptr;
  std::string client{};
  session* of = nullptr;
  size_t disconnect = none;  // its DISCONNECT
  bool lasts = true;         // it is open at the end
};
// A PUBLISH, SUBSCRIBE or UNSUBSCRIBE. A will is sent when its connection is closed.
struct request {
  const event* what = nullptr;
  const connection* on = nullptr;
  size_t sent = none, answered = none;

  bool is_will() const { return what->what == action::connect; }
  bool unsubscribes() const { return what->what == action::unsubscribe; }
  // By the order of one connection, or because the other was sent after this one's response.
  bool precedes(const request& other) const {
    return answered < other.sent ||
           (on == other.on && sent < other.sent && !is_will() && !other.is_will());
  }
};
struct delivery {
  const event* what = nullptr;
  const connection* on = nullptr;
  const request* message = nullptr;
  size_t at = none, completed = none;

  bool is_live() const { return !what->retain && what->group.empty(); }
  // The client has ended the exchange, and then sent DISCONNECT.
  bool is_closed() const { return completed != none && on->disconnect != none; }
};
struct session {
  std::string name{};  // of its first connection
  std::vector<const connection*> connections{};
  std::map<std::string, std::deque<request>> changes{};  // by filter
  std::deque<delivery> deliveries{};

  bool lasts() const { return connections.back()->lasts; }
};

struct timeline {
  // Returns what is wrong with the history, or nothing.
  std::string read(const events& all);

  std::map<std::string, connection> connections;
  std::deque<session> sessions;
  std::map<std::string, request> messages;
};

}  // namespace dunlin::history::unsettled
