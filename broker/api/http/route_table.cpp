#include "broker/api/http/route_table.hpp"

#include "base/log.hpp"
#include "broker/api/http/request_limits.hpp"

namespace dunlin::api {

namespace {

std::vector<std::string_view> split(std::string_view path) {
  std::vector<std::string_view> out;
  if (path.starts_with('/')) path.remove_prefix(1);
  for (;;) {
    const size_t n = path.find('/');
    out.push_back(path.substr(0, n));
    if (n == std::string_view::npos) return out;
    path.remove_prefix(n + 1);
  }
}

// `methods` are those that the path takes.
response no_route(const request& asked, const std::set<std::string>& methods) {
  if (methods.empty())
    return error_response(404, "there is no route " + asked.path, "GET /api/v1 lists the routes");
  std::string allow;
  for (const auto& m : methods) allow += (allow.empty() ? "" : ", ") + m;
  const bool is_sdk = asked.method == "POST" && asked.path == "/";
  auto r =
      error_response(405, "this method is not allowed for this path",
                     is_sdk ? "an Alibaba Cloud OpenAPI SDK must use the port of product.address"
                            : "allowed methods: " + allow);
  r.headers.emplace_back("Allow", allow);
  return r;
}

// For the console: a browser logs every 404 as an error, even one that the page expects.
bool prefers_null(const request& r) {
  const auto header = r.headers.find("prefer");
  return header != r.headers.end() && header->second == "not-found=null";
}

// Returns the first error in the query, or nothing.
std::optional<std::string> read_arguments(const route& declared, request& r) {
  for (const query_parameter& p : declared.parameters) {
    const bool is_given = r.query.contains(p.name);
    argument value{is_given, is_given ? r.query.at(p.name) : "", p.default_number};
    if (p.parse && (is_given || p.required))
      if (const auto error = p.parse(value)) return p.name + ' ' + *error;
    if (is_given) r.query[p.name] = value.text;  // parse() may have normalized it
    r.arguments[p.name] = std::move(value);
  }
  // Load balancers and browsers add parameters to probes and pages, and a signed call has its own.
  if (!declared.pattern.starts_with("/api/")) return {};
  for (const auto& [name, value] : r.query)
    if (!r.arguments.contains(name)) return "there is no parameter " + name;
  return {};
}

}  // namespace

route& router::add(std::string method, const std::string& pattern, right needs, handler h) {
  entry r{{std::move(method), pattern, needs}, {}, std::move(h.run)};
  r.request_type = h.request_type;
  r.response_type = h.response_type;
  for (const auto p : split(pattern)) {
    const bool parameter = p.starts_with('{') && p.ends_with('}');
    r.parts.push_back({parameter, std::string(parameter ? p.substr(1, p.size() - 2) : p)});
  }
  return routes_.emplace_back(std::move(r));
}

route& router::add(std::string method, const std::string& pattern, right needs,
                   std::function<task<response>(request)> run) {
  return add(
      std::move(method), pattern, needs,
      handler{[run = std::move(run)](const route&, request r) { return run(std::move(r)); }});
}

void router::add_all(router others, const precondition& check) {
  for (entry& r : others.routes_) {
    r.preconditions.insert(r.preconditions.begin(), check);
    routes_.push_back(std::move(r));
  }
}

std::vector<route> router::routes() const { return {routes_.begin(), routes_.end()}; }

std::optional<size_t> router::match(const entry& r, const std::vector<std::string_view>& path) {
  if (r.parts.size() != path.size()) return {};
  size_t literal = 0;
  for (size_t i = 0; i < path.size(); ++i) {
    if (r.parts[i].parameter ? path[i].empty() : r.parts[i].text != path[i]) return {};
    literal += !r.parts[i].parameter;
  }
  return literal;
}

const router::entry* router::find(const request& r, std::set<std::string>& methods) const {
  const auto path = split(r.path);
  // HAProxy's health check sends OPTIONS by default.
  const bool is_check = r.method == "OPTIONS" && (r.path == "/healthz" || r.path == "/readyz");
  const std::string method = r.method == "HEAD" || is_check ? "GET" : r.method;
  const entry* best = nullptr;
  size_t best_literal = 0;
  for (const auto& candidate : routes_) {
    const auto literal = match(candidate, path);
    if (!literal) continue;
    methods.insert(candidate.method);
    // A GET that takes messages from a queue has an effect, which HEAD may not have.
    if (r.method == "HEAD" && candidate.needs > right::read) continue;
    if (candidate.method != method || (best != nullptr && *literal <= best_literal)) continue;
    best = &candidate;
    best_literal = *literal;
  }
  return best;
}

std::string router::group_of(const request& r) const {
  std::set<std::string> methods;
  const entry* found = find(r, methods);
  if (found == nullptr) return "";
  if (found->is_publish && found->is_publish(r)) return request_limits::publishes;
  return found->method + ' ' + found->pattern;
}

demand router::needs(const request& r) const {
  std::set<std::string> methods;
  const entry* found = find(r, methods);
  if (found == nullptr) return {};
  demand all{found->needs};
  const auto path = split(r.path);
  for (size_t i = 0; i < path.size(); ++i)
    if (found->parts[i].parameter && found->parts[i].text == "topic" && i > 0 &&
        path[i - 1] == "queues")
      all.queue = percent_decode(path[i], false).value_or("");
  if (!found->retained_parameter.empty()) {
    const auto given = r.query.find(found->retained_parameter);
    all.retained = given == r.query.end() || given->second.empty() ? "#" : given->second;
  }
  return all;
}

task<response> router::check_and_run(const entry& found, request r) {
  for (const precondition& check : found.preconditions)
    if (const auto refusal = check(r)) co_return *refusal;
  if (const auto error = read_arguments(found, r))
    co_return error_response(400, *error, found.query_hint);
  co_return co_await found.run(found, std::move(r));
}

task<response> router::dispatch(request r) const {
  std::set<std::string> methods;
  const entry* best = find(r, methods);
  if (best == nullptr) co_return no_route(r, methods);
  const auto path = split(r.path);
  for (size_t i = 0; i < path.size(); ++i) {
    if (!best->parts[i].parameter) continue;
    auto value = percent_decode(path[i], false);
    if (!value)
      co_return response(error_response(400, "a % in the path is not followed by two hex digits"));
    r.parameters[best->parts[i].text] = std::move(*value);
  }
  const bool hides_404 = prefers_null(r) && !r.from_node;
  const bool is_change = changed_ && best->needs >= right::operate && !r.from_node;
  const request noted = is_change ? r : request{.method = {}, .path = r.path};

  result<response> handled = co_await attempt(check_and_run(*best, std::move(r)));
  if (!handled && !handled.error().exception.empty())
    log::error("api_handler_failed", {{"path", noted.path}, {"error", handled.error().exception}});
  response& answer = handled ? *handled : handled.error();
  if (is_change) changed_(noted, answer.status);
  if (hides_404 && answer.status == 404) answer = {200, "application/json", "null\n"};
  co_return std::move(answer);
}

void router::serve(request r, std::function<void(response)> done) const {
  start(dispatch(std::move(r)), [done = std::move(done)](result<response> answer) {
    done(std::move(answer ? *answer : answer.error()));
  });
}

}  // namespace dunlin::api
