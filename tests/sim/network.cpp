#include "tests/sim/network.hpp"

#include <algorithm>
#include <cerrno>

namespace dunlin::sim {
namespace {

constexpr uint64_t dial_timeout_ms = 2000;

}  // namespace

// -- processes ----------------------------------------------------------------

dialler network::start(const std::string& address, net::reactor& r,
                       std::function<void(net::connection_ptr)> accept) {
  const uint64_t number = ++last_number_;
  processes_[address] = {number, &r, std::move(accept)};
  return [this, address, number](net::reactor& from, const std::string& to, auto done) {
    const auto me = processes_.find(address);
    if (me == processes_.end() || me->second.number != number)  // it has ended, and is cleared away
      return from.post([done] { done(nullptr, ECONNREFUSED); });
    const uint64_t due = now_ms_ + delay();
    calls_.push_back({address, to, &from, done, due, now_ms_ + dial_timeout_ms});
  };
}

void network::end(const std::string& address) {
  processes_.erase(address);
  for (auto& c : calls_)
    if (c.from == address) c.reactor->post([done = c.done] { done(nullptr, ECONNREFUSED); });
  calls_.remove_if([&](const call& c) { return c.from == address; });
  for (line& l : lines_)
    for (direction* d : {&l.there, &l.back}) {
      if (d->from != address) continue;
      collect(*d);
      if (random_.one_in(2)) d->on_way.clear();
      if (!std::exchange(d->ended, true)) push(*d, {}, true);
      d->sender->hang_up();
    }
}

void network::end_all() {
  cuts_.clear();
  while (!processes_.empty()) end(std::string(processes_.begin()->first));
  for (line& l : lines_)
    for (const auto& c : {l.there.sender, l.back.sender}) c->hang_up();
  lines_.clear();
}

bool network::answer(call& c) {
  if (is_cut(c.from, c.to) || is_cut(c.to, c.from)) {
    if (now_ms_ < c.gives_up_ms) return false;
    c.reactor->post([done = c.done] { done(nullptr, ETIMEDOUT); });
    return true;
  }
  if (now_ms_ < c.due_ms) return false;
  const auto to = processes_.find(c.to);
  if (to == processes_.end() || c.to == refusing_) {
    c.reactor->post([done = c.done] { done(nullptr, ECONNREFUSED); });
    return true;
  }
  constexpr auto node = net::peer_kind::node;
  const connection near = fakes::fake_connection::make(*c.reactor, c.to, node);
  const connection far = fakes::fake_connection::make(*to->second.reactor, c.from, node);
  lines_.push_back({{c.from, c.to, near, far}, {c.to, c.from, far, near}});
  c.reactor->post([done = c.done, near] { done(near, 0); });
  to->second.reactor->post([accept = to->second.accept, far] { accept(far); });
  return true;
}

// -- faults -------------------------------------------------------------------

void network::break_connections(const std::string& a, const std::string& b) {
  lines_.remove_if([&](const line& l) {
    const bool between = (l.there.from == a && l.there.to == b) ||  //
                         (l.there.from == b && l.there.to == a);
    if (between)
      for (const auto& c : {l.there.sender, l.back.sender}) c->hang_up();
    return between;
  });
}

// -- time ---------------------------------------------------------------------

bool network::carry() {
  bool any = false;
  for (auto c = calls_.begin(); c != calls_.end();) {
    const auto next = std::next(c);
    if (answer(*c)) calls_.erase(c), any = true;
    c = next;
  }
  for (line& l : lines_)
    for (direction* d : {&l.there, &l.back}) {
      collect(*d);
      if (deliver(*d)) any = true;
    }
  lines_.remove_if([](const line& l) {
    return l.there.ended && l.there.on_way.empty() && l.back.ended && l.back.on_way.empty();
  });
  return any;
}

void network::push(direction& d, std::string bytes, bool end) {
  const uint64_t before = d.on_way.empty() ? 0 : d.on_way.back().due_ms;
  d.on_way.push_back({std::max(before, now_ms_ + delay()), std::move(bytes), end});
}

void network::collect(direction& d) {
  std::string bytes = d.sender->take_output();
  if (bytes.size() > 1 && random_.one_in(4)) {  // frames come in pieces
    const size_t cut = 1 + random_.below(bytes.size() - 1);
    push(d, bytes.substr(0, cut), false);
    bytes.erase(0, cut);
  }
  if (!bytes.empty()) push(d, std::move(bytes), false);
  if (d.sender->closed() && !std::exchange(d.ended, true)) push(d, {}, true);
}

bool network::deliver(direction& d) {
  if (is_cut(d.from, d.to)) return false;
  bool any = false;
  for (; !d.on_way.empty() && d.on_way.front().due_ms <= now_ms_; any = true) {
    const parcel p = std::move(d.on_way.front());
    d.on_way.pop_front();
    if (p.end)
      d.receiver->hang_up();
    else
      d.receiver->inject(p.bytes);
  }
  return any;
}

bool network::is_busy() const {
  const auto waits = [this](const direction& d) {
    return !d.on_way.empty() && !is_cut(d.from, d.to);
  };
  return std::any_of(
             calls_.begin(), calls_.end(),
             [&](const call& c) { return !is_cut(c.from, c.to) && !is_cut(c.to, c.from); }) ||
         std::any_of(lines_.begin(), lines_.end(),
                     [&](const line& l) { return waits(l.there) || waits(l.back); });
}

}  // namespace dunlin::sim
