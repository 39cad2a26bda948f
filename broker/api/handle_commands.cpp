// Commands: submit, query, cancel and list.
#include <absl/strings/escaping.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <cmath>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/commands/search.hpp"
#include "broker/commands/service.hpp"
#include "proto/api.pb.h"
#include "rules/trace_context.hpp"

namespace dunlin::api {
namespace {

constexpr uint64_t command_wait_ms_max = 60'000;
constexpr const char* bad_command_cursor = "from must be the value of next in an earlier response";

response command_store_error(std::string_view why) {
  response r = error_response(
      503, why, "the outcome is unknown; repeat the request with the same command ID");
  r.headers.emplace_back("Retry-After", "1");
  return r;
}

// Responds once: with the result, or with 503 when the store takes too long.
class command_call {
 public:
  command_call(respond done, std::chrono::milliseconds wait, role caller)
      : wait_until(command::clock::now() + wait),
        shows_replies(may(caller, right::exchange)),
        done_(std::move(done)) {}

  static std::shared_ptr<command_call> begin(const command_provider& p, const request& q,
                                             const respond& done, uint64_t wait_ms = 0) {
    constexpr std::chrono::seconds store_timeout{10};
    const std::chrono::milliseconds wait(wait_ms);
    auto call = std::make_shared<command_call>(done, wait, q.by.is);
    p.after(wait + store_timeout, [weak = std::weak_ptr(call)] {
      if (const auto late = weak.lock())
        late->end(command_store_error("the command store did not respond in time"));
    });
    if (wait_ms > 0) *q.on_hang_up = [flag = call->wait_is_over] { *flag = true; };
    return call;
  }
  void end(response r) {
    *wait_is_over = true;
    if (!ended->exchange(true)) std::exchange(done_, nullptr)(std::move(r));
  }

  const command::clock::time_point wait_until;
  const bool shows_replies;
  const command::abandon_flag ended = std::make_shared<std::atomic<bool>>(false);
  const command::abandon_flag wait_is_over = std::make_shared<std::atomic<bool>>(false);

 private:
  respond done_;
};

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

void await_command(command::service& s, const std::string& client_id, const std::string& id,
                   const std::shared_ptr<command_call>& call, int status) {
  s.run({client_id, id, command::query{},
         [call, status](const command::result& r) {
           call->end(command_response(r, status, call->shows_replies));
         },
         call->wait_is_over, call->wait_until});
}

// Returns what is wrong with the request, or nothing.
std::optional<std::string> read_command(const request& q, command::request& out) {
  CommandRequest in;
  if (auto wrong = from_json(q.body, in)) return wrong;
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

void put_command(const command_provider& p, const request& q, const respond& done) {
  const uint64_t wait_ms = q.number("wait");
  command::request wanted;
  if (const auto wrong = read_command(q, wanted))
    return done(error_response(400, *wrong, R"(send {"topic": "lamp/set", "payload": "on"})"));
  const auto call = command_call::begin(p, q, done, wait_ms);
  p.commands->submit(
      std::move(wanted), call->ended, [s = p.commands, call, wait_ms](const command::result& r) {
        const int status = r.what == command::outcome::applied ? 201 : 200;
        const bool is_stored =
            r.what == command::outcome::applied || r.what == command::outcome::unchanged;
        if (!is_stored || wait_ms == 0 || is_final(r.record))
          return call->end(command_response(r, status, call->shows_replies));
        await_command(*s, r.record.client_id(), r.record.id(), call, status);
      });
}

void get_command(const command_provider& p, const request& q, const respond& done) {
  const uint64_t wait_ms = q.number("wait");
  await_command(*p.commands, q.parameters.at("id"), q.parameters.at("commandId"),
                command_call::begin(p, q, done, wait_ms), 200);
}

void cancel_command(const command_provider& p, const request& q, const respond& done) {
  const auto call = command_call::begin(p, q, done);
  const auto cancelled = [call](const command::result& r) {
    if (r.what != command::outcome::conflict)
      return call->end(command_response(r, is_final(r.record) ? 200 : 202, call->shows_replies));
    call->end(error_response(409,
                             "the command is " + std::string(command::name_of(r.record.state())),
                             "only a queued or sent command can be cancelled"));
  };
  p.commands->run({q.parameters.at("id"), q.parameters.at("commandId"), command::cancel{},
                   cancelled, call->ended});
}

// `found` has one more than `most` if there is a further page.
response command_page(const std::vector<command::Record>& found, size_t most, bool with_replies) {
  constexpr size_t page_bytes_max = 4 << 20;
  std::string json = R"({"commands":[)";
  size_t shown = 0;
  for (; shown < std::min(most, found.size()) && json.size() < page_bytes_max; ++shown)
    json.append(shown > 0 ? "," : "").append(command::to_json(found[shown], with_replies));
  const std::string next = shown < found.size() ? std::to_string(found[shown].number()) : "";
  return {200, "application/json", json + R"(],"next":")" + next + "\"}\n"};
}

void list_commands(const command_provider& p, const request& q, const respond& done) {
  const size_t most = q.number("max");
  command::page_query page{
      .client_id = q.parameters.at("id"), .open = q.boolean("open"), .most = most + 1};
  if (const std::string& from = q.text("from");
      !from.empty() && (!absl::SimpleAtoi(from, &page.from) || page.from < 0))
    return done(error_response(400, bad_command_cursor));
  p.commands->list(std::move(page),
                   [call = command_call::begin(p, q, done), most](const auto& found) {
                     call->end(found.ok() ? command_page(*found, most, call->shows_replies)
                                          : try_again(std::string(found.status().message())));
                   });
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

void search_commands(const command_provider& p, const request& q, const respond& done) {
  command::search_query wanted{.range = {.id = q.text("commandId"), .open = q.boolean("open")},
                               .most = q.number("max")};
  if (!q.text("state").empty())
    wanted.state = static_cast<command::Record::State>(q.number("state"));
  if (!absl::WebSafeBase64Unescape(q.text("from"), &wanted.range.after))
    return done(error_response(400, bad_command_cursor));
  command::search(*p.commands, std::move(wanted),
                  [call = command_call::begin(p, q, done)](const auto& page) {
                    call->end(command_search_response(page, call->shows_replies));
                  });
}

}  // namespace

void add_commands(router& to, const std::shared_ptr<const command_provider>& p) {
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
      .body<CommandRequest>("topic, and either payload or payloadBase64")
      .query({param::wait_ms(command_wait_ms_max)});
  r.add("GET", "/api/v1/clients/{id}/commands/{commandId}", right::track, with(p, get_command))
      .describe<Command>("One command; wait awaits its final state.")
      .query({param::wait_ms(command_wait_ms_max)});
  r.add("DELETE", "/api/v1/clients/{id}/commands/{commandId}", right::exchange,
        with(p, cancel_command))
      .describe<Command>("Cancels a queued command, or withdraws a sent one with 202.", {200, 202})
      .query({});

  to.add_all(std::move(r), [p](const request&) -> std::optional<response> {
    if (p->commands) return {};
    return error_response(404, "commands are disabled",
                          "set commands.enabled: true, and restart the node");
  });
}

}  // namespace dunlin::api
