// How a session follows its client to another node. This page has the whole way; the code beside it
// is pure, and works on any node: registry_side.hpp decides which node has the session, and
// session_side.hpp carries what the session has.
//
// The client has connected to node B, and its session is at node A. The steps are those of
// proto::Transfer.
//
//   at B: registry   session      step            at A: registry   session
//   asking                        TAKE ->         checking
//                                                 offering         closes the former connection
//                                 <- OFFER                         sends its subscriptions, and
//   fencing                                                        still queues messages
//   arriving         joining      RELEASE ->      leaving
//                    receiving    <- STATE, END   -                leaving, then sending
//   -                here                                          gone
//
//   registry   waits for                             if that does not come
//   asking     the OFFER, with the client's CONNECT  after 1 s (10 s if A has answered at all) it
//                                                    asks another node that has the session, or the
//                                                    client gets a new one
//   ending     GONE: the client begins anew, and     after 1 s the client goes on
//              everybody has its former will
//   fencing    a fence from every node               nobody waits for a silent node; after 5 s it
//                                                    goes on, and messages may come twice
//   arriving   the END of the messages               after 10 s the client goes on with what has
//                                                    come; the rest follows, as after a split
//              RELEASE leaves when every node knows  nobody waits for a silent node, or for more
//              the subscriptions                     than 4 s
//   checking   a fence from B, if the client has a   after 10 s, or if B is silent, the session
//              will                                  stays; after a CLAIM it gives way
//   offering   the RELEASE                           after 10 s, or if B is silent or says GONE,
//                                                    the session stays
//   leaving    a fence from every node               nobody waits for a silent node, but as a
//                                                    split begins or ends (below)
//
// A fence is an answer that comes after all messages that its node had sent before. B asks for it
// before its session subscribes, or the client could get a message again that it has from A. A asks
// for it because other nodes may have sent something before they knew of B. B drops the messages
// that come from both. So none is lost, and none with QoS 1 or 2 comes twice.
//
// The nodes notice the beginning and the end of a split one by one. Meanwhile one of them may send
// to A what is for B. So if the nodes store sessions, and A does not shut down, "leaving" asks for
// its fences only when A has joined the cluster, and
//
//   1 s after   A has lost a node, while one is silent that has not said goodbye
//               B has said that it misses such a node, if A misses none
//   3 s after   A or B has heard a node again, while A misses one
//               A has heard the first of several nodes again
//
// A TAKE publishes the will of the former connection. If A has stood still, B may have given up and
// let the client in long ago, and the will would say that a connected client is gone. Then B's
// CLAIM comes before the fence that A is checking for. If B has stood still, the will waits in A's
// backlog for B, and so do the steps that let the client in.
//
// A session returns the TAKE to its registry when it has read a long queue from the disk. One
// without expiry ends with its connection, so it returns it as one with a clean start. If no answer
// comes and the client has given up its CONNECT, B takes the TAKE back with GONE.
//
// The same steps follow when A shuts down (PUSH: B asks for the session, though its client is not
// there), and when the client has two sessions after a network split. Then both nodes CLAIM the
// client, and the session with the earlier CONNECT gives way. It sends its subscriptions, and waits
// 0.5 s in "leaving" so that all nodes know of them there. Then the other one merges its messages.
//
// A crash of either node loses nothing of a stored session. B sends RELEASE when its disk has the
// subscriptions. A deletes the session when B's disk has the messages, or its own backlog for B
// (broker/peers/disk_backlog.hpp). If it crashes before, the client has two sessions.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "proto/cluster.pb.h"

namespace dunlin::moving {

using node = uint32_t;  // the number of another node, as in peer_options

struct step {
  std::shared_ptr<const proto::Transfer> what;
  std::string messages = {};  // with STATE (broker/core/session_copy.hpp)
  // A TAKE that the session here could not carry out as it was. The move may be over by now.
  bool is_returned = false;
};

inline step make_step(std::string_view client_id, proto::Transfer::Step s, proto::Transfer t = {},
                      std::string messages = {}) {
  t.set_step(s);
  t.set_client_id(std::string(client_id));
  return {std::make_shared<const proto::Transfer>(std::move(t)), std::move(messages)};
}

}  // namespace dunlin::moving
