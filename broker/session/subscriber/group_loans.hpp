// The session's part in the queue of a group (routing/queues/group_queue.hpp). The queue has to
// hear of the end of each message that it has lent (core::is_loan).
#pragma once

#include <memory>
#include <vector>

#include "broker/core/outgoing.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class client_host;
class session_base;

// Tells the queues which of their messages have ended, and removes the loans from the tally.
void report_finished(session_base& s, core::tally& t);
// Removes the loans, and gives them back.
void return_loans(session_base& s, std::vector<core::delivery>& messages);
// Responds to a queue's request: says what the session holds, and returns loans if it is offline.
void answer_queue(client_host& s, const return_unsent& request);
// Gives the result of take_backlog(), which may be null, to the queue of its group.
void hand_over(session_base& s, std::shared_ptr<backlog_part> part);

}  // namespace dunlin
