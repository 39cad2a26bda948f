#include "rules/inbound/commands.hpp"

#include <utility>

#include "rules/inbound/command_properties.hpp"

namespace dunlin::rules {

command_batch take_commands(std::vector<queue_message>& messages, const proto::Rule& r) {
  command_batch b;
  if (!r.commands()) return b;
  for (queue_message& m : std::exchange(messages, {})) {
    check_body(m, r);
    auto c = to_command(m, r);
    (c ? b.deliveries : messages).push_back(std::move(m));
    if (c) b.commands.push_back(std::move(*c));
  }
  return b;
}

verdict settle(command_batch& b, const std::vector<command_result>& results, const proto::Rule& r,
               int64_t now_ms) {
  verdict v;
  command_batch all = std::exchange(b, {});
  for (size_t i = 0; i < results.size(); ++i) {
    queue_message& m = all.deliveries[i];
    switch (results[i].what) {
      case command_result::kind::stored:
        ++v.met;
        v.ack.push_back(std::move(m));
        break;
      case command_result::kind::invalid:
      case command_result::kind::id_refused: {
        const std::string& fault = all.commands[i].fault;
        const bool is_free = results[i].what == command_result::kind::invalid;
        std::string why = is_free && !fault.empty() ? fault : results[i].error;
        if (!is_free && !fault.empty()) why += "; also, " + fault;
        auto receipt = receipt_for(
            m, r, is_free ? failed_command::kind::invalid : failed_command::kind::id_refused, why);
        v.failed.add_dead(std::move(receipt), std::move(m), r, std::move(why), now_ms);
        break;
      }
      case command_result::kind::deferred:
        b.commands.push_back(std::move(all.commands[i]));
        b.deliveries.push_back(std::move(m));
        if (!b.error.empty()) break;
        b.error = results[i].error;
        b.device_backlog = results[i].device_backlog;
    }
  }
  return v;
}

}  // namespace dunlin::rules
