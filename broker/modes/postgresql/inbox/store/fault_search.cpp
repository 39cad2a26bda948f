#include "broker/modes/postgresql/inbox/store/fault_search.hpp"

#include <utility>

#include "base/log.hpp"

namespace dunlin::inbox {
namespace {

// One step is under way at a time, and its callback keeps the search alive.
class fault_search : public std::enable_shared_from_this<fault_search> {
 public:
  fault_search(postgresql::database& db, failure_handler on_failure, divisible_call call)
      : db_(db), on_failure_(std::move(on_failure)), call_(std::move(call)) {}

  void run() {
    call_.run(failed_, {postgresql::call_mode::silent,
                        [self = shared_from_this()](const absl::Status& s) { self->begin(s); }});
  }

 private:
  using range = std::pair<size_t, size_t>;  // of parts
  using step = std::function<void(const absl::Status&)>;

  void begin(const absl::Status& error) {
    error_ = error;
    found_any_ = false;
    try_parts({0, 0}, [this](const absl::Status& without_parts) {
      if (!without_parts.ok()) return postpone();
      try_new_session([this](const absl::Status& control) {
        if (!control.ok()) return postpone();
        untried_ = {{0, call_.parts}};
        bisect();
      });
    });
  }

  // Each part gets another chance, because the database may be repaired by then.
  void postpone() {
    failed_ = {};
    call_.lane->postpone(error_, [self = shared_from_this()] { self->run(); });
  }

  void try_parts(range r, step next) {
    omitted_parts others(call_.parts, true);
    for (size_t i = r.first; i < r.second; ++i) others.set(i, failed_.contains(i));
    call_.run(others,
              {postgresql::call_mode::trial, [self = shared_from_this(), next = std::move(next)](
                                                 const absl::Status& s) { next(s); }});
  }

  void try_new_session(step next) {
    auto done = [self = shared_from_this(),
                 next = std::move(next)](const absl::StatusOr<postgresql::rows>& result) {
      if (!absl::IsCancelled(result.status())) next(result.status());
    };
    call_.lane->read_unconfirmed("exercise_session", {},
                                 {std::move(done), postgresql::call_mode::silent});
  }

  void bisect() {
    if (untried_.empty()) return found_any_ ? run() : postpone();
    const range r = untried_.back();
    untried_.pop_back();
    try_parts(r, [this, r](const absl::Status& error) {
      if (error.ok()) return bisect();
      if (r.second - r.first == 1 && !failed_.contains(r.first)) return confirm(r.first, error);
      if (r.second - r.first <= 1) return postpone();
      const size_t middle = (r.first + r.second) / 2;
      untried_.insert(untried_.end(), {{middle, r.second}, {r.first, middle}});
      bisect();
    });
  }

  // An error of the whole database may have begun during the search.
  void confirm(size_t part, const absl::Status& error) {
    try_new_session([this, part, error](const absl::Status& control) {
      control.ok() ? fail(part, std::string(error.message())) : postpone();
    });
  }

  void fail(size_t part, const std::string& error) {
    const suspect s = call_.session_of(part);
    auto noted = [this, self = shared_from_this(), part,
                  error](const absl::StatusOr<postgresql::rows>& result) {
      if (absl::IsCancelled(result.status())) return;
      if (!result.ok()) return postpone();
      const postgresql::row r = (*result)[0];
      if (r[2].boolean())
        log::error("session_call_failed",
                   {{"client_id", postgresql::to_label(r[1].bytes())},
                    {"why", error},
                    {"hint",
                     "the session is refused and gets no messages until the database is repaired; "
                     "`dunlin clients end` discards it"}});
      if (!r[0].is_null() && on_failure_) on_failure_(std::string(r[0].bytes()));
      if (failed_.empty()) failed_ = {call_.parts, false};
      failed_.set(part, true);
      found_any_ = true;
      bisect();
    };
    call_.lane->read(
        "note_failure",
        postgresql::parameters(db_.node_id(), s.id, s.queue, static_cast<int64_t>(s.position),
                               postgresql::bytea{s.client_id},
                               postgresql::text{postgresql::to_label(error)}),
        {std::move(noted), postgresql::call_mode::silent});
  }

  postgresql::database& db_;
  const failure_handler on_failure_;
  const divisible_call call_;
  omitted_parts failed_;
  absl::Status error_;
  std::vector<range> untried_;
  bool found_any_ = false;
};

}  // namespace

void run_without_failed_sessions(postgresql::database& db, failure_handler on_failure,
                                 divisible_call call) {
  std::make_shared<fault_search>(db, std::move(on_failure), std::move(call))->run();
}

}  // namespace dunlin::inbox
