// The rules of the checker.
#pragma once

#include "tests/history/check.hpp"
#include "tests/history/facts.hpp"

namespace dunlin::history {

// A finding, with the parts of the history that it is about.
struct breach {
  violation kind = violation::invalid_history;
  std::string text{};
  const message* what = nullptr;
  const client* receiver = nullptr;  // null for a shared subscription
  const connection* on = nullptr;
  moment at = never;
  const message* newer = nullptr;  // that has overtaken `what`, or should have replaced it
};
struct verdict {
  std::vector<breach> breaches{};
  std::map<std::string, size_t> counts{};
};

void check_messages(const facts& f, mode m, verdict& out);
void check_retained(const facts& f, verdict& out);
void check_last_presence(const facts& f, verdict& out);
void check_sessions(const facts& f, verdict& out);
void check_wills(const facts& f, verdict& out);

// Whether `s` matches `m`, was granted before `m` was sent, and was not revoked before `until`.
bool covers(const subscription& s, const message& m, moment until);
// Whether `c` has been promised `m`: it subscribed before `m` was sent, had not unsubscribed at
// `until`, and its session has to last to the end. Shared subscriptions do not count.
bool is_owed(const client& c, const message& m, moment until);
// Whether the broker had to publish the will of this connection.
bool will_is_due(const facts& f, const connection& c);

}  // namespace dunlin::history
