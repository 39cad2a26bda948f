#include "broker/node/inbound_commands.hpp"

#include <absl/strings/numbers.h>

#include <algorithm>

#include "base/wall_clock.hpp"

namespace dunlin {
namespace {

// A text that is no number becomes 0, which the service rejects.
std::optional<uint32_t> parse_attempts_max(const std::optional<std::string>& text) {
  if (!text) return std::nullopt;
  uint32_t n = 0;
  return absl::SimpleAtoi(*text, &n) ? n : 0;
}

command::request to_command_request(const rules::inbound_command& c) {
  const rules::inbound_message& m = c.message;
  return {.client_id = c.client_id,
          .id = c.id,
          .topic = m.shown_topic.empty() ? m.topic : m.shown_topic,
          .payload = m.payload,
          .content_type = m.content_type,
          .properties = m.user_properties,
          .expiry_s = m.expiry_s ? std::max(*m.expiry_s, 1u) : 0,  // 0 selects the default
          .key = c.key,
          .requirement = c.requirement,
          .response_topic = m.response_topic,
          .attempts_max = parse_attempts_max(c.attempts_max),
          .user = c.user,
          .correlation_data = m.correlation_data,
          .route = m.shown_topic.empty() ? "" : m.topic,
          .born_ms = c.born_ms,
          .can_wait = true,
          .fault = c.fault};
}

rules::command_result::kind kind_of_result(const command::result& r) {
  using command::outcome;
  using kind = rules::command_result::kind;
  if (r.is_damaged || r.what == outcome::conflict || r.what == outcome::too_old)
    return kind::id_refused;
  if (r.what == outcome::applied || r.what == outcome::unchanged) return kind::stored;
  return r.what == outcome::invalid ? kind::invalid : kind::deferred;
}

void submit_from_rule(command::service* to, const std::vector<rules::inbound_command>& all,
                      const std::function<void(std::vector<rules::command_result>)>& done) {
  using kind = rules::command_result::kind;
  using results = std::vector<rules::command_result>;
  if (!to)
    return done(
        results(all.size(), {kind::deferred, "commands.enabled needs a restart of the node"}));
  const auto found = std::make_shared<results>(all.size());
  const auto left = std::make_shared<std::atomic<size_t>>(all.size());
  // No command may overtake one that has to wait.
  const auto deferred = std::make_shared<std::atomic<bool>>(false);
  for (size_t i = 0; i < all.size(); ++i)
    to->submit(to_command_request(all[i]), deferred,
               [found, left, deferred, done, i](const command::result& r) {
                 (*found)[i] = {kind_of_result(r), r.error, r.queue_length};
                 if ((*found)[i].what == kind::deferred) *deferred = true;
                 if (--*left == 0) done(std::move(*found));
               });
}

command::Record to_unstored_record(const rules::failed_command& f) {
  using command::Record;
  using kind = rules::failed_command::kind;
  Record r;
  r.set_client_id(f.client_id);
  r.set_id(f.id);
  r.set_id_is_refused(f.what == kind::id_refused);
  r.set_topic(f.topic);
  r.set_key(f.key);
  r.set_traceparent(f.traceparent);
  r.set_tracestate(f.tracestate);
  r.set_state(f.what == kind::expired       ? Record::EXPIRED
              : f.what == kind::dropped     ? Record::DROPPED
              : f.what == kind::unconfirmed ? Record::UNCONFIRMED
                                            : Record::INVALID);
  r.set_reason(f.reason);
  const int64_t now_ms = wall_clock_ms();
  r.set_created_ms(f.born_ms > 0 ? std::min(f.born_ms, now_ms) : now_ms);
  r.set_finished_ms(now_ms);
  return r;
}

}  // namespace

rules::command_sink make_command_sink(command::service* to, command_port& port) {
  return {.submit = [to](const auto& all, const auto& done) { submit_from_rule(to, all, done); },
          .report =
              [&port](const std::vector<rules::failed_command>& all, const auto& done) {
                std::vector<command::Record> records(all.size());
                std::ranges::transform(all, records.begin(), to_unstored_record);
                port.send_unstored(std::move(records), done);
              }};
}

}  // namespace dunlin
