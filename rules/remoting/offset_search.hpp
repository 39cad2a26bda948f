// Finds the offset at which a queue's messages reach a given time.
//
// RocketMQ 5 allows its own search only with the ACL action Get. Without that, this is a binary
// search with pulls, which need only Sub.
#pragma once

#include <cstdint>

#include "rules/remoting/client.hpp"
#include "rules/remoting/requests.hpp"

namespace dunlin::rules::remoting {

struct offset_query {
  call_subject about;
  group_requests ask;
  int32_t queue = 0;
  int64_t time_ms = 0;
};

// The response has the field "offset". The broker's own search can find a slightly older message.
// If a pull reports an operator's reset, the response is that report, with the reset's offset.
void search_offset(client& c, offset_query query, client::on_response done);

}  // namespace dunlin::rules::remoting
