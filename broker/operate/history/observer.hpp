// Gives selected and sampled messages their ID, and turns what happens to them into events of the
// history and into spans. A node has one if either is on. Thread-safe.
//
//   p.props.forwarded = observer.published({.topic = t, .publisher = id}, p.props.forwarded);
//   observer.delivered(receiver, connected_ms, tally);
#pragma once

#include <atomic>
#include <cstdint>
#include <string_view>

#include "broker/core/outgoing.hpp"
#include "broker/operate/history/recorder.hpp"
#include "broker/operate/history/spans.hpp"

namespace dunlin::operate {

class observer {
 public:
  // Either may be null.
  observer(history_recorder* history, span_exporter* spans) : history_(history), spans_(spans) {}
  void set_sample_ratio(double ratio) { sample_ratio_ = ratio; }

  struct origin {
    std::string_view topic = {};
    std::string_view publisher = {};  // a client ID; empty: a backend
    std::string_view id = {};         // by which a backend knows the message
    std::string_view receiver = {};   // of a backend's point-to-point message
  };
  // Returns the encoded properties that the message has from here on: the given ones, or a buffer
  // that is valid until the next call on this thread.
  std::string_view published(const origin& from, std::string_view properties);

  // The steps and drops of a session. `connected_ms` is 0 while its client is offline.
  void delivered(std::string_view client_id, int64_t connected_ms, const core::tally& t);
  void count_drops(std::string_view client_id, std::string_view reason, uint64_t count);

  struct step {
    std::string_view what = "dropped", reason = {};
    std::string_view client_id = {};
    const history_key* session = nullptr;  // if only the database knows the client
    bool is_last = true;
  };
  // Does nothing for a message without an ID.
  void record(std::string_view topic, std::string_view properties, const step& s);

  struct command_facts {
    std::string_view id, topic, traceparent, tracestate;
    int64_t created_ms = 0;
  };
  // The properties of a command's PUBLISH: with its ID if it is selected by its topic, or sampled.
  std::string properties_of(const command_facts& c, std::string_view properties) const;
  void record(const command_facts& c, const step& s);

 private:
  bool starts_trace() const;
  void add_event(std::string_view topic, std::string_view message_id, const step& s,
                 history_recorder::priority p);

  history_recorder* const history_;
  span_exporter* const spans_;
  std::atomic<double> sample_ratio_{0};
};

}  // namespace dunlin::operate
