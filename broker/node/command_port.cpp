#include "broker/node/command_port.hpp"

#include <future>

#include "base/completion_guard.hpp"
#include "broker/commands/disk_store.hpp"
#include "broker/modes/postgresql/commands/database_store.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"
#include "broker/session/command_link.hpp"
#include "broker/session/ownership/registry.hpp"
#include "rules/definition.hpp"
#include "rules/errors.hpp"
#include "rules/record.hpp"
#include "rules/trace_context.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

// Drops `task` if the client has no session on this node.
void run_in_session(const node_context& n, const std::string& client_id, session_task task) {
  caf::anon_send(n.registry_for(client_id),
                 registry_task{[client_id, task = std::move(task)](registry& r) mutable {
                   if (const registry_entry* e = r.find(client_id))
                     caf::anon_send(e->who, std::move(task));
                 }});
}

absl::StatusOr<std::vector<command::session_info>> describe_local_sessions(
    const node_context& n, const std::vector<std::string>& client_ids) {
  using infos = std::vector<command::session_info>;
  const auto complete = std::make_shared<std::promise<infos>>();
  auto future = complete->get_future();
  const auto found = std::make_shared<infos>(client_ids.size());
  completion_guard all([complete, found] { complete->set_value(std::move(*found)); });
  for (size_t i = 0; i < client_ids.size(); ++i)
    run_in_session(
        n, client_ids[i], {[all, found, i](session& s) {
          if (s.present_phase() < session::phase::closing)
            (*found)[i] = {true, s.connection() != nullptr, std::string(s.user().user_name)};
        }});
  all.reset();
  if (future.wait_for(std::chrono::seconds(5)) != std::future_status::ready)
    return absl::UnavailableError("the sessions did not respond in time");
  return future.get();
}

rules::store receipt_batch(std::span<const command::Record> all) {
  rules::store batch{{}, static_cast<uint32_t>(all.size())};
  for (const command::Record& r : all) {
    const std::string topic = receipt_topic(r), payload = to_json(r);
    rules::device_message m;
    m.topic = topic;
    m.payload = payload;
    m.client_id = r.client_id();
    m.qos = 1;
    m.born_ms = r.finished_ms();
    m.content_type = "application/json";
    const std::pair<std::string_view, std::string_view> context[] = {
        {"traceparent", r.traceparent()}, {"tracestate", r.tracestate()}};
    rules::for_each_trace_field(context, [&m](std::string_view name, std::string_view value) {
      m.user_properties.emplace_back(name, value);
    });
    rules::append_record(m, batch.records);
  }
  return batch;
}

}  // namespace

absl::Status command_port::open(const proto::Config& c, postgresql::database* database) {
  if (!c.commands().enabled()) return absl::OkStatus();
  database_ = database;
  auto store = database
                   ? command::open_in_database(*database)
                   : command::open_on_disk(c.node().data_dir() + '/' + command::folder_name,
                                           c.store(), [this](const auto& ids) {
                                             return describe_local_sessions(node_.context(), ids);
                                           });
  if (!store.ok()) return store.status();
  service_ = std::make_unique<command::service>(*std::move(store), static_cast<host&>(*this));
  node_.context().commands = service_.get();
  return absl::OkStatus();
}

void command_port::bind(const std::vector<rules::running_rule>& all) {
  const std::lock_guard lock(mutex_);
  rules_.clear();
  actors_.clear();
  for (const rules::running_rule& r : all) {
    std::vector<std::string> filters = rules::filters_of(r.config);
    std::erase_if(filters, std::not_fn(rules::is_receipt_filter));
    if (r.removed || !r.outbound || filters.empty()) continue;
    rules_.push_back({r.config.id(), std::move(filters)});
    actors_[r.config.id()] = r.outbound;
  }
}

void command_port::start() {
  if (service_) service_->start();
}

void command_port::drain() {
  if (service_) service_->drain(std::chrono::seconds(2));
}

std::shared_ptr<const proto::Commands> command_port::settings() const {
  const settings_ptr all = node_.shared_settings();
  return {all, &all->commands};
}

std::shared_ptr<const proto::Limits> command_port::limits() const {
  return node_.context().shared_limits();
}

std::vector<command::receipt_rule> command_port::receipt_rules() const {
  const std::lock_guard lock(mutex_);
  return rules_;
}

void command_port::send_receipts(const std::string& rule, std::span<const command::Record> all,
                                 std::function<void()> spooled) {
  give_to_rule(rule, receipt_batch(all), std::move(spooled));  // the sweep repeats them if it fails
}

// Nothing else keeps these receipts, so a full spool takes them too, unless its rule drops.
void command_port::send_unstored(std::vector<command::Record> all, std::function<void(bool)> done) {
  const auto records = std::make_shared<const std::vector<command::Record>>(std::move(all));
  const auto lacking = std::make_shared<std::atomic<size_t>>(0);
  const completion_guard answered([this, records, lacking, done = std::move(done)] {
    if (*lacking > 0) return done(false);
    for (const command::Record& r : *records) observe(command::event::finished, r);
    done(true);
  });
  for (const command::receipt_rule& rule : receipt_rules()) {
    std::vector<command::Record> owed;
    std::ranges::copy_if(*records, std::back_inserter(owed),
                         [&rule](const command::Record& r) { return rule.is_owed(r); });
    if (owed.empty()) continue;
    rules::store batch = receipt_batch(owed);
    batch.may_overfill = batch.may_drop = true;
    ++*lacking;
    give_to_rule(rule.id, std::move(batch), [answered, lacking] { --*lacking; });
  }
}

void command_port::give_to_rule(const std::string& rule, rules::store batch,
                                std::function<void()> spooled) {
  const std::lock_guard lock(mutex_);
  const auto found = actors_.find(rule);
  if (found == actors_.end()) return;
  spawn_function(node_.system(), [to = found->second, batch = std::move(batch),
                                  spooled = std::move(spooled)](function_actor* self) mutable {
    self->request(to, std::chrono::seconds(30), std::move(batch))
        .then([spooled](const rules::stored&) { spooled(); },
              [spooled](const caf::error& e) {
                if (e.category() == rules::error_category &&
                    static_cast<rules::ec>(e.code()) == rules::ec::dropped)
                  spooled();
              });
  });
}

void command_port::offer_to_session(std::shared_ptr<const command::offer> o) {
  const std::string client_id = o->record.client_id();
  run_in_session(node_.context(), client_id,
                 {[o = std::move(o)](session& s) { command_link::take(s, *o); }});
}

void command_port::wake_node(int32_t id, std::vector<std::string> client_ids) {
  const postgresql::cluster_view view = database_->view();
  const auto row = std::ranges::find(view.nodes, id, &postgresql::node_row::id);
  if (!node_.others() || row == view.nodes.end()) return;
  node_.context().reactors[0]->post([this, name = row->name, ids = std::move(client_ids)] {
    node_.others()->poke(name, {.commands_for = ids});
  });
}

void command_port::report_finished(std::vector<std::string> client_ids) {
  if (!node_.others()) return;
  node_.context().reactors[0]->post([this, ids = std::move(client_ids)] {
    node_.others()->poke("", {.commands_finished = ids});
  });
}

void command_port::observe(command::event what, const command::Record& r) {
  if (what == command::event::finished) ++finished_[r.state()];
  operate::observer* observer = node_.context().observer;
  if (!observer) return;
  // The session records a transmission, which may not follow the commit of its attempt.
  const operate::observer::command_facts c{r.id(), r.topic(), r.traceparent(), r.tracestate(),
                                           r.created_ms()};
  if (what == command::event::submitted)
    observer->record(
        c,
        {.what = "published", .reason = "command", .client_id = r.client_id(), .is_last = false});
  if (what == command::event::finished)
    observer->record(c, {command::name_of(r.state()), r.reason(), r.client_id()});
}

std::string command_port::metrics() const {
  using command::Record;
  using metrics::metric_type;
  if (!service_) return {};
  const command::totals total = service_->last_totals();
  metrics::text_writer w;
  w.family("dunlin_commands_total", metric_type::counter,
           "Commands that reached a final state on this node.");
  for (int s = Record::ACKNOWLEDGED; s < Record::State_ARRAYSIZE; ++s)
    w.sample({{"state", command::name_of(static_cast<Record::State>(s))}}, finished_[s].load());
  w.family("dunlin_commands_bytes", metric_type::gauge,
           "The size of all stored commands, as commands.bytes_max counts it. Each node reports "
           "the whole cluster.");
  w.sample({}, total.bytes);
  w.family("dunlin_commands_bytes_max", metric_type::gauge, "The value of commands.bytes_max.");
  w.sample({}, static_cast<double>(settings()->bytes_max()));
  w.family("dunlin_receipts_pending", metric_type::gauge,
           "Receipts that are not yet in the spool of every matching rule. Each node reports the "
           "whole cluster.");
  w.sample({}, total.receipts);
  return w.take();
}

}  // namespace dunlin
