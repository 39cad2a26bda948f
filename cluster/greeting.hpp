// The first words on a connection between two nodes, until each knows who the other one is and that
// it belongs to the cluster. proto/cluster.proto and proof.hpp tell the order of the Hellos.
//
//   const auto done = [](net::connection_ptr c, const proto::Hello& theirs, proto::Hello ours) {
//     if (!c) return;  // one side has refused the other, or there was no answer
//   };
//   greet_caller(self, std::move(accepted), hello, done);  // on the listening side
//   greet_called(self, std::move(dialled), hello, done);   // on the dialling side
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "net/connection.hpp"
#include "proto/cluster.pb.h"

namespace dunlin::cluster {

// What a node says of itself to every other one.
struct identity {
  std::string cluster;  // cluster.name
  std::string secret;
  proto::Member node;
  // A second one that this node knows, while the cluster changes its secret.
  std::optional<std::string> accepted_secret = {};
  std::string process = {};  // Hello.process; empty without a database
};

// Runs on the connection's thread. The connection is paused and has no consumer. It is null when
// the greeting has failed, which has been logged. Then `theirs` has the refusal, if one of the two
// sides has refused the other, or the node that was not wanted. A refusal comes with the other
// one's cluster and stage, and lists members only if its sender has proved the secret.
using greeted =
    std::function<void(net::connection_ptr, const proto::Hello& theirs, proto::Hello ours)>;

// Another node has dialled this one. `done` gets the beginning of the answer that is still to be
// sent, which extends `ours`. `self` must outlive the greeting.
void greet_caller(const identity& self, net::connection_ptr c, proto::Hello ours, greeted done);
// This node has dialled another one, and says `ours`. If the other one does not have the name
// `wanted` (empty: any), this node says nothing: it would break the connection that the two have.
void greet_called(const identity& self, net::connection_ptr c, proto::Hello ours, greeted done,
                  const std::string& wanted = {});
// This node has dialled another one only to read its first Hello, which proves nothing.
void read_challenge(const identity& self, net::connection_ptr c, greeted done);

// Whether the sender accepts no node yet. A greeting then fails without a refusal.
inline bool is_early(const proto::Hello& h) {
  return h.stage() == proto::Hello::EMPTY_DATABASE || h.stage() == proto::Hello::AWAITS_RESTORE;
}

}  // namespace dunlin::cluster
