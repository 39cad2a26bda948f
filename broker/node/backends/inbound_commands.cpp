#include "broker/node/backends/inbound_commands.hpp"

#include <absl/strings/numbers.h>

#include <algorithm>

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
          .can_wait = true};
}

rules::command_result::kind kind_of_result(command::outcome o) {
  using command::outcome;
  using kind = rules::command_result::kind;
  if (o == outcome::applied || o == outcome::unchanged) return kind::stored;
  return o == outcome::full || o == outcome::busy || o == outcome::unknown ? kind::deferred
                                                                           : kind::rejected;
}

}  // namespace

rules::command_sink make_command_sink(command::service* to) {
  using kind = rules::command_result::kind;
  using results = std::vector<rules::command_result>;
  return [to](const std::vector<rules::inbound_command>& all,
              const std::function<void(results)>& done) {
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
                   (*found)[i] = {r.is_damaged ? kind::rejected : kind_of_result(r.what), r.error,
                                  r.queue_length};
                   if ((*found)[i].what == kind::deferred) *deferred = true;
                   if (--*left == 0) done(std::move(*found));
                 });
  };
}

}  // namespace dunlin
