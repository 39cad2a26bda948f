// A dead letter: a message that the message queue or the broker will never take, and the reason.
// The spool keeps it and the HTTP API shows it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace dunlin::rules {

struct dead_letter {
  int64_t time_ms = 0;  // since the epoch
  int code = 0;         // the message queue's; 0 when the rule itself refused the message
  std::string reason;
  std::string record;   // rules/record.hpp; of a damaged record its bytes
  uint64_t number = 0;  // of a listed one; rises along the rule's list
};

struct dead_letter_query {
  uint64_t from = 0;  // a number
  size_t most = 0;
  std::string text = {};           // in the topic or client ID, in any case; empty: any
  bool searches_payloads = false;  // also the reason and the properties
};

struct dead_letter_page {
  std::vector<dead_letter> letters = {};
  std::optional<uint64_t> next = {};  // `from` for the next page; none: this is the last
};

}  // namespace dunlin::rules
