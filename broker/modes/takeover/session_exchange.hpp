// The protocol's part in each peer: it sends and receives takeover steps, will replicas, and the
// delayed messages of a node that shuts down.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/modes/takeover/peer_outage.hpp"
#include "broker/modes/takeover/peer_protocol.hpp"
#include "broker/modes/takeover/replica_table.hpp"
#include "broker/modes/takeover/will_frames.hpp"
#include "broker/peers/confirmations.hpp"
#include "broker/peers/hook.hpp"
#include "broker/peers/link.hpp"
#include "broker/peers/local_parts.hpp"

namespace dunlin {

// From any thread.
void send_will_frame(const peer_actor& to, will_frame f);

class session_exchange final : public peer_hook {
 public:
  explicit session_exchange(const peer_host& h)
      : peer_hook(h.parts),
        protocol_(peer_protocol::of(h.parts.node)),
        link_(h.link),
        outage_(h.parts, h.options, h.link, h.answered),
        confirmations_(h.confirm) {}

  disk_backlog* backlog() const override { return outage_.backlog(); }
  void messages_arrived() override {
    if (outage_.is_just_back()) protocol_.late_ms = now_ms();
  }
  void backlog_message_refused() override { outage_.lost(1, "it cannot store its backlog"); }
  bool has_missed_moves() const override { return outage_.has_missed_moves(); }
  bool catches_up() const override { return outage_.catches_up(); }

  bool take(node_link::half& h, const proto::Frame& f, std::string_view body) override;
  void barrier_requested() override { outage_.barrier_requested(); }
  void has_sessions(bool any) override { outage_.has_sessions(any); }

  void joining(bool again) override { outage_.met(again); }
  void joined(bool again) override;
  void silence_changed() override;
  void on(const peer_standing& s) override {
    update_leaving(s);
    outage_.stand(s);
  }
  void evict() override {
    outage_.forgotten();
    set_unresponsive(false);
  }
  void evicted() override;

  void on(transfer& t) override;
  void on(const hand_over_wills& h) override;
  void on(const keep_delayed& d) override;
  void send(const will_frame& w);

 private:
  void receive(node_link::half& h, const proto::Transfer& t, std::string_view messages,
               uint64_t serial);
  bool receive(const proto::Delayed& d, std::string_view message);
  void receive(const store_replica& w) { wills_.keep(w.client_id, w.will); }
  void receive(const drop_replica& w) { wills_.forget(w.client_id); }
  void receive(const adopt_will& w);
  void receive(const will_published& w);
  void receive(const client_connected& c);
  void update_leaving(const peer_standing& s);
  uint64_t now_ms() const { return parts_.self.home().now_ms(); }
  // A new process may connect to this node before the gossip tells of it.
  bool is_leaving() const { return leaving_ != 0 && leaving_ >= link_.their_process(); }
  void report_leaving();
  void set_unresponsive(bool missed);  // in peer_protocol::nodes_unresponsive
  void return_wills(bool again);
  void publish_orphans();
  void orphans_changed();

  peer_protocol& protocol_;
  node_link& link_;
  peer_outage outage_;
  confirmations& confirmations_;
  replica_table wills_;          // of the other node's clients
  uint64_t leaving_ = 0;         // its process that shuts down or has ended; 0: none
  int64_t silent_since_ms_ = 0;  // wall-clock time; 0: it is not unresponsive
  uint64_t counted_orphans_ = 0;
  bool is_unresponsive_ = false;
  net::member_timer<&session_exchange::publish_orphans> orphans_timer_{*this};
};

}  // namespace dunlin
