#include "broker/peers/link.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/log.hpp"
#include "base/version.hpp"
#include "cluster/frame.hpp"

namespace dunlin {
namespace {

constexpr uint64_t redial_ms = 100;
constexpr uint64_t redial_silent_ms = 1000;
constexpr uint64_t redial_refused_ms = 30'000;
// How long publishers wait for a node that is alive, but to which this one cannot connect.
constexpr uint64_t connect_max_ms = 2000;
// A silent node gets what it missed if it comes back within this time, and if that is not more than
// so many bytes.
constexpr uint64_t backlog_ms = 60'000;
constexpr size_t backlog_bytes_max = 256 << 20;
constexpr uint64_t heard_every_ms = 100;
constexpr size_t look_bytes_min = 256 << 10;

}  // namespace

node_link::node_link(net::reactor& home, user& u, const peer_options& o)
    : home_(home), user_(u), options_(o), other_(o.other), since_(o.self->node.incarnation()) {}

// -- one of the two connections -----------------------------------------------

size_t node_link::half::consume(std::string_view bytes) {
  size_t used = 0;
  while (connection) {
    const auto f = cluster::first_frame(bytes.substr(used), cluster::frame_bytes_max);
    if (f.size == 0 && !f.damaged) {
      // Not before the frame is whole, or twice as much of it has come: that is how this node hears
      // that the other one lives.
      connection->await_packet(
          std::min(f.awaited, 2 * std::max(bytes.size() - used, look_bytes_min)));
      break;
    }
    used += f.size;
    if (!f.damaged && link.user_.take(*this, f.header, f.body)) continue;
    log::error("node_frame_damaged", {{"node", link.name()}});
    close();
    if (this == &link.ours) link.dial_after(redial_refused_ms);
  }
  bytes_received += used;
  link.heard();
  return used;
}

void node_link::half::on_closed() { link.ended(*this); }

void node_link::half::say(proto::Frame& f) {
  if (!connection) return;
  f.set_taken(frames.taken());
  cluster::append_frame(f, {}, connection->out());
  connection->changed();
}

void node_link::half::send(proto::Frame& f, std::string body) {
  if (!link.is_known()) return;  // a part has sent it before it heard that the node is gone
  frames.send(f, std::move(body), connection ? &connection->out() : nullptr);
  if (connection) connection->changed();
  if (frames.kept_bytes() > backlog_bytes_max && link.silent_) link.give_up();
}

void node_link::half::close() {
  if (!connection) return;
  connection->close();
  link.ended(*this);
}

void node_link::ended(half& h) {
  h.bytes_sent += h.connection->bytes_out();
  h.connection = nullptr;
  round_trip_.forget_ping();
  if (&h == &theirs) return;
  if (alive_) home_.timers().set(patience_timer_, home_.now_ms() + connect_max_ms);
  dial_after(0);
  user_.our_connection_ended();
}

void node_link::heard() {
  if (home_.now_ms() >= heard_ms_ + heard_every_ms) {
    heard_ms_ = home_.now_ms();
    options_.events->heard(name());
  }
  user_.all_taken();
}

// -- dialling and greeting ----------------------------------------------------

void node_link::dial() {
  if (expelled_ && !theirs.connection) return;
  if (ours.connection || other_.address().empty() || std::exchange(dialling_, true)) return;
  // The peer lives until the call has ended.
  options_.dial(
      home_, other_.address(), [this, p = user_.self()](net::connection_ptr c, int error) {
        if (!c) {
          dialling_ = false;
          // While it speaks with this node, it has only told a wrong address.
          const bool gone = error == ECONNREFUSED && !theirs.connection;
          if (gone) options_.events->process_gone(other_);
          if (gone && silent_) give_up();
          return dial_after(silent_ ? redial_silent_ms : redial_ms);
        }
        cluster::greet_called(
            *options_.self, std::move(c), hello(ours, {}),
            [this, p, since = since_](net::connection_ptr greeted, const proto::Hello& theirs,
                                      auto) { called(std::move(greeted), theirs, since); },
            name());
      });
}

void node_link::dial_after(uint64_t ms) { home_.timers().set(redial_timer_, home_.now_ms() + ms); }

void node_link::called(net::connection_ptr c, const proto::Hello& theirs, uint64_t since) {
  dialling_ = false;
  if (theirs.has_refusal()) {
    options_.events->refused(theirs);
    return dial_after(redial_refused_ms);
  }
  // If another node has this address now, there is no hurry. Otherwise dial again soon: a process
  // that ends may close this connection before it refuses new ones.
  const bool other_node = theirs.has_node() && theirs.node().name() != name();
  if (!c) return dial_after(silent_ || other_node ? redial_silent_ms : redial_ms);
  if (since != since_) {  // what this node has said is not true any more
    c->close();
    return dial_after(0);
  }
  attach(ours, std::move(c), theirs, nullptr);
}

// Adds to a Hello what the other node has to know before it can go on with this half.
proto::Hello node_link::hello(const half& h, proto::Hello begun) const {
  begun.set_since(since_);
  begun.set_taken(h.frames.taken());
  begun.set_taken_from(greeting_.process);
  begun.set_parts(options_.parts);
  begun.set_version(std::string(version));
  if (options_.admits) begun.set_admits(true);
  if (options_.away->disks) begun.set_stores(true);
  if (greeting_.follows_another) begun.set_knew_former(true);
  return begun;
}

void node_link::accept(attach_peer& a) {
  if (&a.connection->reactor() == &home_)
    return attach(theirs, std::move(a.connection), *a.theirs, a.ours.get());
  net::connection_ptr c = std::move(a.connection);
  net::move_connection(
      std::move(c), home_,
      [theirs = a.theirs, ours = a.ours, p = user_.self()](net::connection_ptr arrived) {
        caf::anon_send(p, attach_peer{std::move(arrived), theirs, ours});
      });
}

void node_link::attach(half& h, net::connection_ptr c, const proto::Hello& said,
                       proto::Hello* answer) {
  const std::pair now(said.node().incarnation(), said.since());
  const std::pair known(greeting_.process, greeting_.since);
  if (c->closed() || now < known) {  // or it has begun anew since it said that
    c->close();
    if (!ours.connection) dial_after(redial_ms);
    return;
  }
  if (now != known) {
    if (is_known()) forget();
    const bool again = now.first == greeting_.process;
    if (!again) {
      drop_backlog();
      ours.frames = theirs.frames = {};
    }
    const bool follows = again ? greeting_.follows_another : greeting_.process != 0;
    greeting_ = {now.first, now.second, said.parts(), said.stores(), follows, false, said.admits()};
    user_.met(again);
  }
  if (said.knew_former()) greeting_.knew_former = true;
  h.close();
  h.connection = std::move(c);
  if (answer) cluster::append_frame(hello(h, std::move(*answer)), {}, h.connection->out());
  const bool goes_on = said.taken_from() == options_.self->node.incarnation();
  h.frames.resume(goes_on ? said.taken() : 0, h.connection->out());
  h.connection->set_consumer(&h);
  h.connection->changed();
  h.connection->start_reading();
  if (&h == &ours) {
    if (alive_) {
      patience_timer_.cancel();
      set_silent(false);
    }
    options_.events->reached(name(), said.version());
  } else if (!ours.connection) {
    dial_after(0);
  }
}

// -- nodes that fall silent, and that are given up ----------------------------

void node_link::stand(const peer_standing& s) {
  other_ = s.process;
  expelled_ = s.expelled;
  if (s.gone) give_up();
  if (std::exchange(alive_, s.alive) && !s.alive) {
    // A dead connection may never report an error.
    ours.close();
    theirs.close();
  }
  set_silent(!s.alive);
  if (ours.connection) return;
  if (s.alive) home_.timers().set(patience_timer_, home_.now_ms() + connect_max_ms);
  dial_after(0);
}

// What a silent node misses is kept for a while.
void node_link::set_silent(bool silent) {
  if (std::exchange(silent_, silent) == silent) return;
  patience_timer_.cancel();
  user_.silence_changed();
  if (!silent) return;
  // A TAKE that is still in the backlog must not be sent later. Its client has a new session here
  // by now. If the client goes back to the other node first, the TAKE would end the session that it
  // uses there.
  ours.frames.drop_takes();
  home_.timers().set(patience_timer_, home_.now_ms() + backlog_ms);
}

void node_link::lose_patience() {
  if (silent_)
    give_up();
  else
    set_silent(true);
}

// Forgets the other node. If that one comes back, the new `since_` tells it that this node knows
// nothing of the past.
void node_link::give_up() {
  ++since_;
  if (!is_known()) return;
  forget();
  drop_backlog();
}

// The backlog keeps only the messages for the other node's clients.
void node_link::forget() {
  greeting_.since = 0;
  for (half* h : {&ours, &theirs}) {
    h->close();
    h->frames.keep_only_messages();
  }
  user_.forgotten();
}

void node_link::drop_backlog() {
  if (const uint64_t lost = ours.frames.unique_messages()) {
    home_.count().forwards_lost.add(lost);
    log::warn("messages_lost", {{"node", name()},
                                {"messages", lost},
                                {"why", "its process has ended, or it was down for too long"}});
  }
  ours.frames.drop_all();
}

// -- for operators ------------------------------------------------------------

void node_link::say(proto::Gossip& g) {
  half& h = ours.connection ? ours : theirs;
  if (!h.connection) return;
  if (g.kind() == proto::Gossip::PING && g.asker().empty()) round_trip_.pinged();
  proto::Frame f;
  f.mutable_gossip()->Swap(&g);
  h.say(f);
}

void node_link::measure(const proto::Gossip& g) {
  const bool answers = g.kind() == proto::Gossip::ACK && g.target().empty() && g.asker().empty();
  if (answers) round_trip_.answered();
}

void node_link::describe(operate::peer_facts& f) const {
  f.knew_former = greeting_.knew_former;
  f.dialled = ours.connection != nullptr;
  f.accepted = theirs.connection != nullptr;
  if (ours.connection) f.round_trip_ms = round_trip_.ms();
  for (const half* h : {&ours, &theirs}) {
    f.backlog_messages += h->frames.kept_messages();
    f.backlog_bytes += h->frames.kept_bytes();
    f.bytes_sent += h->bytes_sent + (h->connection ? h->connection->bytes_out() : 0);
    f.bytes_received += h->bytes_received;
  }
}

}  // namespace dunlin
