// A worker's part in the scenario `driven` (driven.hpp).
#include <chrono>
#include <cmath>
#include <sstream>
#include <thread>

#include "base/json_string.hpp"
#include "load/worker.hpp"

namespace dunlin::load {

std::string worker::instruct(const instruction& what) {
  driven_.request = &what;
  while (driven_.request != nullptr) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return driven_.response;
}

void worker::drive() {
  if (const instruction* what = driven_.request) {
    follow(*what);
    driven_.response = driven_counts();
    driven_.request = nullptr;
  }
}

void worker::follow(const instruction& what) {
  switch (what.what) {
    case instruction::verb::counts:
      break;
    case instruction::verb::report:
      // Some devices report far more often, since only reports in quick succession test the order.
      for (int32_t n = 0; n < what.reports; ++n) {
        const double place = std::pow(std::uniform_real_distribution<>()(random_), 3);
        add_reports(*devices_[size_t(place * double(devices_.size()))], 1);
      }
      break;
    case instruction::verb::upload:  // in shuffled order, or they could all have the same target
      for (size_t i = 0; i < devices_.size(); i += size_t(what.step))
        add_reports(*shuffled_devices_[i], uint64_t(what.reports));
      break;
    case instruction::verb::reconnect:
      for (client* c : devices_)
        if (c->state == link::ready) lose(*c, "instructed to reconnect");
      break;
  }
}

// A device that is offline, or whose window is full, sends them later.
void worker::add_reports(client& c, uint64_t count) {
  c.pub->limit += count;
  pump(c);
  flush(c);
}

void worker::count_stream(const client& c, const stamp& s) {
  const bool own = s.run == every_device || s.run == options_.fleet.first_device + c.pub->id;
  if (!own || s.publisher >= driven_streams) {
    ++results.misrouted;
    return;
  }
  driven_.streams.resize(devices_.size());
  stream_check& stream = driven_.streams[c.pub->id][s.publisher];
  const uint64_t reordered = stream.reordered();
  driven_.received[s.publisher] += stream.got(s.sequence);
  driven_.reordered[s.publisher] += stream.reordered() - reordered;
}

std::string worker::driven_counts() const {
  uint64_t ready = 0, reports = 0, refused = 0, disconnects = 0, failed_attempts = 0;
  for (const client* c : devices_) {
    ready += c->state == link::ready && c->sub->unanswered == 0;
    reports += c->pub->limit;
    refused += c->pub->refused.size();
  }
  for (const node_view& node : results.nodes) {
    disconnects += node.ended;
    failed_attempts += node.refused;
  }

  std::ostringstream out;
  const auto add = [&](const std::string& name, uint64_t n) {
    out << '"' << name << "\": " << n << ", ";
  };
  out << '{';
  add("ready", ready);
  add("reports", reports);
  add("acknowledged", acknowledged_ - refused);
  add("refused", refused);
  add("disconnects", disconnects);
  add("failed_attempts", failed_attempts);
  add("sessions_lost", results.fleet.sessions_lost);
  add("subscriptions_denied", denied_);
  add("unexpected", results.misrouted + results.foreign + results.malformed);
  if (options_.fleet.times_responses()) {
    add("timeouts", timeouts_);
    add("retransmissions", retransmissions_);
  }
  for (size_t i = 0; i < driven_streams; ++i) {
    add("received_" + std::to_string(i), driven_.received[i]);
    add("reordered_" + std::to_string(i), driven_.reordered[i]);
  }
  std::string error;
  append_json_string(error, last_error_);
  out << "\"last_error\": " << error << '}';
  return out.str();
}

}  // namespace dunlin::load
