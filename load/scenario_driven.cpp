// driven: reads instructions from standard input until it ends, and answers each in JSON.
#include <poll.h>
#include <unistd.h>

#include <cstdio>
#include <sstream>

#include "load/driven.hpp"
#include "load/identity.hpp"
#include "load/scenarios.hpp"

namespace dunlin::load {
namespace {

std::unique_ptr<client> make_driven_device(const options& o, uint32_t number, const device& d) {
  auto c = std::make_unique<client>();
  c->is = role::device;
  c->id = d.client_id;
  c->login = &d.login;
  c->will_topic = d.will_topic;
  c->pub = make_publisher(number, d.report_topic);
  c->pub->limit = 0;
  c->pub->window = o.window;
  c->sub = std::make_unique<subscriber>();
  c->sub->filter_of = [&o, &d](uint64_t k) {
    return k == 0 ? d.command_topic : o.fleet.broadcast_topic;
  };
  c->sub->filters = c->sub->batch = o.fleet.broadcast_topic.empty() ? 1 : 2;
  return c;
}

// False at the end of the input, and after an interrupt, which std::getline would not notice.
bool read_input_line(std::string& line) {
  constexpr size_t line_bytes_max = 200;
  line.clear();
  while (!stop_requested()) {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (::poll(&input, 1, 200) <= 0) continue;
    char c = 0;
    if (::read(STDIN_FILENO, &c, 1) != 1) return !line.empty();
    if (c == '\n' || line.size() == line_bytes_max) return true;
    line += c;
  }
  return false;
}

// Returns what is wrong.
std::string follow_input(worker& w) {
  for (std::string line; read_input_line(line);) {
    const auto what = parse_instruction(line);
    if (!what)
      return line.append(
          ": invalid instruction; use counts, report COUNT, upload STEP COUNT or reconnect");
    puts(w.instruct(*what).c_str());
    fflush(stdout);
  }
  return {};
}

}  // namespace

std::optional<instruction> parse_instruction(const std::string& line) {
  std::istringstream in(line);
  std::string word;
  instruction i;
  in >> word;
  if (word == "report") {
    i.what = instruction::verb::report;
    in >> i.reports;
  } else if (word == "upload") {
    i.what = instruction::verb::upload;
    in >> i.step >> i.reports;
  } else if (word == "reconnect") {
    i.what = instruction::verb::reconnect;
  } else if (word != "counts") {
    return std::nullopt;
  }
  const bool in_range = i.step > 0 && i.reports >= 0 && i.reports <= 1'000'000;
  if (in.fail() || in >> word || !in_range) return std::nullopt;
  return i;
}

outcome run_driven(const options& o, team& t) {
  std::vector<device> devices;
  engine e(o, t, o.fleet.devices, 1);
  outcome r;
  r.error = make_devices(o, e.client_prefix(), devices);
  if (!r.error.empty()) return r;
  for (uint32_t i = 0; i < o.fleet.devices; ++i) e.add(make_driven_device(o, i, devices[i]));
  r.error = e.serve_metrics();
  if (!r.error.empty()) return r;

  // Without a set-up phase, a device retries its first connection like any later one.
  e.state().run_id = o.fleet.first_device;
  e.state().times.end = UINT64_MAX;
  e.state().now = phase::publish;
  e.start();
  worker& only = *e.workers().front();
  r.error = follow_input(only);

  r.clients = e.clients();
  r.connected = e.total(&worker_counters::ready);
  r.connect_seconds = e.connect_seconds();
  finish(o, e, r);
  r.fleet.sessions_lost = only.results.fleet.sessions_lost;
  r.fleet.not_resumed = r.clients - r.connected;
  return r;
}

}  // namespace dunlin::load
