// Mistakes of clients in the last ten minutes, for `dunlin status`. Any thread.
//
//   note_trouble({"access", "messages of role lamp were denied", "add a rule"});
#pragma once

#include <memory>
#include <string>
#include <vector>

namespace dunlin {

struct recent_trouble {
  std::string subject, what, hint;  // may contain any bytes of a client
  auto operator<=>(const recent_trouble&) const = default;
};

// Keeps at most 20 for each subject.
void note_trouble(recent_trouble t);
std::vector<recent_trouble> recent_troubles();

// For a state: it is reported as long as the result lives.
std::shared_ptr<const void> hold_trouble(recent_trouble t);
std::vector<recent_trouble> held_troubles();  // the first 20

}  // namespace dunlin
