// A backend's request for a command, and its validation. Pure.
#pragma once

#include <absl/status/statusor.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/commands/record.hpp"
#include "proto/config.pb.h"

namespace dunlin::command {

// Empty texts and zeros stand for the defaults.
struct request {
  std::string client_id = {}, id = {}, topic = {}, payload = {}, content_type = {};
  std::vector<std::pair<std::string, std::string>> properties = {};
  uint32_t expiry_s = 0;
  std::string key = {}, requirement = {}, response_topic = {};
  std::optional<uint32_t> attempts_max = {};
  std::optional<std::string> user = {};
  bool keep_until_deadline = false;  // a repetition may differ in this

  // Only inbound rules set these.
  std::optional<std::string> correlation_data = {};
  std::string route = {};  // as in Content
  int64_t born_ms = 0;     // when it entered the queue; its expiry counts from then
  bool can_wait = false;   // for room in the client's queue
  // Why the rule could not read it; empty: it could. If set, an invalid request is still submitted,
  // to learn whether its ID is in use.
  std::optional<std::string> fault = {};
};

enum class requirement : uint8_t { session, connection, nothing };

struct submission {
  Record record = {};  // the fields that follow from the request
  std::string content = {};
  requirement needs = requirement::session;
  uint32_t expiry_s = 0;
  int64_t born_ms = 0;
  bool can_wait = false;
  // Why it cannot become a new command. A repetition may exceed a limit that was lowered since.
  std::string fault = {};
};

// InvalidArgument names the field.
absl::StatusOr<submission> prepare(request r, const proto::Commands& settings,
                                   const proto::Limits& limits);

}  // namespace dunlin::command
