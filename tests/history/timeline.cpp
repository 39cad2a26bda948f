#include "tests/history/timeline.hpp"

#include <algorithm>

namespace dunlin::history::unsettled {
namespace {

std::string add_connack(timeline& t, connection& c, const event& e) {
  if (e.present) {
    const auto last = std::find_if(t.sessions.rbegin(), t.sessions.rend(), [&](const session& s) {
      return s.connections.front()->client == c.client;
    });
    if (last == t.sessions.rend()) return "there is no session to resume";
    c.of = &*last;
  } else {
    c.of = &t.sessions.emplace_back(session{.name = e.subject});
  }
  c.of->connections.push_back(&c);
  return {};
}

std::string add_response(connection& c, const event& e, size_t at) {
  for (request& r : c.of->changes[e.topic])
    if (r.on == &c && r.what->id == e.id && r.answered == none) {
      r.answered = at;
      return {};
    }
  return "nothing awaits this response";
}

std::string add_completion(connection& c, const event& e, size_t at) {
  auto& all = c.of->deliveries;
  const auto last =
      std::find_if(all.rbegin(), all.rend(), [&](const delivery& d) { return d.what->id == e.id; });
  if (last == all.rend()) return "no delivery has this packet identifier";
  // After a PUBREL on a later connection, that one's DISCONNECT counts.
  if (last->on == &c) last->completed = at;
  return {};
}

std::string add_packet(timeline& t, connection& c, const event& e, size_t at) {
  const auto message = t.messages.find(e.message);
  switch (e.what) {
    case action::subscribe:
    case action::unsubscribe:
      c.of->changes[e.topic].push_back({&e, &c, at});
      return {};
    case action::suback:
    case action::unsuback:
      return add_response(c, e, at);
    case action::publish:
      return t.messages.emplace(e.message, request{&e, &c, at}).second ? "" : "it is sent twice";
    case action::ack:
      if (message == t.messages.end()) return "unknown message";
      message->second.answered = at;
      return {};
    case action::deliver:
      if (message == t.messages.end()) return "nobody has sent this message";
      c.of->deliveries.push_back({&e, &c, &message->second, at});
      return {};
    case action::complete:
      return add_completion(c, e, at);
    case action::close:
      if (!c.connect->message.empty())
        t.messages.emplace(c.connect->message, request{c.connect, &c, at});
      c.lasts = false;
      return {};
    case action::disconnect:
      c.disconnect = at;
      c.lasts = false;
      return {};
    case action::closed:
      return c.lasts ? "the broker has closed a connection by itself" : "";
    default:
      return "an unsettled history has no failures";
  }
}

}  // namespace

std::string timeline::read(const events& all) {
  for (size_t at = 0; at < all.size(); ++at) {
    const event& e = all[at];
    if (e.what == action::end) continue;
    if (e.what == action::connect) {
      connections[e.subject] = {&e, e.subject.substr(0, e.subject.find('#'))};
      continue;
    }
    const auto c = connections.find(e.subject);
    std::string error = "this connection has no `connack`";
    if (c != connections.end() && e.what == action::connack)
      error = add_connack(*this, c->second, e);
    else if (c != connections.end() && c->second.of)
      error = add_packet(*this, c->second, e, at);
    if (!error.empty()) return to_text(e) + ": " + error;
  }
  for (const auto& [name, c] : connections)
    if (!c.of) return name + " has got no CONNACK";
  return {};
}

}  // namespace dunlin::history::unsettled
