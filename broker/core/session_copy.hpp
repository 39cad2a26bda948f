// A session as plain values, without its client: what another node or a store needs to go on with
// it.
//
//   session_reader r(state, epoch, false);
//   r.subscriptions(64'000);                                 // until has_subscriptions() is false
//   std::string page = r.messages(64'000, now_ms, copies);  // until has_messages() is false
//   for (copied c; !page.empty() && take_copied(page, now_ms, c);)
//     copy.messages.push_back(c);
//   restore(other_state, copy, now_ms);
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/session_state.hpp"

namespace dunlin::core {

struct copied {
  delivery d;
  outgoing::stage at = outgoing::stage::published;
  bool in_flight = false;
};

using copied_subscriptions = std::vector<std::pair<filter_ptr, subscription>>;

struct session_copy {
  copied_subscriptions subscriptions = {};
  std::vector<copied> messages = {};  // those in flight come first
  uint32_t epoch = 0;                 // of the client's last CONNECT (session/ownership/epoch.hpp)
  uint32_t expiry_s = 0;
  uint64_t offline_ms = 0;          // how long the client has been away
  uint64_t first_sequence = 0;      // of the messages in flight
  std::vector<uint16_t> qos2 = {};  // identifiers that wait for their PUBREL
  bool out_of_step = false;         // the client does not know what is under way
  std::string user_name = {};       // of the client's last connection
};

// Gives `s` what the copy has, and empties the lists of the copy. Returns how many of the
// subscriptions are new.
size_t restore(session_state& s, session_copy& c, uint64_t now_ms);

// Reads a session a page at a time; its messages only while its client is not connected.
class session_reader {
 public:
  session_reader(const session_state& s, uint32_t epoch, bool out_of_step);

  bool has_subscriptions() const { return !unread_.empty(); }
  copied_subscriptions subscriptions(size_t bytes_max);
  bool has_messages() const;
  // At least one of them, as append_copied() writes them. Adds to `unfinished` how many the client
  // has not got yet.
  std::string messages(size_t bytes_max, uint64_t now_ms, uint64_t& unfinished);
  // All but the lists of subscriptions and messages.
  session_copy head(uint64_t now_ms) const;
  uint32_t epoch() const { return epoch_; }
  uint32_t expiry_s() const { return state_->expiry_s(); }
  std::string_view user_name() const { return state_->user_name(); }

 private:
  const session_state* state_;
  uint32_t epoch_;
  bool out_of_step_;
  std::vector<filter_ptr> unread_;
  size_t messages_read_ = 0;
};

void append_copied(const copied& c, uint64_t now_ms, std::string& out);
// Takes the first one from `bytes`. False when they are damaged.
bool take_copied(std::string_view& bytes, uint64_t now_ms, copied& into);

}  // namespace dunlin::core
