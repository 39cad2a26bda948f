// What a session has, and what its parts get of it: the state, the connection, the trace, and the
// way to other actors.
//
// The base of the session. Its parts (deliveries, subscriptions, the storage, the tracer)
// take a session_base&, so they cannot end the session or its connection, or move it.
//
//   void store_head(session_base& s);
//   store_head(*this);  // in a session
#pragma once

#include <memory>
#include <string_view>

#include "broker/core/connect_history.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/session/hook.hpp"
#include "broker/session/observe/tracer.hpp"
#include "broker/session/ownership/session_ownership.hpp"
#include "broker/session/storage/session_storage.hpp"
#include "broker/session/subscriber/past_subscriptions.hpp"
#include "runtime/pinned.hpp"

namespace dunlin {

class session_base : public pinned<session_actor::base> {
 public:
  session_base(caf::actor_config& c, node_context& n, std::string_view client_id)
      : pinned(c), node_(n) {
    status_.client_id = core::shared_text(client_id);
  }

  node_context& node() const { return node_; }
  session_ownership& ownership() const { return *node_.ownership; }
  session_storage& storage() const { return *node_.storage; }
  session_hook* hook() const { return hook_.get(); }  // null: it has none
  std::string_view client_id() const { return status_.client_id.view(); }
  receiver_status& status() { return status_; }
  core::session_state& state() { return state_; }
  net::connection* connection() const { return connection_.get(); }  // null: the client is offline
  core::topic_user user() const { return {client_id(), state_.user_name()}; }
  // For the messages that the client publishes.
  core::publisher publisher() const {
    return {.what = core::publisher::kind::client,
            .traced = trace_ != nullptr,
            .client_id = status_.client_id};
  }
  past_subscriptions& past() { return past_; }
  connect_history& connects() { return connects_; }

  tracer* trace() const { return trace_.get(); }
  // The end of every call that may have written to the client, for the trace.
  void end_call() {
    if (!trace_) [[likely]]
      return;
    trace_->end_call();
    if (trace_->over()) trace_.reset();
  }

 protected:
  node_context& node_;
  receiver_status status_;
  core::session_state state_;
  net::connection_ptr connection_;
  std::unique_ptr<tracer> trace_;
  std::unique_ptr<session_hook> hook_;
  // Packed, because a session just fits into a block of the allocator.
  [[no_unique_address]] past_subscriptions past_;
  [[no_unique_address]] connect_history connects_;
};

}  // namespace dunlin
