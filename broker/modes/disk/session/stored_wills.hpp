// The wills that were on the disk when the node started. Each is published at its deadline, unless
// its client comes back. On a single node, every other will also passes here when it is due, so
// that its record stays on the disk until its routing has ended.
//
//   stored_wills w(node);
//   w.begin();   // before clients can connect
//   w.forget();  // another node has published them
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "broker/routing/node_context.hpp"
#include "broker/routing/store/node_store.hpp"

namespace dunlin {

class registry;
class session_base;

class stored_wills {
 public:
  explicit stored_wills(node_context& n) : node_(n) {}
  ~stored_wills();
  stored_wills(const stored_wills&) = delete;
  stored_wills& operator=(const stored_wills&) = delete;

  void begin();
  // On the first reactor's thread.
  void forget();

  // On the thread of the client's registry. A CONNECT cancels the will [MQTT-3.1.3-9], unless the
  // connection was lost before the restart, and the will is due or its session ends.
  void client_connects(registry& r, std::string_view client_id, bool clean_start);
  void session_evicted(registry& r, std::string_view client_id);

  // On a single node, on the session's thread: see session_storage.
  void route(session_base& s, const core::will& w, uint32_t delay_s);
  void delay(session_base& s, const core::will& w, uint32_t delay_s);
  bool is_routing() const { return routing_->load() > 0; }

 private:
  using by_client = std::multimap<std::string, store::kept_will, std::less<>>;

  void schedule();
  void publish_due();
  void publish_if_waiting(registry& r, const std::string& client_id, const std::string& key);
  by_client::iterator find(const std::string& client_id, const std::string& key);
  by_client::iterator publish(registry& r, by_client::iterator w);
  store::kept_will separate(session_base& s, const core::will& w, uint32_t delay_s, bool was_lost);
  std::function<void()> remove_when_routed(const store::kept_will& w);
  void settle(registry& r, std::string_view client_id,
              const std::function<bool(const store::kept_will&)>& publishes);
  by_client::iterator remove(by_client::iterator w, store::request& r);

  node_context& node_;
  std::atomic<size_t> count_{0};  // of wills_, so that most CONNECTs take no lock
  std::mutex mutex_;              // for wills_, and for the order of their writes
  by_client wills_;
  const std::shared_ptr<std::atomic<size_t>> routing_ = std::make_shared<std::atomic<size_t>>(0);
  // Of the first reactor: when to look at a client's will, and the key of its record.
  std::multimap<uint64_t, std::pair<std::string, std::string>> due_;
  net::member_timer<&stored_wills::publish_due> timer_{*this};
};

}  // namespace dunlin
