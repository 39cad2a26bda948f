// Commands: submit, query, cancel and list.
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <cmath>

#include "broker/api/routes.hpp"
#include "broker/commands/search.hpp"
#include "broker/commands/service.hpp"
#include "proto/api.pb.h"
#include "rules/trace_context.hpp"

namespace dunlin::api {
namespace {

constexpr uint64_t command_wait_ms_max = 60'000;
constexpr const char* command_hint = R"(send {"topic": "lamp/set", "payload": "on"})";
constexpr const char* bad_command_cursor = "from must be the value of next in an earlier response";

failure command_store_error(std::string_view why) {
  failure r = error_response(503, why,
                             "the outcome is unknown; repeat the request with the same command ID");
  r.headers.emplace_back("Retry-After", "1");
  return r;
}

// What a request shares with its operations in the command service.
struct command_call {
  explicit command_call(const request& q, uint64_t wait_ms = 0)
      : wait(wait_ms), shows_replies(may(q.by.is, right::exchange)) {
    if (wait_ms > 0) *q.on_hang_up = [flag = wait_is_over] { *flag = true; };
  }

  std::chrono::milliseconds wait;  // for a final state
  command::clock::time_point wait_until = command::clock::now() + wait;
  bool shows_replies;
  command::abandon_flag ended = std::make_shared<std::atomic<bool>>(false);
  command::abandon_flag wait_is_over = std::make_shared<std::atomic<bool>>(false);
};

// Fails with 503 when the store takes too long. The service then drops what it has not begun.
task<response> run_command_call(provider& p, command_call call, task<response> work) {
  constexpr std::chrono::seconds store_timeout{10};
  result<response> outcome = co_await attempt(
      with_timeout(p, call.wait + store_timeout, std::move(work),
                   command_store_error("the command store did not respond in time")));
  *call.wait_is_over = true;
  *call.ended = true;
  co_return outcome;
}

response command_response(const command::result& r, int status, bool with_reply) {
  switch (r.what) {
    case command::outcome::applied:
    case command::outcome::unchanged:
      return {status, "application/json", command::to_json(r.record, with_reply) + '\n'};
    case command::outcome::not_found:
      return error_response(404, "the client has no command with this ID",
                            "a command is deleted commands.retention_s after its final state");
    case command::outcome::conflict:
      return error_response(409, r.error, "give each command its own ID");
    case command::outcome::full:
      return error_response(429, r.error, "try again later, or give the store more space");
    case command::outcome::unknown:
      return command_store_error(r.error);
    default:
      return error_response(400, r.error);
  }
}

task<response> await_command(provider& p, command_call call, std::string client_id, std::string id,
                             int status) {
  const auto r = co_await callback<command::result>([&](auto& done) {
    p.commands->run({client_id, id, command::query{}, done, call.wait_is_over, call.wait_until});
  });
  co_return command_response(r, status, call.shows_replies);
}

// Returns what is wrong with the request, or nothing.
std::optional<std::string> read_command(const request& q, const CommandRequest& in,
                                        command::request& out) {
  if (in.has_payload() == in.has_payload_base64())
    return "a command needs exactly one of payload (text) and payloadBase64";
  if (in.has_expiry_s() && !(in.expiry_s() > 0 && in.expiry_s() <= UINT32_MAX))
    return "expiryS must be from 1 to commands.expiry_max_s";
  if (in.has_key() && in.key().empty()) return "key must be 1 to 320 bytes of UTF-8 text";
  out = {.client_id = q.parameters.at("id"),
         .id = q.parameters.at("commandId"),
         .topic = in.topic(),
         .payload = in.has_payload() ? in.payload() : in.payload_base64(),
         .content_type = in.content_type(),
         .expiry_s = static_cast<uint32_t>(std::ceil(in.expiry_s())),
         .key = in.key(),
         .requirement = in.requirement(),
         .response_topic = in.response_topic(),
         .keep_until_deadline = in.keep_until_deadline()};
  if (in.has_attempts_max()) out.attempts_max = in.attempts_max();
  if (in.has_user()) out.user = in.user();
  for (const auto& [name, value] : in.properties()) out.properties.emplace_back(name, value);
  std::ranges::sort(out.properties);  // a map has no order, and a repetition needs the same one
  rules::copy_trace_context(q.headers, out.properties);
  return {};
}

task<response> submit_command(provider& p, command_call call, command::request wanted) {
  auto r = co_await callback<command::result>(
      [&](auto& done) { p.commands->submit(std::move(wanted), call.ended, done); });
  const int status = r.what == command::outcome::applied ? 201 : 200;
  const bool is_stored =
      r.what == command::outcome::applied || r.what == command::outcome::unchanged;
  if (!is_stored || call.wait.count() == 0 || is_final(r.record))
    co_return command_response(r, status, call.shows_replies);
  auto final_state = await_command(p, call, r.record.client_id(), r.record.id(), status);
  r = {};  // the wait keeps no payload
  co_return co_await std::move(final_state);
}

task<response> put_command(provider& p, request q, CommandRequest in) {
  command::request wanted;
  // The body is freed before the request waits.
  if (const auto wrong = read_command(q, std::exchange(in, {}), wanted))
    co_return error_response(400, *wrong, command_hint);
  const command_call call(q, q.number("wait"));
  co_return co_await run_command_call(p, call, submit_command(p, call, std::move(wanted)));
}

task<response> get_command(provider& p, request q) {
  const command_call call(q, q.number("wait"));
  return run_command_call(
      p, call, await_command(p, call, q.parameters.at("id"), q.parameters.at("commandId"), 200));
}

task<response> cancel_in_store(provider& p, command_call call, std::string client_id,
                               std::string id) {
  const auto r = co_await callback<command::result>(
      [&](auto& done) { p.commands->run({client_id, id, command::cancel{}, done, call.ended}); });
  if (r.what == command::outcome::conflict)
    co_return error_response(409,
                             "the command is " + std::string(command::name_of(r.record.state())),
                             "only a queued or sent command can be cancelled");
  co_return command_response(r, is_final(r.record) ? 200 : 202, call.shows_replies);
}

task<response> cancel_command(provider& p, request q) {
  const command_call call(q);
  return run_command_call(
      p, call, cancel_in_store(p, call, q.parameters.at("id"), q.parameters.at("commandId")));
}

// `found` has one more than `most` if there is a further page.
response command_page(const absl::StatusOr<std::vector<command::Record>>& found, size_t most,
                      bool with_replies) {
  if (!found.ok()) return try_again(std::string(found.status().message()));
  constexpr size_t page_bytes_max = 4 << 20;
  std::string json = R"({"commands":[)";
  size_t shown = 0;
  for (; shown < std::min(most, found->size()) && json.size() < page_bytes_max; ++shown)
    json.append(shown > 0 ? "," : "").append(command::to_json((*found)[shown], with_replies));
  const std::string next = shown < found->size() ? std::to_string((*found)[shown].number()) : "";
  return {200, "application/json", json + R"(],"next":")" + next + "\"}\n"};
}

// The service only lends the records, so the callback serializes them instead of copying them.
task<response> read_command_page(provider& p, command::page_query page, bool with_replies) {
  const size_t most = page.most++;  // one more, to learn whether there is a further page
  co_return co_await callback<response>([&](auto& done) {
    p.commands->list(std::move(page), [done, most, with_replies](const auto& found) {
      done(command_page(found, most, with_replies));
    });
  });
}

task<response> list_commands(provider& p, request q) {
  command::page_query page{
      .client_id = q.parameters.at("id"), .open = q.boolean("open"), .most = q.number("max")};
  if (const std::string& from = q.text("from");
      !from.empty() && (!absl::SimpleAtoi(from, &page.from) || page.from < 0))
    co_return error_response(400, bad_command_cursor);
  const command_call call(q);
  co_return co_await run_command_call(p, call, read_command_page(p, page, call.shows_replies));
}

// Those of stored commands.
std::string command_state_names() {
  std::string all;
  for (int i = 0; i < command::Record::INVALID; ++i)
    all.append(i > 0 ? ", " : "").append(command::name_of(static_cast<command::Record::State>(i)));
  return all;
}

std::optional<std::string> parse_command_state(argument& a) {
  if (a.text.empty()) return {};
  for (int i = 0; i < command::Record::INVALID; ++i) {
    const auto state = static_cast<command::Record::State>(i);
    a.number = state;
    if (command::name_of(state) == a.text) return {};
  }
  return "must be one of " + command_state_names();
}

response command_search_response(const absl::StatusOr<command::search_page>& page,
                                 bool with_replies) {
  if (absl::IsInvalidArgument(page.status())) return error_response(400, bad_command_cursor);
  if (!page.ok()) return try_again(std::string(page.status().message()));
  std::string json = R"({"commands":[)";
  for (const command::Record& r : page->records)
    json.append(json.back() == '[' ? "" : ",").append(command::to_json(r, with_replies));
  return {200, "application/json",
          json + R"(],"next":")" + absl::WebSafeBase64Escape(page->next) + "\"}\n"};
}

// As read_command_page().
task<response> search_command_store(provider& p, command::search_query wanted, bool with_replies) {
  co_return co_await callback<response>([&](auto& done) {
    command::search(*p.commands, std::move(wanted), [done, with_replies](const auto& page) {
      done(command_search_response(page, with_replies));
    });
  });
}

task<response> search_commands(provider& p, request q) {
  command::search_query wanted{.range = {.id = q.text("commandId"), .open = q.boolean("open")},
                               .most = q.number("max")};
  if (!q.text("state").empty())
    wanted.state = static_cast<command::Record::State>(q.number("state"));
  if (!absl::WebSafeBase64Unescape(q.text("from"), &wanted.range.after))
    co_return error_response(400, bad_command_cursor);
  const command_call call(q);
  co_return co_await run_command_call(p, call, search_command_store(p, wanted, call.shows_replies));
}

}  // namespace

void add_commands(router& to, provider& p) {
  const query_parameter state{.name = "state",
                              .description = "One of " + command_state_names() + '.',
                              .parse = parse_command_state};
  router r;
  r.add("GET", "/api/v1/commands", right::track, with(p, search_commands))
      .describe<CommandList>("The commands of all clients, grouped by client.")
      .query({state, param::text("commandId").about("Only commands with this ID."),
              param::boolean("open").about("Only open commands, or with false only final ones."),
              param::page_size(), param::cursor()});
  r.add("GET", "/api/v1/clients/{id}/commands", right::track, with(p, list_commands))
      .describe<CommandList>("The commands of a client, oldest first.")
      .query({param::boolean("open").about("Only open commands, or with false only final ones."),
              param::page_size(), param::cursor()});
  r.add("PUT", "/api/v1/clients/{id}/commands/{commandId}", right::exchange, with(p, put_command))
      .describe<Command>("Submits a command. A repetition changes nothing, and gets 200.",
                         {201, 200})
      .body("topic, and either payload or payloadBase64", command_hint)
      .query({param::wait_ms(command_wait_ms_max)});
  r.add("GET", "/api/v1/clients/{id}/commands/{commandId}", right::track, with(p, get_command))
      .describe<Command>("One command; wait awaits its final state.")
      .query({param::wait_ms(command_wait_ms_max)});
  r.add("DELETE", "/api/v1/clients/{id}/commands/{commandId}", right::exchange,
        with(p, cancel_command))
      .describe<Command>("Cancels a queued command, or withdraws a sent one with 202.", {200, 202})
      .query({});

  to.add_all(std::move(r), [&p](const request&) -> std::optional<failure> {
    if (p.commands) return {};
    return error_response(404, "commands are disabled",
                          "set commands.enabled: true, and restart the node");
  });
}

}  // namespace dunlin::api
