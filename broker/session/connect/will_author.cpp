#include "broker/session/connect/will_author.hpp"

#include <algorithm>

#include "broker/access/tokens.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {
namespace {

// Keeps only the filter that allows the will: a token may have a hundred.
void set_tokens(const settings& s, const core::topic_user& who, const core::will& w,
                const access::tokens& tokens, catalog::LoginRecord& to) {
  std::string_view topic = w.msg->topic();
  uint32_t delay_s = 0;
  to.set_with_tokens(true);
  to.clear_tokens();
  if (has_topic_rules(topic, s) && is_error(change_topic(s, who, topic, delay_s))) return;
  for (const auto& t : tokens.all()) {
    const auto filter = std::ranges::find_if(
        t.what.filters, [&](const std::string& f) { return mqtt::matches(f, topic); });
    if (!t.what.publish || filter == t.what.filters.end()) continue;
    auto& kept = *to.add_tokens();
    kept.set_id(t.what.id);
    kept.set_end_s(t.what.end_s);
    kept.add_filters(*filter);
  }
}

}  // namespace

core::shared_text describe_author(const settings& s, catalog::LoginRecord record,
                                  const identity& who, const connect_request& r) {
  if (r.last_will && who.with && !who.with->all().empty())
    set_tokens(s, {r.client_id, who.user_name}, *r.last_will, *who.with, record);
  return core::shared_text(record.SerializeAsString());
}

core::shared_text author_with_tokens(const settings& s, const core::topic_user& who,
                                     const core::will& w, const access::tokens& tokens) {
  catalog::LoginRecord a;
  if (!parse_record(w.author, a)) return w.author;
  set_tokens(s, who, w, tokens, a);
  return core::shared_text(a.SerializeAsString());
}

core::shared_text user_name_of_author(const core::shared_text& author) {
  catalog::LoginRecord a;
  return parse_record(author, a) ? core::shared_text(a.user()) : core::shared_text();
}

std::string why_will_is_denied(const node_context& n, std::string_view client_id,
                               const core::shared_text& author, const mqtt::message& will) {
  if (mqtt::is_reserved_for_server(will.topic(), client_id))
    return "only the node publishes to $SYS";
  const uint32_t payload_bytes_max = n.limits().payload_bytes_max();
  if (payload_bytes_max != 0 && will.payload().size() > payload_bytes_max)
    return "its payload exceeds limits.payload_bytes_max";
  if (author.empty()) return {};  // stored or sent by version 0.3
  catalog::LoginRecord a;
  if (!parse_record(author, a)) return "the record of its client's login is damaged";
  const catalog::verdict v = check_login(n, client_id, a, nullptr);
  if (v.code != mqtt::reason::success) return v.why;
  if (!v.role || !v.role->enforced()) return {};
  const auto answer = access::rights(v.role, {client_id, a.user()})
                          .may_publish(will.topic(), will.qos(), will.retain());
  return answer.allowed ? std::string() : explain(answer);
}

}  // namespace dunlin
