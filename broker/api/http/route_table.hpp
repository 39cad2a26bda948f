// Finds the handler for a method and a path. Pure: no network, no threads.
//
//   router r;
//   r.add("GET", "/api/v1/rules/{id}", right::read, with(p, show_rule));  // r.parameters["id"]
//   const response answer = co_await r.dispatch(request);
// A literal part wins over a {parameter}. An unknown path is answered with 404, a path that has
// other methods only with 405 and Allow. HEAD is answered as GET where the caller needs no right
// but to read.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/api/http/route.hpp"

namespace dunlin::api {

// What the caller of a request needs.
struct demand {
  right needs = right::none;
  std::optional<std::string> queue = {};     // that the route is about
  std::optional<std::string> retained = {};  // the filter of the retained messages that it reads
};

class router {
 public:
  // Returns the response to a request that cannot be served, or nothing.
  using precondition = std::function<std::optional<failure>(const request&)>;

  // The result takes the rest of the declaration (route.hpp). It is valid until the next addition.
  route& add(std::string method, const std::string& pattern, right needs, handler h);
  // For a handler that is no part of the documented API, and takes the request as it is.
  route& add(std::string method, const std::string& pattern, right needs,
             std::function<task<response>(request)> run);
  // Adds the routes of `others`. `check` runs before their own preconditions and query checks.
  void add_all(router others, const precondition& check);
  std::vector<route> routes() const;
  // What the route of this request needs. Anybody may learn that there is none.
  demand needs(const request& r) const;
  // Its group in request_limits, such as "GET /api/v1/rules/{id}"; empty if it has no route.
  std::string group_of(const request& r) const;
  // Gets each request that needs the right to operate or more, with the status of its answer; but
  // not those of other nodes, which have told it themselves.
  void on_change(std::function<void(const request&, int status)> f) { changed_ = std::move(f); }
  // Fills in the parameters and calls the handler. It never fails: a failure is its response. The
  // router must outlive the task.
  task<response> dispatch(request r) const;
  // The same for a caller that is no task. `done` runs on any thread; see start().
  void serve(request r, std::function<void(response)> done) const;

 private:
  struct part {
    bool parameter;
    std::string text;
  };
  struct entry : route {
    std::vector<part> parts;
    handler::function run;
    std::vector<precondition> preconditions = {};
  };
  // The number of literal parts that match, or nothing.
  static std::optional<size_t> match(const entry& r, const std::vector<std::string_view>& path);
  // The route of a request, or null. `methods` gets all methods that its path takes.
  const entry* find(const request& r, std::set<std::string>& methods) const;
  static task<response> check_and_run(const entry& found, request r);

  std::vector<entry> routes_;
  std::function<void(const request&, int status)> changed_;
};

}  // namespace dunlin::api
