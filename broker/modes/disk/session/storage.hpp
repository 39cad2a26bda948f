// Session storage on the node's own disk (node_context::disk).
#pragma once

#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

#include "broker/modes/disk/store/checkpoint.hpp"
#include "broker/routing/node_context.hpp"
#include "broker/session/storage/session_storage.hpp"

namespace dunlin {

class stored_wills;

class disk_storage final : public session_storage {
 public:
  explicit disk_storage(node_context& n) : node_(n) {}
  // The node must have a disk.
  static disk_storage& of(node_context& n) { return static_cast<disk_storage&>(*n.storage); }

  void set_wills(stored_wills* w) { wills_ = w; }  // null: none
  stored_wills* wills() const { return wills_.load(); }
  // The sessions that have left the process before it stops, by queue.
  using checkpoints = std::vector<std::pair<uint64_t, store::checkpoint>>;
  checkpoints take_unloaded();
  // Keeps node_store::listed_backlogs() up to date.
  void note_length(session_base& s);

  bool is_durable() const override { return true; }
  bool has_group_queues() const override { return node_.queues != nullptr; }
  void head_changed(session_base& s) override;
  bool subscription_changed(session_base& s, std::string_view filter,
                            const core::subscription* wanted, bool with_retained) override;
  bool stores_subscriptions(session_base& s) override;
  void awaits_retained(session_base& s, bool awaits) override;
  bool import(session_base& s, core::session_copy& c) override;
  void will_changed(std::string_view client_id, const core::will* will) override;
  bool routes_will(session_base& s, const core::will& w, uint32_t delay_s) override;
  bool delays_will(session_base& s, const core::will& w, uint32_t delay_s) override;
  bool sends_status_event(const rules::client_event& e) override;
  void identifiers_stored(session_base& s, const std::vector<uint16_t>& ids) override;
  void exchanges_forgotten(session_base& s) override;
  void when_stored(session_base& s, subscribed response) override;
  void when_stored(session_base& s, attach_connection&& response) override;
  void erase(client_host& s, core::tally& t) override;
  void unload(client_host& s, core::tally& t) override;
  void client_connects(registry& r, std::string_view client_id, bool clean_start) override;
  void session_evicted(registry& r, std::string_view client_id) override;

  uint64_t queue_bytes_max() const override;
  core::store_space space(session_base& s) const override;
  bool is_over_half_full() const override;
  bool has_open_writes() const override;
  amount backlog(session_base& s) override;
  void arrived(session_base& s, deliver& d, core::outgoing::limits& l) override;
  bool refuses_messages() const override { return node_.disk->count().refuses; }
  void refill(client_host& s) override;
  void keep_only(client_host& s, message_filter f) override;
  bool purge(client_host& s, const message_filter& f) override;
  bool set_aside(client_host& s, const core::delivery& d) override;
  void return_set_aside(client_host& s) override;
  void progress(session_base& s, core::tally& t) override;

 private:
  node_context& node_;
  std::atomic<stored_wills*> wills_{nullptr};
  std::mutex unloaded_mutex_;
  checkpoints unloaded_;
};

}  // namespace dunlin
