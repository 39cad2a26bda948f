#include "broker/modes/disk/session/storage.hpp"

#include <algorithm>
#include <utility>

#include "broker/modes/disk/session/copy.hpp"
#include "broker/modes/disk/session/orderly_stop.hpp"
#include "broker/modes/disk/session/stored_connections.hpp"
#include "broker/modes/disk/session/stored_exchanges.hpp"
#include "broker/modes/disk/session/stored_wills.hpp"
#include "broker/operate/receiver_backlog.hpp"
#include "broker/routing/store/kept_records.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/subscriber/disk_queue.hpp"

namespace dunlin {
namespace {

disk_queue backlog_of(client_host& s) { return {s, s.deliveries()}; }

}  // namespace

void disk_storage::head_changed(session_base& s) { store_head(s); }

bool disk_storage::subscription_changed(session_base& s, std::string_view filter,
                                        const core::subscription* wanted, bool) {
  store_subscription(s, filter, wanted);
  return false;
}

bool disk_storage::stores_subscriptions(session_base& s) { return s.status().is_stored(); }

void disk_storage::awaits_retained(session_base& s, bool awaits) {
  store_awaits_retained(s, awaits);
}

bool disk_storage::import(session_base& s, core::session_copy& c) { return store_copy(s, c); }

void disk_storage::will_changed(std::string_view client_id, const core::will* will) {
  node_.disk->write({.changes = {will ? store::put_will(client_id, *will, node_.disk->clock_ms())
                                      : store::remove_will(client_id)}});
}

// In a cluster, the will's replica decides.
bool disk_storage::routes_will(session_base& s, const core::will& w, uint32_t delay_s) {
  if (node_.clustered || !wills()) return false;
  wills()->route(s, w, delay_s);
  return true;
}

bool disk_storage::delays_will(session_base& s, const core::will& w, uint32_t delay_s) {
  if (node_.clustered || !wills()) return false;
  wills()->delay(s, w, delay_s);
  return true;
}

// In a cluster, the client may be connected to another node when this one restarts.
bool disk_storage::sends_status_event(const rules::client_event& e) {
  if (node_.clustered) return false;
  store_status_event(node_, e);
  return true;
}

void disk_storage::identifiers_stored(session_base& s, const std::vector<uint16_t>& ids) {
  if (s.status().is_stored()) stored_exchanges::of(s).add_identifiers(ids);
}

void disk_storage::exchanges_forgotten(session_base& s) {
  if (!node_.disk->keeps_exchanges()) return;
  stored_exchanges::remove(s);
  node_.disk->write(
      {.steps = {{.what = store::exchange_step::kind::forgotten, .queue = s.status().queue}}});
}

void disk_storage::when_stored(session_base& s, subscribed response) {
  dunlin::when_stored(s, response);
}

void disk_storage::when_stored(session_base& s, attach_connection&& response) {
  dunlin::when_stored(s, std::move(response));
}

void disk_storage::erase(client_host& s, core::tally& t) {
  backlog_of(s).clear(t);
  node_.disk->listed_backlogs(s.home().index()).erase(s.status().queue);
  end_storing(s);
  stored_exchanges::remove(s);
}

void disk_storage::unload(client_host& s, core::tally& t) {
  if (!s.hook() || !s.hook()->is_transferring()) {
    const std::lock_guard lock(unloaded_mutex_);
    unloaded_.emplace_back(s.status().queue.load(), take_checkpoint(s, false));
  }
  backlog_of(s).clear(t, true);
}

disk_storage::checkpoints disk_storage::take_unloaded() {
  const std::lock_guard lock(unloaded_mutex_);
  return std::exchange(unloaded_, {});
}

void disk_storage::client_connects(registry& r, std::string_view client_id, bool clean_start) {
  if (stored_wills* w = wills_.load()) w->client_connects(r, client_id, clean_start);
}

void disk_storage::session_evicted(registry& r, std::string_view client_id) {
  if (stored_wills* w = wills_.load()) w->session_evicted(r, client_id);
}

uint64_t disk_storage::queue_bytes_max() const { return node_.disk->queue_bytes_max(); }

core::store_space disk_storage::space(session_base&) const { return node_.disk_space(); }

session_storage::amount disk_storage::backlog(session_base& s) { return length_on_disk(s); }

void disk_storage::arrived(session_base& s, deliver& d, core::outgoing::limits& l) {
  if (!d.page) store_messages(s, d.items);
  l.bytes_max = std::min(l.bytes_max, node_.disk->queue_bytes_max());
}

// A queue may take a quarter of the store's free space.
bool disk_storage::is_over_half_full() const {
  return node_.disk->count().refuses || node_.disk->count().waiting_bytes / 4 > queue_bytes_max();
}

bool disk_storage::has_open_writes() const { return node_.disk->count().requests > 0; }

void disk_storage::refill(client_host& s) { backlog_of(s).refill(); }

void disk_storage::keep_only(client_host& s, message_filter f) { backlog_of(s).keep_only(f); }

bool disk_storage::purge(client_host& s, const message_filter& f) {
  backlog_of(s).purge(f);
  return false;
}

bool disk_storage::set_aside(client_host& s, const core::delivery& d) {
  set_aside_on_disk(s, d);
  return true;
}

void disk_storage::return_set_aside(client_host& s) {
  backlog_of(s).return_set_aside();
  note_length(s);
}

void disk_storage::note_length(session_base& s) {
  store::node_store::listed& listed = node_.disk->listed_backlogs(s.home().index());
  const core::outgoing& front = s.state().to_client;
  if (front.queued_messages() == 0 && listed.empty() &&
      node_.disk->long_queues(s.home().index()).empty()) [[likely]]
    return;
  const amount length = backlog(s) += {front.queued_messages(), front.queued_bytes()};
  if (!length.exceeds(operate::receiver_backlog::length_min)) {
    listed.erase(s.status().queue);
    return;
  }
  auto& own = listed[s.status().queue];
  if (own.bytes == 0) own.client_id = s.status().client_id;
  own.bytes = length.bytes;
}

void disk_storage::progress(session_base& s, core::tally& t) {
  if (t.refused > 0) [[unlikely]]
    store_set_aside(s, t);
  store_progress(s, t);
  note_length(s);
  if ((s.hook() || t.sent[2] > 0) && node_.disk->keeps_exchanges()) [[unlikely]]
    stored_exchanges::of(s).progress(t);
}

}  // namespace dunlin
