// Stands in for a connector that the configuration lacks, so that its rule keeps its messages.
#pragma once

#include <string>

#include "proto/config.pb.h"
#include "rules/connector/source.hpp"

namespace dunlin {

class missing_connector final : public rules::sink_queue {
 public:
  explicit missing_connector(const proto::Rule& r)
      : name_(r.connector()), takes_records_(r.type() == proto::Rule::OUTBOUND) {}

  // No message becomes a dead letter for them.
  send_limits limits() const override {
    return {.body_bytes_max = SIZE_MAX,
            .mixed_properties = true,
            .empty_bodies = true,
            .records = takes_records_,
            .order = ordering::total,
            .user_names = true};
  }
  void send(const std::string&, std::vector<rules::queue_message>,
            std::function<void(rules::queue_result)> done) override {
    done({rules::outcome::misconfigured, 0,
          "there is no connector \"" + name_ +
              "\". Hint: define it under `connectors`, or change or remove the rule"});
  }
  void close() override {}

 private:
  const std::string name_;
  const bool takes_records_;
};

}  // namespace dunlin
