// The wills of clients that were connected when the node's last process ended. They are on the
// disk, and are published unless the clients come back in time.
//
//   stored_wills w(node);
//   w.begin();   // before clients can connect
//   w.forget();  // another node has published them
#pragma once

#include <cstdint>
#include <map>

#include "broker/routing/node_context.hpp"
#include "broker/store/node_store.hpp"

namespace dunlin {

class stored_wills {
 public:
  explicit stored_wills(node_context& n) : node_(n) {}

  void begin();
  // On the first reactor's thread.
  void forget();

 private:
  void publish_due();
  void arm();

  node_context& node_;
  std::multimap<uint64_t, store::kept_will> waiting_;  // by when they are due
  net::member_timer<&stored_wills::publish_due> timer_{*this};
};

}  // namespace dunlin
