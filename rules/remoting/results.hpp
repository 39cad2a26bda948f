// What a server's error means for a rule, and a text about it for the operator. Pure.
//
//   queue_result r = judge_response(response, {"broker mq1:10911", "reports", ""});
#pragma once

#include <string>

#include "rules/queue/message_queue.hpp"
#include "rules/remoting/frame.hpp"

namespace dunlin::rules::remoting {

struct call_subject {
  std::string server, topic, group;
};

// The codes of an empty pull and of a missing offset are no errors.
queue_result judge_response(const frame& response, const call_subject& about);

queue_result malformed_response(const std::string& server);
// `reading`: otherwise writing.
queue_result topic_closed(const std::string& topic, bool reading);

// Of the results of a batch's parts, the one that decides about the whole batch.
queue_result worse_result(queue_result a, queue_result b);

}  // namespace dunlin::rules::remoting
