#include "broker/node/backends/backend.hpp"

#include <absl/strings/str_cat.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <caf/all.hpp>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <future>
#include <set>
#include <thread>
#include <utility>

#include "base/log.hpp"
#include "broker/config/connectors.hpp"
#include "broker/config/rule_json.hpp"
#include "broker/node/backends/actor_task.hpp"
#include "broker/node/backends/bridge_owner.hpp"
#include "broker/node/backends/missing_connector.hpp"
#include "broker/routing/admission/rule_gate.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "rules/definition.hpp"
#include "rules/filtered_counts.hpp"
#include "rules/rocketmq/queue.hpp"
#include "rules/spool_messages.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

rules::rule_status unresponsive(const proto::Rule& r) {
  rules::rule_status s;
  rules::show_definition(r, s);
  s.type = r.type() == proto::Rule::OUTBOUND  ? "outbound"
           : r.type() == proto::Rule::INBOUND ? "inbound"
                                              : "status";
  s.state = "unresponsive";
  return s;
}

// The shards apply a new condition at once, while the rule may still finish its requests.
void add_filtered(const rules::running_rule& r, rules::rule_status& to) {
  to.condition = r.config.condition();
  if (!r.filtered) return;
  to.no_match = r.filtered->total(rules::filter_reason::no_match);
  to.not_json = r.filtered->total(rules::filter_reason::not_json);
  to.too_large = r.filtered->total(rules::filter_reason::too_large);
}

// Also adds the removed rules that have left any.
void add_letter_counts(const rules::spool& store, std::vector<rules::rule_status>& all) {
  for (const auto& [id, letters] : store.count_all_dead_letters()) {
    auto rule = std::ranges::find(all, id, &rules::rule_status::id);
    if (rule == all.end()) {
      if (letters.messages == 0) continue;
      rule = all.emplace(all.end());
      rule->id = id;
      rule->state = "removed";
    }
    rule->dead_letters_kept = letters.messages;
    rule->dead_letters_dropped = letters.dropped;
  }
}

// `r` belongs to the task that waits for all rules.
api::task<rules::rule_status> ask_for_status(function_actor* self, const rules::running_rule& r) {
  co_return co_await api::callback<rules::rule_status>([&](auto& done) {
    const auto ask = [&](const auto& actor) {
      self->request(actor, backend::describe_timeout, rules::describe{})
          .then([done](const rules::rule_status& s) { done(s); },
                [done, config = r.config](const caf::error&) { done(unresponsive(config)); });
    };
    if (r.outbound) ask(r.outbound);
    if (r.inbound) ask(r.inbound);
    if (r.status) ask(r.status);
  });
}

// False: not all of them have ended in that time.
bool wait_for_end(caf::actor_system& system, std::vector<caf::actor> all,
                  std::chrono::milliseconds at_most) {
  auto ended = std::make_shared<std::promise<void>>();
  auto over = ended->get_future();
  // Held here: what it monitors does not keep the actor that waits alive.
  auto waits =
      spawn_function(system, [all = std::move(all), ended](function_actor* self) -> caf::behavior {
        self->set_down_handler(
            [self, ended, due = std::make_shared<size_t>(all.size())](const caf::down_msg&) {
              if (--*due > 0) return;
              ended->set_value();
              self->quit();
            });
        for (const auto& a : all) self->monitor(a);
        return {[](const rules::stop&) {}};
      });
  return over.wait_for(at_most) == std::future_status::ready;
}

}  // namespace

absl::Status prepare_data_dir(const std::string& path) {
  std::error_code e;
  std::filesystem::create_directories(path, e);
  const std::string probe = path + "/.writable";
  const int fd = e ? -1 : ::open(probe.c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
  if (fd < 0)
    return absl::PermissionDeniedError(
        absl::StrCat("node.data_dir: ", path, ": ", e ? e.message() : std::strerror(errno),
                     ". Hint: choose a directory that this user may write, or change its owner"));
  ::close(fd);
  ::unlink(probe.c_str());
  return absl::OkStatus();
}

backend::backend(const config& started, node_context& n, caf::actor_system& system,
                 rules::ingress_actor ingress, rules::command_sink commands,
                 std::shared_ptr<rules::spool> shared_spool)
    : started_(started),
      system_(system),
      amqp_(n, system, ingress),
      rules_(
          system,
          {started.node().data_dir(), started.store(), std::move(shared_spool), std::move(commands),
           [&n, is_clustered = started.has_cluster()] {
             return is_clustered && n.inboxes && !n.inboxes->has_lease();
           },
           [&n] { return std::make_shared<rule_gate>(n); }},
          std::move(ingress)) {}

backend::connection backend::connection_of(const config& c) {
  const auto settings = configuration::rocketmq_settings_of(c.rocketmq());
  return {settings.value_or(c.rocketmq()).SerializeAsString(),
          rules::read_tls_files(c.rocketmq().tls())};
}

absl::Status backend::prepare_embedded_queue() {
  if (!embedded_ && configuration::has_servers(started_.rocketmq()))
    return absl::FailedPreconditionError(
        "rocketmq.endpoint: the node was started with RocketMQ and has no embedded queue. Hint: "
        "restart it without an endpoint");
  next_connection_ = {};
  next_queue_ = embedded_;
  if (embedded_) return absl::OkStatus();
  auto opened = rules::open_embedded_queue({.path = started_.node().data_dir() + "/queue",
                                            .limits = started_.embedded_queue(),
                                            .sync = started_.store()});
  if (!opened.ok()) return opened.status();
  next_queue_ = embedded_ = *opened;
  return absl::OkStatus();
}

absl::Status backend::prepare(const config& wanted) {
  if (auto s = rules_.prepare(wanted.rules()); !s.ok()) return s;
  auto connectors = connectors_.changed_to(wanted);
  if (!connectors.ok()) return connectors.status();
  next_connectors_ = std::move(*connectors);
  amqp_.listen(wanted.listeners());  // before the listeners change
  if (!configuration::has_servers(wanted.rocketmq())) return prepare_embedded_queue();
  if (wanted.rocketmq().endpoint().empty()) {
    next_connection_ = {};
    next_queue_ = nullptr;  // with name servers, each rule has a queue of its own
    return absl::OkStatus();
  }
  const auto settings = configuration::rocketmq_settings_of(wanted.rocketmq());
  if (!settings.ok()) return settings.status();
  next_connection_ = connection_of(wanted);
  next_queue_ = next_connection_ == connection_
                    ? queue_
                    : closed_aside(rules::make_rocketmq_queue(*settings));
  return absl::OkStatus();
}

void backend::put_in_force(const config& wanted) {
  queue_ = std::exchange(next_queue_, nullptr);
  connectors_ = std::exchange(next_connectors_, {});
  connection_ = std::move(next_connection_);
  const connector_set::host host = connector_host();
  rules_.put_in_force(wanted.rules(), [&](const proto::Rule& r) {
    const bool shared = r.connector().empty() && wanted.rocketmq().name_servers_size() == 0;
    if (configuration::lacks_connector(r, wanted))
      return std::shared_ptr<rules::message_queue>(std::make_shared<missing_connector>(r));
    return shared ? queue_ : connectors_.queue_for(r, host);
  });
  release_unused_queues();
  rules::rule_list of_default_queue;
  for (const auto& r : wanted.rules())
    if (r.connector().empty()) *of_default_queue.Add() = r;
  const auto receivers = connectors_.amqp_receivers(of_default_queue, host);
  amqp_.use(std::move(of_default_queue), queue_, receivers);
}

connector_set::host backend::connector_host() {
  return {started_.node().name(), started_.node().data_dir(), [this](const auto& rule, auto done) {
            ask_bridge_owner(others_, rule, std::move(done));
          }};
}

void backend::release_unused_queues() {
  std::set<std::pair<std::string, std::string>> used;
  for (const auto& r : rules_.all()) used.emplace(r.config.connector(), r.config.id());
  connectors_.release([&](const auto& name, const auto& id) { return !used.contains({name, id}); });
}

bool backend::end_settled_rules() {
  next_connectors_ = {};  // a refused reload leaves references to the queues there
  const size_t ended = rules_.end_settled([this](const proto::Rule& r) {
    if (r.connector().empty() && queue_) return queue_;
    connectors_.release([&](const auto&, const auto& id) { return id == r.id(); });
    return connectors_.queue_for(r, connector_host());
  });
  if (ended > 0) release_unused_queues();
  return ended > 0;
}

bool backend::certificates_changed(const config& now) const {
  if (connectors_.files_changed(now)) return true;
  return !now.rocketmq().endpoint().empty() && !(connection_of(now) == connection_);
}

api::task<std::vector<rules::rule_status>> backend::describe_rules() const {
  const auto running = rules_.all();
  const auto left = rules_.left_on_disk();
  const auto store = rules_.store();
  std::vector<rules::rule_status> all;
  if (!running.empty())
    all = co_await run_in_actor(system_, [&](function_actor* self) {
      return api::when_all(running, [self](const auto& r) { return ask_for_status(self, r); });
    });
  for (size_t i = 0; i < all.size(); ++i) add_filtered(running[i], all[i]);
  std::erase_if(all, [](const auto& s) { return s.state == "removed"; });
  all.insert(all.end(), left.begin(), left.end());
  if (store) add_letter_counts(*store, all);
  co_return all;
}

void backend::end_commands(std::chrono::steady_clock::time_point until) {
  rules_.serve(false);
  wait_while_any([](const auto& r) { return r.type == "inbound" && r.lag > 0; }, until);
}

void backend::empty_spools(std::chrono::steady_clock::time_point until) const {
  wait_while_any(
      [](const auto& r) { return r.type != "inbound" && r.state == "running" && r.lag > 0; },
      until);
}

void backend::wait_while_any(is_busy busy, std::chrono::steady_clock::time_point until) const {
  constexpr std::chrono::milliseconds ask_every{50};
  for (bool any = !rules().empty(); any && std::chrono::steady_clock::now() < until;) {
    const auto answer = std::make_shared<std::promise<bool>>();
    api::start(describe_rules(), [answer, busy](const auto& all) {
      answer->set_value(all && std::ranges::any_of(*all, busy));
    });
    any = answer->get_future().get();
    if (any) std::this_thread::sleep_for(ask_every);
  }
}

void backend::stop(std::chrono::milliseconds at_most) {
  amqp_.stop(!embedded_ || queue_ != embedded_);
  std::vector<caf::actor> waiting;
  auto stop = [&](const auto& rule) {
    if (!rule) return;
    waiting.push_back(caf::actor_cast<caf::actor>(rule));
    caf::anon_send(rule, rules::stop{});
  };
  for (const auto& r : rules_.all()) {
    stop(r.outbound);
    stop(r.inbound);
    stop(r.status);
  }
  if (!waiting.empty() && !wait_for_end(system_, std::move(waiting), at_most))
    log::warn("rules_still_busy", {{"hint", "their unsent messages remain in their spools"}});
  rules_.close();
  connectors_.close();
  if (queue_) queue_->close();
  if (embedded_ && embedded_ != queue_) embedded_->close();
}

}  // namespace dunlin
