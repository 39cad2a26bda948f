#include "load/merge.hpp"

#include <algorithm>
#include <sstream>

namespace dunlin::load {
namespace {

// Calls sum() with each figure that is added up, and most() with each of which the largest counts.
template <class Sum, class Most>
void for_each_figure(outcome& r, Sum sum, Most most) {
  verdict& v = r.checked;
  for (uint64_t* n :
       {&r.clients, &r.connected, &r.subscriptions, &v.sent, &v.acknowledged, &v.refused, &v.unsent,
        &v.expected, &v.missing, &v.duplicates, &v.reordered, &v.misrouted, &v.foreign,
        &v.wrong_size, &v.malformed, &v.dup_flags, &v.acks_out_of_turn, &v.failed_clients})
    sum(*n);
  for (double* t : {&r.connect_seconds, &r.subscribe_seconds, &r.retained_seconds}) most(*t);
  if (!r.traffic) r.traffic.emplace();
  sample& to = r.traffic->to;
  for (uint64_t* n : {&to.sent, &to.received, &to.acknowledged}) sum(*n);
  sum(to.own_cpu_s);
  most(to.at);
  failover_figures& f = r.failover;
  for (uint64_t* n : {&f.resumed, &f.sessions_lost, &f.not_resumed, &f.abandoned, &f.wills_missing,
                      &f.wills_of_returned, &f.wills_duplicated, &f.wills_of_connected})
    sum(*n);
  most(f.longest_outage_s);
  for (const auto count : fleet_counts) sum(r.fleet.*count);
  sum(v.commands_missing);
  sum(r.sessions_left);
}

// The same measurement from zero on, since workers have different clocks.
interval from_zero(const interval& i) {
  interval out;
  out.to.at = i.to.at - i.from.at;
  out.to.sent = i.to.sent - i.from.sent;
  out.to.received = i.to.received - i.from.received;
  out.to.acknowledged = i.to.acknowledged - i.from.acknowledged;
  out.to.own_cpu_s = i.to.own_cpu_s - i.from.own_cpu_s;
  return out;
}

void write(const histogram& h, std::ostream& out) {
  h.for_each([&](uint64_t value, uint64_t times) { out << ' ' << value << ' ' << times; });
  out << " 0 0";
}

void add(std::istream& in, histogram& to) {
  for (uint64_t value = 0, times = 0; in >> value >> times && times > 0;) to.add(value, times);
}

void add_first(const std::string& text, std::string& to) {
  if (to.empty()) to = text;
}

}  // namespace

std::string write(const outcome& r) {
  outcome copy = r;
  if (copy.traffic) copy.traffic = from_zero(*copy.traffic);
  std::ostringstream out;
  const auto figure = [&](const auto& n) { out << n << ' '; };
  for_each_figure(copy, figure, figure);
  out << (r.drained ? static_cast<int>(*r.drained) : -1) << ' ' << r.interrupted;
  for (const histogram* h : {&r.latency.delivery, &r.latency.acknowledge, &r.latency.lateness,
                             &r.latency.command, &r.latency.reconnect})
    write(*h, out);
  for (const auto count : coverage_counts) out << ' ' << r.fleet.*count;
  write(r.latency.connect, out);
  out << '\n' << r.error << '\n' << r.checked.first_error << "\nend\n";
  return out.str();
}

bool add(const std::string& text, outcome& to) {
  if (!text.ends_with("\nend\n")) return false;
  if (to.traffic) to.traffic = from_zero(*to.traffic);
  std::istringstream in(text);
  const auto read = [&](auto like) {
    in >> like;
    return like;
  };
  for_each_figure(
      to, [&](auto& n) { n += read(n); }, [&](auto& n) { n = std::max(n, read(n)); });
  const int drained = read(0);
  if (drained >= 0)
    to.drained = std::max(to.drained.value_or(drain_end::complete), drain_end(drained));
  to.interrupted |= read(0) != 0;
  for (histogram* h : {&to.latency.delivery, &to.latency.acknowledge, &to.latency.lateness,
                       &to.latency.command, &to.latency.reconnect})
    add(in, *h);
  for (const auto count : coverage_counts) to.fleet.*count += read(uint64_t{0});
  add(in, to.latency.connect);
  std::string line;
  std::getline(in, line);
  for (std::string* error : {&to.error, &to.checked.first_error}) {
    std::getline(in, line);
    add_first(line, *error);
  }
  // Targets are not compared over several workers.
  to.checked.nodes.clear();
  to.checked.paths.clear();
  return !in.fail();
}

}  // namespace dunlin::load
