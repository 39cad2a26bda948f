#include "broker/operate/client_events.hpp"

#include <algorithm>
#include <cstdio>
#include <random>
#include <utility>

#include "base/stable_hash.hpp"

namespace dunlin::operate {

// Unique over restarts and nodes: a random number of this process, then the connection's.
std::string channel_id(uint64_t connection) {
  static const uint64_t process = [] {
    std::random_device d;
    return (uint64_t{d()} << 32) | d();
  }();
  char text[33];
  std::snprintf(text, sizeof text, "%016llx%016llx", static_cast<unsigned long long>(process),
                static_cast<unsigned long long>(connection));
  return text;
}

std::string_view to_string(client_event::kind k) {
  switch (k) {
    case client_event::kind::connected:
      return "connected";
    case client_event::kind::disconnected:
      return "disconnected";
    case client_event::kind::refused:
      return "refused";
    case client_event::kind::messages_dropped:
      return "messages_dropped";
    case client_event::kind::session_ended:
      return "session_ended";
    case client_event::kind::denied:
      return "denied";
  }
  return "";
}

void client_events::add(std::string_view client_id, client_event e) {
  if (client_id.empty()) return;
  if (e.detail.view().size() > detail_bytes_max)
    e.detail = core::shared_text(e.detail.view().substr(0, detail_bytes_max));
  entry next{stable_hash(client_id), std::move(e)};
  entry oldest;  // freed after the lock
  const std::lock_guard lock(mutex_);
  if (sink_) sink_(client_id, next.event);
  if (all_.size() == most_) {
    oldest = std::move(all_.front());
    all_.pop_front();
  }
  all_.push_back(std::move(next));
}

std::vector<client_event> client_events::of(std::string_view client_id, size_t most) const {
  const uint64_t client = stable_hash(client_id);
  std::vector<client_event> found;
  const std::lock_guard lock(mutex_);
  for (auto e = all_.rbegin(); e != all_.rend() && found.size() < most; ++e)
    if (e->client == client) found.push_back(e->event);
  std::reverse(found.begin(), found.end());
  return found;
}

}  // namespace dunlin::operate
