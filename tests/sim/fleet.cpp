#include "tests/sim/fleet.hpp"

namespace dunlin::sim {
namespace {

constexpr uint64_t patience_ms = 3000;  // for CONNACK
// Nodes cannot tell which of two CONNECTs within this time was the later one.
constexpr uint64_t same_moment_ms = 200;
constexpr uint64_t will_leaves_ms = 300;  // from when it is due until its keeper knows that
constexpr std::string_view state = "state/";

}  // namespace

fleet::fleet(nodes& n, fakes::seeded_random& r) : nodes_(n), random_(r) {
  for (size_t at = 0; at < n.size(); ++at) add_service(at);
  const connect_options persistent{.clean = false, .expiry_s = 3600};
  for (const connect_options& o : {connect_options{}, persistent, connect_options{}, persistent,
                                   connect_options{.clean = false}, persistent}) {
    device d{&n.make_client("d" + std::to_string(devices_.size())), "", o};
    d.topic = std::string(state) + d.c->id();
    devices_.push_back(std::move(d));
  }
  devices_.back().will_delay_s = 2;
}

void fleet::add_service(size_t at) {
  std::erase_if(services_, [at](const service& s) { return s.at == at; });
  const std::string id = "service" + std::to_string(at) + "." + std::to_string(nodes_.now_ms());
  client& c = nodes_.connect(at, id);
  nodes_.subscribe(c, "state/+");
  client& counter = nodes_.connect(at, id + ".counter");
  counter.subscribe({{"state/+", {.qos = 1, .no_local = true}}});
  nodes_.run();
  services_.push_back({&c, &counter, at});
}

// -- devices ------------------------------------------------------------------

void fleet::connect(device& d) {
  size_t at = random_.below(nodes_.size());
  for (size_t i = 0; i < nodes_.size() && !nodes_.runs(at); ++i) at = (at + 1) % nodes_.size();
  if (!nodes_.runs(at)) return;
  if (d.connection > 0 && d.wants == wish::here) ++d.losses;  // the node ends the former connection
  if (d.wants == wish::here && !d.online && d.c->open()) d.c->lose();  // it has waited in vain
  const bool is_known = calm_ && d.online;  // at the new node, so that the session moves
  d.is_tied = at != d.at && !is_known && nodes_.now_ms() < d.accepted_ms + same_moment_ms;
  d.accepted_ms = nodes_.now_ms();
  d.story += " connects@" + std::to_string(at) + ":" + std::to_string(nodes_.now_ms());
  d.wants = wish::here;
  d.online = false;
  d.greetings = 0;
  d.unheard = false;
  d.at = at;
  d.since_ms = nodes_.now_ms();
  ++d.connection;
  connect_options o = d.options;
  o.will = {d.topic, "offline", 1, true, d.will_delay_s};
  nodes_.begin_connect(at, *d.c, o);
}

void fleet::step() {
  device& d = devices_[random_.below(devices_.size())];
  if (d.wants != wish::here || random_.one_in(2)) return connect(d);
  if (!d.online || !d.c->open()) return;
  d.online = false;
  if (random_.one_in(2)) {
    d.c->lose();
    ++d.losses;
    d.story += " lost:" + std::to_string(nodes_.now_ms());
    d.wants = wish::lost;
    d.since_ms = nodes_.now_ms();
  } else {
    d.c->disconnect();
    d.wants = wish::away;
    // A node that stands still does not read the goodbye before it is forgotten.
    nodes_.advance(10);
    if (d.c->open()) ++d.losses;
  }
}

void fleet::nodes_have_forgotten(bool backlogs_are_lost) {
  for (device& d : devices_) ++d.losses, d.unheard = d.unheard || backlogs_are_lost;
}

void fleet::node_dies(size_t at) {
  for (device& d : devices_) {
    const uint64_t due_ms = d.since_ms + uint64_t{d.will_delay_s} * 1000, now_ms = nodes_.now_ms();
    const bool leaves = now_ms >= due_ms && now_ms < due_ms + will_leaves_ms;
    if (d.wants == wish::lost && d.at == at && leaves) ++d.losses;
  }
}

void fleet::wills_are_lost() {
  for (device& d : devices_)
    if (d.wants == wish::lost) d.wants = wish::away;
}

void fleet::read() {
  for (device& d : devices_) read(d);
  for (service& s : services_) read(s);
}

void fleet::read(device& d) {
  for (const received& r : d.c->take_packets()) {
    if (r.type == mqtt::packet_type::publish) ++d.greetings;
    if (r.type != mqtt::packet_type::connack || d.wants != wish::here) continue;
    d.online = true;
    d.accepted_ms = nodes_.now_ms();
    d.c->publish(d.topic, d.word(), 1, true);
  }
  if (d.wants != wish::here) return;
  const bool late = !d.online && nodes_.now_ms() > d.since_ms + patience_ms;
  if (late || !d.c->open()) connect(d);
}

void fleet::note(const service& s, const std::string& id) {
  for (device& d : devices_)
    if (d.c->id() == id)
      d.story += " told@" + std::to_string(s.at) + ":" + std::to_string(nodes_.now_ms());
}

void fleet::read(service& s) {
  for (const received& r : s.c->take_packets()) {
    if (r.type != mqtt::packet_type::publish || !s.c->open()) continue;
    const std::string id = r.topic.substr(state.size());
    s.last[id] = r.payload;
    if (!r.retain && !r.dup && r.payload != "offline") s.c->publish("any/p2p/" + id, "welcome", 1);
  }
  for (const received& r : s.counter->take_packets()) {
    if (r.retain || r.dup || r.payload != "offline") continue;
    const std::string id = r.topic.substr(state.size());
    ++s.told[id], note(s, id);
  }
}

// -- what is shown in the end -------------------------------------------------

void fleet::settle() {
  for (int i = 0; i < 400; ++i) {
    nodes_.advance(20);
    read();
    if (i != 200) continue;
    before_ = wrongly_shown();
    for (device& d : devices_)
      if (d.wants == wish::here) connect(d);
  }
}

std::string fleet::state_at(size_t at, const device& d) {
  client& w = nodes_.connect(at, "watcher");
  w.subscribe(d.topic, 1);
  nodes_.run();
  const std::string shown = w.payloads();
  w.disconnect();
  nodes_.run();
  return shown;
}

std::string fleet::fault() {
  if (!before_.empty()) return before_;
  for (const device& d : devices_) {
    const std::string& name = d.c->id();
    if (d.wants == wish::here && !d.online) return name + " cannot connect";
    if (d.wants == wish::here && d.greetings < services_.size())
      return name + " has heard only " + std::to_string(d.greetings) + " services";
    for (const service& s : services_)
      if (const auto told = s.told.find(d.c->id()); told != s.told.end() && told->second > d.losses)
        return name + " was lost " + std::to_string(d.losses) + " times, and " +
               std::to_string(told->second) + " times told at node " + std::to_string(s.at) +
               d.story;
  }
  return wrongly_shown();
}

std::string fleet::wrongly_shown() {
  for (const device& d : devices_) {
    if (d.wants == wish::away || (d.wants == wish::lost && d.is_tied)) continue;
    const std::string truth = d.wants == wish::here ? d.word() : "offline";
    for (size_t at = 0; at < nodes_.size(); ++at) {
      const std::string shown = state_at(at, d);
      if (shown != truth)
        return d.c->id() + " is shown as '" + shown + "' at node " + std::to_string(at) + d.story;
    }
    // Of two connections within half a second, a service may hear the earlier "online" last.
    for (const service& s : services_)
      if (const auto last = s.last.find(d.c->id());
          !d.unheard && last != s.last.end() && (last->second == "offline") != (truth == "offline"))
        return s.c->id() + " has heard last that " + d.c->id() + " is " + last->second + d.story;
  }
  return {};
}

}  // namespace dunlin::sim
