// Decides which of a session's suspended subscriptions (withheld.hpp) resume, end or last, and
// carries that out. An object serves one call.
//
//   suspensions(client).review(client);
#pragma once

#include <string_view>
#include <vector>

#include "broker/access/rights.hpp"
#include "broker/core/outgoing.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/session/connect/withheld.hpp"

namespace dunlin {

class client;
class login;

class suspensions {
 public:
  // `l` is null until the client is connected.
  suspensions(client_host& s, const access::role_ptr& role, core::topic_user who, login* l);
  explicit suspensions(const client& c);

  void prepare_return();   // the client of a kept session has no CONNACK yet
  void begin();            // it has its CONNACK, and no message yet
  void review(client& c);  // later; may end the connection

 private:
  void apply_placeholders();

  client_host& session_;
  login* const login_;
  std::vector<withheld_filter> restored_, ended_, lasting_;
  bool lacks_subscription_ = false;  // one of the restored, because version 0.9 has ended it
  bool is_forbidden_ = false;        // one of the ended
};

// The limits for an offline client, before these messages join its queue. Removes those of ended
// subscriptions. With PostgreSQL, append() does it (sql/functions/suspensions.sql).
void limit_suspensions(client_host& s, std::vector<core::delivery>& arriving, core::tally& t);
// The client unsubscribes: removes the filter's placeholder. False: it has none.
bool end_suspension(client& c, std::string_view filter, reply_to reply, uint32_t& due);

bool allows_filter(const settings& s, const access::rights& r, std::string_view filter);
// Without the user's grants and denials in the catalog.
bool role_allows_filter(const settings& s, const access::role& r, core::topic_user who,
                        std::string_view filter);
// The operator has made the subscription (topics.auto_subscribe), so it needs no permission.
bool is_automatic(const session_base& s, std::string_view filter);
// Whether the suspended subscription of an offline client would resume if that returned now. False
// if only a login can tell its role. May read the catalog.
bool is_permitted_again(const settings& s, core::topic_user who, std::string_view filter);

}  // namespace dunlin
