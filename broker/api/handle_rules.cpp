// Rules: what they do, and the messages that they could not hand on.
#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <map>

#include "broker/api/describe.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/api/rule_provider.hpp"
#include "proto/api.pb.h"
#include "rules/record.hpp"

namespace dunlin::api {

namespace {

void fill(const rules::rule_status& from, Rule& to) {
  to.set_id(clean(from.id));
  to.set_type(clean(from.type));
  to.set_topic(clean(from.topic));
  to.set_queue(clean(from.queue));
  to.set_group(clean(from.group));
  to.set_state(clean(from.state));
  to.set_taken(static_cast<double>(from.taken));
  to.set_sent(static_cast<double>(from.sent));
  to.set_refused(static_cast<double>(from.refused));
  to.set_dead_letters(static_cast<double>(from.dead_letters));
  to.set_dead_letters_kept(static_cast<double>(from.dead_letters_kept));
  to.set_expired(static_cast<double>(from.expired));
  to.set_rate(from.rate);
  to.set_lag(static_cast<double>(from.lag));
  to.set_oldest_ms(static_cast<double>(from.oldest_ms));
  to.set_spool_bytes(static_cast<double>(from.spool_bytes));
  to.set_last_error(clean(from.last_error));
  to.set_last_error_ms(static_cast<double>(from.last_error_ms));
  to.set_damaged(static_cast<double>(from.damaged));
  to.set_connector(clean(from.connector));
  to.set_local_prefix(clean(from.local_prefix));
  to.set_remote_prefix(clean(from.remote_prefix));
  for (const auto& filter : from.topics) to.add_topics(clean(filter));
  for (const auto& pattern : from.clients) to.add_clients(clean(pattern));
  to.set_omitted_properties(static_cast<double>(from.omitted_properties));
  to.set_backlog(static_cast<double>(from.backlog));
  to.set_dead_letters_dropped(static_cast<double>(from.dead_letters_dropped));
  to.set_dropped(static_cast<double>(from.dropped));
  to.set_dropping(from.dropping);
  to.set_condition(clean(from.condition));
  to.set_filtered(static_cast<double>(from.no_match + from.not_json + from.too_large));
  to.set_unreadable(static_cast<double>(from.not_json + from.too_large));
}

// An error can end with a webhook's response, which may echo the message.
void cut_response(std::string& error) {
  const size_t status = error.find(" responded with HTTP ");
  const size_t end = error.find_first_of(":.", status);
  if (end != error.npos && error[end] == ':') error.resize(end);
}

// A dead letter's reason can also end with the value of a property.
void cut_quotations(std::string& reason) {
  cut_response(reason);
  reason.resize(std::min(reason.find(": \""), reason.size()));
}

void hide_message(Rule& r) {
  std::string& error = *r.mutable_last_error();
  if (error.starts_with("dead letter: "))
    cut_quotations(error);
  else
    cut_response(error);
}

void hide_message(DeadLetter& l) {
  cut_quotations(*l.mutable_reason());
  l.clear_properties();
  l.clear_body();
  l.clear_body_base64();
}

}  // namespace

// As a viewer may see them.
Rules describe_rules(const std::vector<rules::rule_status>& all) {
  Rules out;
  for (const auto& r : all) fill(r, *out.add_rules());
  for (Rule& r : *out.mutable_rules()) hide_message(r);
  return out;
}

namespace {

// A rule that was removed has no source.
void set_source(const provider& p, Rule& r) {
  if (r.state() == "draining" || r.state() == "removed") return;
  const auto file = p.configuration();
  r.set_source("api");
  for (const auto& configured : file->values.rules())
    if (configured.id() == r.id()) r.set_source("config");
}

// A state of another version counts as the worst.
ptrdiff_t severity_of(std::string_view state) {
  constexpr std::array<std::string_view, 11> order{
      "standby", "waiting",  "removed",      "running",       "paused", "draining",
      "stopped", "retrying", "unresponsive", "misconfigured", "blocked"};
  return std::ranges::find(order, state) - order.begin();
}

void add_figures(const Rule& r, Rule& to, bool shared_dead_letters) {
  to.set_taken(to.taken() + r.taken());
  to.set_sent(to.sent() + r.sent());
  to.set_refused(to.refused() + r.refused());
  to.set_dead_letters(to.dead_letters() + r.dead_letters());
  if (!shared_dead_letters)
    to.set_dead_letters_kept(to.dead_letters_kept() + r.dead_letters_kept());
  to.set_dead_letters_dropped(to.dead_letters_dropped() + r.dead_letters_dropped());
  to.set_dropped(to.dropped() + r.dropped());
  to.set_dropping(to.dropping() || r.dropping());
  to.set_filtered(to.filtered() + r.filtered());
  to.set_unreadable(to.unreadable() + r.unreadable());
  to.set_expired(to.expired() + r.expired());
  to.set_damaged(to.damaged() + r.damaged());
  to.set_omitted_properties(to.omitted_properties() + r.omitted_properties());
  to.set_rate(to.rate() + r.rate());
  to.set_lag(to.lag() + r.lag());
  to.set_backlog(to.backlog() + r.backlog());
  to.set_spool_bytes(to.spool_bytes() + r.spool_bytes());
  to.set_oldest_ms(std::max(to.oldest_ms(), r.oldest_ms()));
  if (severity_of(r.state()) > severity_of(to.state())) to.set_state(r.state());
  if (r.last_error_ms() <= to.last_error_ms()) return;
  to.set_last_error(r.last_error());
  to.set_last_error_ms(r.last_error_ms());
}

// Adds up the counters. A rule gets the worst state that it has on any node, and the latest error.
// With `shared_dead_letters` (PostgreSQL) all nodes report the same list, which is counted once.
void add_rules_of_node(const Rules& node, Rules& to, bool shared_dead_letters) {
  std::map<std::string, Rule*> known;
  for (Rule& r : *to.mutable_rules()) known[r.id()] = &r;
  for (const Rule& r : node.rules()) {
    if (const auto at = known.find(r.id()); at != known.end()) {
      // A node that has only the rule's leftovers does not know its definition.
      Rule other = r;
      if (at->second->type().empty()) at->second->Swap(&other);
      add_figures(other, *at->second, shared_dead_letters);
    } else {
      *to.add_rules() = r;
    }
  }
}

// The rules of this node or, with cluster=true, of all nodes.
task<Rules> list_rules(provider& p, request r) {
  const std::vector<rules::rule_status> own = co_await p.rules->statuses();
  Rules all;
  for (const auto& status : own) fill(status, *all.add_rules());
  for (Rule& rule : *all.mutable_rules()) set_source(p, rule);
  if (r.is_true("cluster")) {
    const request list{.method = "GET", .path = "/api/v1/rules"};
    const gathered<Rules> others = co_await gather<Rules>(p, list);
    for (const auto& [node, there] : others.responses)
      add_rules_of_node(there, all, p.database != nullptr);
    for (const std::string& node : others.not_heard) all.add_not_heard(node);
  }
  if (r.by.is == role::viewer)
    for (Rule& rule : *all.mutable_rules()) hide_message(rule);
  co_return all;
}

task<Rule> show_rule(provider& p, request r) {
  const std::string id = r.parameters.at("id");
  const Rules all = co_await list_rules(p, std::move(r));
  for (const Rule& rule : all.rules())
    if (rule.id() == id) co_return rule;
  co_return error_response(404, "there is no rule \"" + id + "\"", "GET /api/v1/rules lists them");
}

void fill(const rules::dead_letter& from, DeadLetter& to) {
  to.set_time_ms(static_cast<double>(from.time_ms));
  to.set_reason(clean(from.reason));
  to.set_code(from.code);
  std::string_view records = from.record;
  rules::device_message m;
  if (rules::next_record(records, m) != rules::record_walk::record) {
    to.set_body_base64(from.record);
    return;
  }
  to.set_topic(clean(m.topic));
  to.set_client_id(clean(m.client_id));
  to.set_qos(m.qos);
  to.set_born_ms(static_cast<double>(m.born_ms));
  for (const auto& [k, v] : m.user_properties) (*to.mutable_properties())[clean(k)] = clean(v);
  set_body(m.payload, to);
}

task<ConnectorTest> test_connector(provider& p, request r) {
  return p.rules->test_connector(r.parameters.at("name"));
}

task<Done> retry_dead_letters(provider& p, request r) {
  co_return counted(co_await p.rules->retry_dead_letters(r.parameters.at("id"), r.number("max")));
}

task<Done> skip_message(provider& p, request r) {
  co_return counted(co_await p.rules->skip_message(r.parameters.at("id")));
}

task<Done> delete_dead_letters(provider& p, request r) {
  co_return counted(co_await p.rules->delete_dead_letters(r.parameters.at("id")));
}

task<DeadLetters> list_dead_letters(provider& p, request r) {
  const bool with_payloads = r.by.is != role::viewer;
  rules::dead_letter_query q{
      .most = r.number("max"), .text = r.text("contains"), .searches_payloads = with_payloads};
  if (const std::string& from = r.text("from");
      !from.empty() && (!absl::SimpleAtoi(from, &q.from) || q.from > uint64_t{INT64_MAX}))
    co_return error_response(400, "from must be the value of next in an earlier response");
  const rules::dead_letter_page page = co_await p.rules->dead_letters(r.parameters.at("id"), q);
  DeadLetters out;
  if (page.next) out.set_next(std::to_string(*page.next));
  for (const auto& l : page.letters) {
    DeadLetter& shown = *out.add_dead_letters();
    fill(l, shown);
    if (!with_payloads) hide_message(shown);
  }
  co_return out;
}

}  // namespace

void add_rules(router& r, provider& p) {
  r.add("GET", "/api/v1/rules", right::read, with(p, list_rules))
      .describe("All rules.")
      .query({param::whole_cluster()});
  r.add("GET", "/api/v1/rules/{id}", right::read, with(p, show_rule))
      .describe("One rule.")
      .query({param::whole_cluster()});
  r.add("POST", "/api/v1/connectors/{name}/test", right::operate, with(p, test_connector))
      .describe("Connects to a connector's server and logs in.");
  r.add("POST", "/api/v1/rules/{id}/dead-letters/retry", right::operate,
        with(p, retry_dead_letters))
      .describe("Retries dead letters.")
      .query({param::page_size()});
  r.add("POST", "/api/v1/rules/{id}/skip", right::operate, with(p, skip_message))
      .describe("Makes a dead letter of the oldest message that keeps failing on this node.");
  r.add("DELETE", "/api/v1/rules/{id}/dead-letters", right::operate, with(p, delete_dead_letters))
      .describe("Deletes dead letters.");
  r.add("GET", "/api/v1/rules/{id}/dead-letters", right::read, with(p, list_dead_letters))
      .describe("Messages that a rule could not deliver. A viewer gets no payloads.")
      .query(
          {param::text("contains").about("Searches reasons, topics, IDs, properties and payloads."),
           param::page_size(), param::cursor()});
}

}  // namespace dunlin::api
