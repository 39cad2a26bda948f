// Makes an orderly restart invisible to the clients of stored sessions: the node writes a
// checkpoint (broker/modes/disk/store/checkpoint.hpp) when it stops, and resumes from it when it
// starts.
//
//   pending_publishers pending(node);  // when the clients are disconnected
//   while (!pending.none()) sleep();
//   ...                                // the reactors stop
//   write_checkpoint(node);
#pragma once

#include <memory>

#include "broker/modes/disk/store/checkpoint.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

class client_host;

// Finds the stored sessions whose last PUBLISH packets still wait for a receiver or the disk. Until
// then the packet identifier of a QoS 2 message is neither taken nor free. It also waits for wills
// that are being routed, which the next start would publish again.
class pending_publishers {
 public:
  explicit pending_publishers(node_context& n);
  // Does not block: call it until it returns true.
  bool none();

 private:
  struct round;
  node_context& node_;
  std::shared_ptr<round> round_;
};

// `has_all_retained`: the shards have no more retained messages for the session.
store::checkpoint take_checkpoint(client_host& s, bool has_all_retained);
// No reactor may run. Blocks while the store works off its requests.
void write_checkpoint(node_context& n);

// Removes the messages that the session's checkpoint lists from its other lists.
void claim_checkpointed(store::stored_session& s);
// Gives the session the messages of its checkpoint, in front of its backlog.
void resume_messages(client_host& s, store::checkpoint& c);

}  // namespace dunlin
