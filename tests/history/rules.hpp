// The rules of the checker.
#pragma once

#include "tests/history/check.hpp"
#include "tests/history/facts.hpp"

namespace dunlin::history {

void check_messages(const facts& f, mode m, report& out);
void check_retained(const facts& f, report& out);
void check_sessions(const facts& f, report& out);
void check_wills(const facts& f, report& out);

// Whether `c` has been promised `m`: it subscribed before `m` was sent, had not unsubscribed at
// `until`, and its session has to last to the end. Shared subscriptions do not count.
bool is_owed(const client& c, const message& m, moment until);
// Whether the broker had to publish the will of this connection.
bool will_is_due(const facts& f, const connection& c);

}  // namespace dunlin::history
