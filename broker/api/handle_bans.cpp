// Bans: who may not connect.
#include <algorithm>
#include <cmath>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/operate/text_search.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

using guard::ban_kind;

constexpr const char* ban_form =
    R"(send {"clientId": "c1", "durationS": 3600, "reason": "..."}; or userName, or address)";
constexpr double year_9999_ms = 253402300799000.0;

void fill(const guard::ban& from, int64_t now_ms, Ban& to) {
  const std::string value = clean(from.value);
  if (from.kind == ban_kind::client_id)
    to.set_client_id(value);
  else if (from.kind == ban_kind::user_name)
    to.set_user_name(value);
  else
    to.set_address(value);
  to.set_reason(clean(from.reason));
  to.set_by(clean(from.by));
  to.set_since_ms(static_cast<double>(from.since_ms));
  to.set_until_ms(static_cast<double>(from.until_ms));
  const int64_t left_ms = from.until_ms == 0 ? 0 : std::max<int64_t>(from.until_ms - now_ms, 1);
  to.set_duration_s(static_cast<double>(left_ms) / 1000);
  to.set_source(to_string(from.source));
}

failure from_status(const absl::Status& s) {
  switch (s.code()) {
    case absl::StatusCode::kNotFound:
      return error_response(404, std::string(s.message()), "GET /api/v1/bans lists them");
    case absl::StatusCode::kFailedPrecondition:
      return error_response(409, std::string(s.message()));
    case absl::StatusCode::kInvalidArgument:
      return error_response(400, std::string(s.message()));
    case absl::StatusCode::kResourceExhausted:
      return error_response(507, std::string(s.message()), "remove some, or raise guard.bans_max");
    default:
      return error_response(500,
                            "the ban is active but could not be stored, so a restart loses it: " +
                                std::string(s.message()));
  }
}

// Turns the request into a ban. Returns what is wrong with it, or nothing.
std::optional<std::string> read(const Ban& in, int64_t now_ms, guard::ban& out) {
  const double duration_s = in.duration_s();
  if (in.has_client_id() + in.has_user_name() + in.has_address() != 1)
    return "a ban needs exactly one of clientId, userName and address";
  out.kind = in.has_client_id()   ? ban_kind::client_id
             : in.has_user_name() ? ban_kind::user_name
                                  : ban_kind::address;
  out.value = in.has_client_id()   ? in.client_id()
              : in.has_user_name() ? in.user_name()
                                   : in.address();
  if (out.value.size() > 65'535 || in.reason().size() > 1'000 || in.by().size() > 1'000)
    return "names are limited to 65535 bytes, reason and by to 1000";
  if (!(duration_s >= 0 && in.until_ms() >= 0 && in.until_ms() <= year_9999_ms &&
        duration_s * 1000 <= year_9999_ms - static_cast<double>(now_ms)))
    return "durationS and untilMs must not be negative, and must end before the year 10000";
  out.reason = in.reason();
  out.by = in.by();
  out.since_ms = now_ms;
  out.until_ms =
      duration_s > 0 ? now_ms + std::llround(duration_s * 1000) : std::llround(in.until_ms());
  out.source = guard::ban_source::api;
  return {};
}

// A product key calls these routes as a backend. It may change only the bans that such keys have
// made, and replace those for flapping, which end by themselves.
std::optional<failure> protect_ban(const provider& p, const request& r,
                                   std::string_view client_id) {
  if (r.by.is != role::backend) return {};
  const auto b = p.bans->find({.client_id = client_id});
  if (!b || (b->source == guard::ban_source::api && b->reason == "AddCustomAuthConnectBlack") ||
      (b->source == guard::ban_source::flapping && r.method == "POST"))
    return {};
  return error_response(403, "this ban was not made through the OpenAPI",
                        "an operator can lift it with `dunlin bans remove`");
}

task<Bans> list_bans(provider& p, request r) {
  const size_t most = r.number("max");
  const int64_t now = p.now_ms();
  std::vector<guard::ban> found;
  Bans out;
  const std::string& part = r.text("contains");
  const auto matches = [&part, ignores_case = r.is_true("ignoreCase")](std::string_view text) {
    return operate::has_part(text, part, ignores_case);
  };
  p.bans->visit_from(r.text("from"), [&](const guard::ban& b) {
    if (b.over(now) || !(matches(b.value) || matches(b.reason))) return true;
    if (found.size() < most)
      found.push_back(b);
    else
      out.set_next(clean(guard::ban_list::place_of(b)));
    return out.next().empty();
  });
  for (const guard::ban& b : found) fill(b, now, *out.add_bans());
  co_return out;
}

task<Ban> add_ban(provider& p, request r, Ban in) {
  guard::ban b;
  if (const auto wrong = read(in, p.now_ms(), b)) co_return error_response(400, *wrong, ban_form);
  if (const auto refusal = protect_ban(p, r, in.client_id())) co_return *refusal;
  if (b.by.empty()) b.by = r.by.key;
  const auto normal = guard::ban_list::normal_value(b.kind, b.value);
  if (normal) b.value = *normal;
  const auto stored = co_await callback<absl::Status>([&](auto& done) { p.bans->add(b, done); });
  if (!stored.ok()) co_return from_status(stored);
  Ban out;
  fill(b, b.since_ms, out);
  co_return out;
}

task<Done> remove_ban(provider& p, request r) {
  static constexpr std::pair<const char*, ban_kind> kinds[] = {{"clientId", ban_kind::client_id},
                                                               {"userName", ban_kind::user_name},
                                                               {"address", ban_kind::address}};
  const std::string &name = r.parameters.at("kind"), &value = r.parameters.at("value");
  if (const auto refusal = protect_ban(p, r, value)) co_return *refusal;
  const auto named = std::ranges::find_if(kinds, [&](const auto& k) { return name == k.first; });
  if (named == std::end(kinds))
    co_return error_response(
        404, "\"" + name + "\" is not a kind of ban",
        "/api/v1/bans/clientId/ID, .../userName/NAME or .../address/10.0.0.0%2F8");
  const auto stored = co_await callback<absl::Status>(
      [&](auto& done) { p.bans->remove(named->second, value, done); });
  if (!stored.ok()) co_return from_status(stored);
  co_return counted(1);
}

}  // namespace

void add_bans(router& r, provider& p) {
  if (p.bans == nullptr) return;
  r.add("GET", "/api/v1/bans", right::read, with(p, list_bans))
      .describe("The active bans; contains searches their values and reasons.")
      .query({param::text("contains").about("A part of the value or reason."),
              param::page_size(SIZE_MAX), param::cursor(), param::ignore_case()});
  r.add("POST", "/api/v1/bans", right::operate, with(p, add_ban))
      .describe("Adds a ban.", {201})
      .body("exactly one of clientId, userName and address", ban_form, with_numeric_expiry);
  r.add("DELETE", "/api/v1/bans/{kind}/{value}", right::operate, with(p, remove_ban))
      .describe("Removes a ban.");
}

}  // namespace dunlin::api
