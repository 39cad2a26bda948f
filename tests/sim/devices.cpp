#include "tests/sim/devices.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::sim {

constexpr size_t subscribers = 5;

devices::devices(nodes& n, fakes::seeded_random& r, recorder& log)
    : nodes_(n), random_(r), log_(log) {
  for (size_t i = 0; i < subscribers; ++i) {
    const std::string id = "s" + std::to_string(i);
    const auto qos = static_cast<uint8_t>(1 + (i + random_.seed()) % 2);
    device::profile p{.id = id, .expiry_s = 3600, .filters = {{"own/" + id, 2}, {"all/#", qos}}};
    if (i == 0) p.version = mqtt::version::v311, p.expiry_s = ~0u;
    if (i == 1) p.receive_max = 2;
    if (i < 2) p.filters.emplace_back("will/#", 2 - i);
    if (i == 2) p.filters.emplace_back("state/+", 1);
    if (i == 2 || i == 3) p.filters.emplace_back("$share/g/work/+", qos);
    if (i >= 2) p.will_topic = "will/" + id, p.will_qos = qos, p.will_delay_s = i == 3 ? 2 : 0;
    add(i + 1 < subscribers ? role::resident : role::restless, std::move(p));
  }
  for (int i = 0; i < 2; ++i) add_visitor(role::visitor);
  if (nodes_.has_database()) return;
  for (int i = 0; i < 3; ++i) add_visitor(role::beacon);
  for (size_t node = 0; node < nodes_.size(); ++node) add_service(node);
  // A crash never resets the Session Present flag of this one, because it has only QoS 1.
  add(role::listener, {.id = "l", .expiry_s = 3600, .filters = {{"all/#", 1}, {"own/s0", 1}}});
}

void devices::add_service(size_t node) {
  add(role::service, {.id = "h" + std::to_string(node),
                      .expiry_s = 3600,
                      .filters = {{"all/#", 2}, {"will/#", 1}, {"presence/+", 1}}});
  members_.back().home = node;
}

// Not one with a stored session: it may never return for its messages.
void devices::greet(const device& d) {
  if (d.is().expiry_s != 0) return;
  for (member& m : members_)
    if (m.is == role::service) m.d.publish("x/p2p/" + d.is().id, 1);
}

void devices::add(role r, device::profile p) {
  members_.push_back({.d = device(nodes_, random_, log_, std::move(p)), .is = r});
}

void devices::add_visitor(role r) {
  const std::string id = "v" + std::to_string(members_.size());
  const bool is_stored = random_.one_in(2);
  add(r, {.id = id,
          .expiry_s = is_stored ? 3600u : 0,
          .will_topic = (r == role::beacon ? "presence/" : "will/") + id,
          .will_qos = static_cast<uint8_t>(1 + random_.below(2)),
          .will_retain = r == role::beacon,
          .will_delay_s = is_stored && random_.one_in(2) ? 2u : 0});
}

void devices::connect(member& m) {
  const size_t node = m.is == role::service ? m.home : random_.below(nodes_.size());
  if (!nodes_.serves(node)) return;
  m.timeout_ms = 1000 + random_.below(random_.one_in(4) ? 20'000 : 2000);
  if (m.is == role::service) m.timeout_ms = ~uint64_t{0};
  const bool starts_clean = m.is == role::restless && !winding_down_ && random_.one_in(3);
  m.d.connect(node, m.d.is_in_doubt() || starts_clean);
}

void devices::leave(member& m) {
  random_.one_in(3) ? m.d.disconnect() : m.d.close();
  m.returns_ms = nodes_.now_ms() + random_.below(random_.one_in(4) ? 6000 : 300);
}

void devices::publish(device& d) {
  const auto qos = static_cast<uint8_t>(1 + random_.below(2));
  switch (random_.below(8)) {
    case 0:
      return d.publish("x/p2p/s" + number(subscribers), qos);
    case 1:
      return d.publish("work/" + number(2), qos);
    case 2:
      return d.publish("state/" + number(2), qos, true);
    case 3:
      return d.publish("all/" + number(2), random_.one_in(8) ? 0 : qos);
    case 4:
    case 5:
      return d.publish("own/s" + number(subscribers), qos);
    default:
      return d.publish("t/" + number(3) + "/" + number(3), qos);
  }
}

void devices::act() {
  member* m = nullptr;
  do m = &members_[random_.below(members_.size())];
  while (m->has_left);
  const size_t what = random_.below(20);
  if (!m->d.is_online()) return;
  if (what == 0 && m->is != role::service) return leave(*m);
  if (what == 1 && m->is != role::service) return connect(*m);
  if (m->is == role::beacon || m->is == role::listener) {
    if (what == 2) leave(*m);
    return;
  }
  if (what > 3 || m->is == role::visitor) {
    for (size_t left = 1 + random_.below(3); left > 0; --left) publish(m->d);
    return;
  }
  // Filters that are new to the cluster throughout the run. Each has one QoS.
  const size_t first = random_.below(4), second = random_.below(4);
  const auto level = [](size_t n) { return n == 3 ? "+" : std::to_string(n); };
  m->d.toggle("t/" + level(first) + "/" + level(second), 1 + (first + second) % 2);
}

void devices::work() {
  std::vector<role> departures;
  for (member& m : members_) {
    const bool was_online = m.d.is_online();
    m.d.work();
    if (m.is == role::beacon && !was_online && m.d.is_online()) greet(m.d);
    if (m.d.waiting_ms() > m.timeout_ms && !winding_down_ && !m.d.is_in_doubt()) m.d.close();
    if (m.d.is_open() || m.has_left) continue;
    if ((m.is == role::visitor || m.is == role::beacon) && m.timeout_ms != 0 &&
        (was_online || m.returns_ms != 0)) {
      m.has_left = random_.one_in(m.is == role::beacon ? 4 : 2);
      if (m.has_left) departures.push_back(m.is);
      m.returns_ms = 0;
    }
    // A clean start that is delayed somewhere would end the session at an unknown time.
    if (!m.has_left && nodes_.now_ms() >= m.returns_ms && (!m.d.is_in_doubt() || winding_down_))
      connect(m);
  }
  for (const role r : departures) add_visitor(r);
}

bool devices::are_quiet() const {
  return std::ranges::all_of(members_, [](const member& m) {
    return m.has_left || (m.d.is_online() && m.d.waiting_ms() == 0);
  });
}

bool devices::have_connections() const {
  return std::ranges::all_of(members_, [](const member& m) { return m.has_left || m.d.is_open(); });
}

void devices::probe_retained() {
  std::vector<std::string> topics{"state/0", "state/1"};
  for (const member& m : members_)
    if (m.is == role::beacon) topics.push_back(m.d.is().will_topic);
  for (size_t node = 0; node < nodes_.size(); ++node) {
    const std::string name = "n" + std::to_string(node);
    client& c = nodes_.connect(node, "probe." + name);
    for (const char* filter : {"state/+", "presence/+"}) c.subscribe(filter, 0);
    nodes_.run();
    const std::vector<received> all = c.take_packets();
    for (const std::string& topic : topics) {
      const auto found = std::ranges::find(all, topic, &received::topic);
      log_.add({.what = history::action::retained,
                .subject = name,
                .topic = topic,
                .message = found == all.end() ? "" : message_name(*found)});
    }
  }
}

}  // namespace dunlin::sim
