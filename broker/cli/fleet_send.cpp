#include "broker/cli/fleet_send.hpp"

#include <deque>
#include <fstream>
#include <map>
#include <thread>

#include "base/read_at_most.hpp"
#include "broker/cli/client_file.hpp"
#include "broker/cli/fleet_topics.hpp"
#include "broker/cli/json_object.hpp"

namespace dunlin::commands {
namespace {

// Nothing: it has printed an error.
std::optional<client_file> load_client_file(const fleet_options& o) {
  const std::string name = printable(o.file);
  std::ifstream opened;
  if (o.file != "-") opened.open(o.file, std::ios::binary);
  std::istream& in = o.file == "-" ? std::cin : opened;
  auto bytes = in ? read_at_most(in, client_file::bytes_max) : std::nullopt;
  if (!bytes || in.bad()) {
    std::cerr << name << ": cannot be read, or is larger than " << (client_file::bytes_max >> 20)
              << " MiB\n";
    return {};
  }
  auto file =
      read_client_file(std::move(*bytes), o.column, [&name](size_t line, const std::string& what) {
        std::cerr << name + ':' + std::to_string(line) + ": " + printable(what) + '\n';
      });
  if (!file.ok()) {
    std::cerr << name << ':' << printable(std::string(file.status().message())) << '\n';
    return {};
  }
  std::cerr << name << ": " << file->ids.size() << (file->ids.size() == 1 ? " client" : " clients");
  if (file->header_line > 0) std::cerr << " below the header in line " << file->header_line;
  if (file->duplicates > 0) std::cerr << "; duplicates skipped: " << file->duplicates;
  if (file->comments > 0) std::cerr << "; comments skipped: " << file->comments;
  if (file->other_skipped > 0) std::cerr << "; other lines skipped: " << file->other_skipped;
  std::cerr << '\n';
  return *std::move(file);
}

// False: it has printed an error.
bool accepts_placeholders(const fleet_options& o, const api::CommandRequest& request,
                          const std::vector<std::string>& clients) {
  if (o.literal_topic) return true;
  if (const auto error = placeholder_error(request, clients)) {
    std::cerr << printable(*error) << '\n';
    return false;
  }
  if (has_partial_placeholder(request))
    std::cerr << "warning: a %c or %u within a level is sent as it is. Only a level that is "
                 "exactly %c becomes the client ID\n";
  return true;
}

class fleet_run {
 public:
  using clock = std::chrono::steady_clock;

  fleet_run(const node_command& node, std::vector<std::string> clients, std::string id,
            size_t parallel)
      : node_(node), id_(std::move(id)), parallel_(parallel) {
    targets_.reserve(clients.size());
    for (std::string& client : clients) targets_.push_back({std::move(client)});
  }

  fleet_run(const node_command& node, const api::CommandList& all, size_t parallel)
      : node_(node), parallel_(parallel) {
    for (const api::Command& c : all.commands())
      if (c.state() != "awaiting_reply") targets_.push_back({c.client_id(), c.command_id()});
  }

  void submit(api::CommandRequest request, bool has_own_topics) {
    request.set_keep_until_deadline(true);
    if (!has_own_topics) return change_all("PUT", same_body(api::to_request_json(request)));
    change_all("PUT", [&](const std::string& client) {
      return api::to_request_json(request_for_client(request, client));
    });
  }

  // Returns whether any client has the command.
  bool cancel() {
    is_cancelling_ = true;
    for (target& t : targets_) t.state = "not_cancelled";
    change_all("DELETE", same_body(""));
    request_all(phase::open, "GET", same_body(""));
    return std::ranges::any_of(targets_, [](const target& t) { return t.state != "not_found"; });
  }

  // It polls, because a long poll for each client would need as many connections.
  void await(clock::time_point until) {
    constexpr std::chrono::milliseconds pause_min{250};
    clock::duration pause = pause_min;
    while (!stopped_ && !in_phase(phase::open).empty() && clock::now() < until) {
      std::this_thread::sleep_until(std::min(until, clock::now() + pause));
      const auto began = clock::now();
      request_all(phase::open, "GET", same_body(""));
      pause = pause_min + (clock::now() - began);
    }
  }

  int report(const std::function<bool(const std::string& state)>& is_success) const {
    bool succeeded = !stopped_ && refusals_ == 0;
    const char* unit = id_.empty() ? "commands" : "clients";
    std::vector<row> rows{{"state", unit}};
    std::vector<json_object> states;
    for (const auto& [outcome, count] : counts()) {
      const auto& [state, reason] = outcome;
      succeeded &= is_success(state);
      rows.push_back({label_of(state, reason), std::to_string(count)});
      states.emplace_back().text("state", state).text("reason", reason).count("count", count);
    }
    json_object json;
    if (!id_.empty()) json.text("commandId", id_);
    json.count(unit, targets_.size());
    if (!is_cancelling_) json.count("repeated", repeated_);
    if (repeated_ > 0)
      std::cerr << repeated_ << " of " << targets_.size() << " already had this command\n";
    if (stopped_)
      std::cerr << "Stopped early. Repeat the run" << (id_.empty() ? "" : " with the same --id")
                << (is_cancelling_ ? ".\n" : "; it skips stored commands.\n");
    std::cout << (node_.json ? json.objects("states", states).line() : table(rows));
    return succeeded ? ok : failed;
  }

 private:
  static constexpr std::chrono::seconds progress_interval{1}, retry_pause{1}, outage_max{30};
  static constexpr size_t refusals_shown_max = 20;

  enum class phase : uint8_t { unsubmitted, open, ended };
  struct target {
    std::string client;
    std::string id = {};  // empty: that of the run
    std::string state = "not_submitted", reason = {};
    phase is = phase::unsubmitted;
  };
  using body_maker = std::function<std::string(const std::string& client)>;

  static body_maker same_body(std::string body) {
    return [body = std::move(body)](const std::string&) { return body; };
  }

  static std::string label_of(const std::string& state, const std::string& reason) {
    return printable(reason.empty() ? state : state + " (" + reason + ')');
  }

  std::string path_of(const target& t) const {
    return "/api/v1/clients/" + api::percent_encode(t.client) + "/commands/" +
           api::percent_encode(t.id.empty() ? id_ : t.id);
  }

  std::deque<size_t> in_phase(phase p) const {
    std::deque<size_t> found;
    for (size_t i = 0; i < targets_.size(); ++i)
      if (targets_[i].is == p) found.push_back(i);
    return found;
  }

  std::map<std::pair<std::string, std::string>, size_t> counts() const {
    std::map<std::pair<std::string, std::string>, size_t> all;
    for (const target& t : targets_) ++all[{t.state, t.reason}];
    return all;
  }

  void show_progress(phase p) {
    if (is_cancelling_ && p == phase::open) return;
    progress_at_ = clock::now() + progress_interval;
    const size_t done = targets_.size() - in_phase(p).size();
    if (std::exchange(shown_, {p, done}) == std::pair(p, done)) return;
    std::cerr << done << " of " << targets_.size()
              << (p == phase::open ? " finished\n"
                  : is_cancelling_ ? " processed\n"
                                   : " submitted\n");
  }

  static bool has_error(const api::http_reply& r, std::string_view text) {
    api::Error e;
    return !api::from_answer(r.body, e) && e.error() == text;
  }

  // False: it is an error.
  static bool take_cancellation(target& t, const api::http_reply& r) {
    if (r.status == 409) {  // too late; a query tells what became of it
      t.state = "unknown";
      t.is = phase::open;
      return true;
    }
    const bool is_absent = has_error(r, "the client has no command with this ID");
    if (api::Command now; !is_absent && (r.status / 100 != 2 || api::from_answer(r.body, now)))
      return false;
    t.state = is_absent ? "not_found" : r.status == 202 ? "withdrawn" : "cancelled";
    t.is = phase::ended;
    return true;
  }

  // Takes a response that a repetition would not change.
  void take(target& t, const api::http_reply& r) {
    const bool is_submission = t.is == phase::unsubmitted;
    const char* unchanged = is_cancelling_ ? "not_cancelled" : "not_submitted";
    if (is_submission && is_cancelling_ && take_cancellation(t, r)) return;
    if (api::Command now; r.status / 100 == 2 && !api::from_answer(r.body, now)) {
      if (is_submission && r.status == 200) ++repeated_;
      t.state = now.state();
      t.reason = now.reason();
      t.is = now.final() ? phase::ended : phase::open;
      return;
    }
    // These concern one client: other content, a client ID that is too long, a deleted record.
    if (r.status == 409 || r.status == 431 || (r.status == 404 && !is_submission)) {
      t.state = r.status == 409 ? "conflict" : is_submission ? unchanged : "unknown";
      t.is = phase::ended;
      if (++refusals_ > refusals_shown_max) return;
      std::cerr << printable(t.client) << ": ";
      refused(r);
      return;
    }
    if (is_submission) t.state = unchanged;
    if (!std::exchange(stopped_, true)) refused(r);
  }

  void change_all(const std::string& method, const body_maker& body) {
    if (targets_.empty()) return;
    // The first request goes alone. It finds the API key, and errors that all others would share.
    target& first = targets_[in_phase(phase::unsubmitted).front()];
    const auto reply = ask(node_, method, path_of(first), body(first.client));
    if (!node_.guessed) first.state = "unknown";
    if (!reply) {
      stopped_ = true;
    } else if (reply->status < 500) {
      take(first, *reply);
      if (first.is == phase::unsubmitted) return;
    }
    request_all(phase::unsubmitted, method, body);
  }

  // Sends the request for each target in that phase, and repeats it through a short outage.
  void request_all(phase p, const std::string& method, const body_maker& body) {
    api::parallel_calls calls(node_.url, node_.key, node_.trust, parallel_);
    std::deque<size_t> left = in_phase(p);
    auto answered_at = clock::now();
    bool pausing = false;
    while (calls.pending() > 0 || (!stopped_ && !left.empty())) {
      if (calls.pending() == 0 && std::exchange(pausing, false))
        std::this_thread::sleep_for(retry_pause);
      for (; !stopped_ && !pausing && !left.empty() && calls.pending() < parallel_;
           left.pop_front()) {
        const target& t = targets_[left.front()];
        calls.send(left.front(), method, path_of(t), body(t.client));
      }

      const auto [index, reply] = calls.next();
      if (reply.ok() && reply->status < 500) {
        answered_at = clock::now();
        take(targets_[index], *reply);
        if (answered_at >= progress_at_) show_progress(p);
        continue;
      }

      if (p == phase::unsubmitted) targets_[index].state = "unknown";
      left.push_back(index);
      stopped_ |= clock::now() - answered_at > outage_max;
      if (std::exchange(pausing, true)) continue;
      if (!stopped_) std::cerr << "retrying: ";
      if (reply.ok())
        refused(*reply);
      else
        std::cerr << std::string(reply.status().message()) << '\n';
    }
    show_progress(p);
  }

  const node_command& node_;
  const std::string id_;  // empty: each target has its own
  const size_t parallel_;
  std::vector<target> targets_;
  size_t repeated_ = 0, refusals_ = 0;
  bool stopped_ = false, is_cancelling_ = false;
  clock::time_point progress_at_ = clock::now() + progress_interval;
  std::pair<phase, size_t> shown_{phase::unsubmitted, 0};  // the last line of progress
};

}  // namespace

bool is_send_success(std::string_view state, const api::CommandRequest& request, bool has_waited) {
  if (!has_waited) return state != "dropped";
  return state == (request.response_topic().empty() ? "acknowledged" : "replied");
}

int send_to_fleet(const node_command& c, const fleet_options& o, const std::string& id,
                  const api::CommandRequest& request, std::chrono::seconds wait) {
  auto file = load_client_file(o);
  if (!file || !accepts_placeholders(o, request, file->ids)) return wrong_configuration;
  fleet_run run(c, std::move(file->ids), id, o.parallel);
  run.submit(request, !o.literal_topic && has_client_level(request));
  run.await(fleet_run::clock::now() + wait);
  return run.report(
      [&](const std::string& state) { return is_send_success(state, request, wait.count() > 0); });
}

int cancel_for_fleet(const node_command& c, const fleet_options& o, const std::string& id) {
  auto file = load_client_file(o);
  if (!file) return wrong_configuration;
  fleet_run run(c, std::move(file->ids), id, o.parallel);
  const bool is_known = run.cancel();
  if (!is_known)
    std::cerr << "none of these clients has the command " << printable(id)
              << ". Hint: dunlin commands list --open\n";
  return run.report([is_known](const std::string&) { return is_known; });
}

int cancel_listed(const node_command& c, const fleet_options& o, const api::CommandList& all) {
  fleet_run run(c, all, o.parallel);
  run.cancel();
  return run.report([](const std::string& state) { return state != "not_cancelled"; });
}

int show_fleet(const node_command& c, const fleet_options& o, const api::CommandRequest& request) {
  const auto file = load_client_file(o);
  if (!file || !accepts_placeholders(o, request, file->ids)) return wrong_configuration;
  if (c.json)
    std::cout
        << json_object().count("clients", file->ids.size()).texts("clientIds", file->ids).line();
  else
    for (const std::string& id : file->ids) std::cout << printable(client_file_line(id)) << '\n';
  std::cerr << "dry run: nothing was changed\n";
  return ok;
}

}  // namespace dunlin::commands
