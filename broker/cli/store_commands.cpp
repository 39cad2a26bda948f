#include "broker/cli/store_commands.hpp"

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <memory>
#include <utility>

#include "base/crypto.hpp"
#include "base/json_string.hpp"
#include "base/utf8.hpp"
#include "broker/cli/json_object.hpp"
#include "broker/cli/store_backup.hpp"
#include "broker/cli/store_import.hpp"
#include "broker/cli/store_repair.hpp"
#include "broker/cli/text.hpp"
#include "broker/modes/disk/store/inspection.hpp"
#include "broker/modes/disk/store/restore_mark.hpp"
#include "broker/routing/store/records.hpp"
#include "storage/copy_database.hpp"
#include "storage/data_format.hpp"

namespace dunlin::commands {
namespace {

using store_ptr = std::unique_ptr<store::inspection>;

// Null: it has said why.
store_ptr look_into(const loaded_config& c) {
  if (c.values.store().sessions() == proto::Store::MEMORY)
    std::cerr << "store.sessions is memory: the node does not use what is in these files\n";
  if (c.values.store().sessions() == proto::Store::POSTGRESQL)
    std::cerr << "store.sessions is postgresql: the node does not use what is in these files\n";
  auto i = store::inspection::of(c.values.node().data_dir() + "/" + store::folder_name);
  if (i.ok()) return std::move(*i);
  std::cerr << i.status().message() << '\n';
  return {};
}

struct queue_size {
  uint64_t messages = 0, bytes = 0;
};
queue_size size_of(const store::stored_session& s) {
  queue_size size{s.messages.size()};
  for (const core::delivery& d : s.messages) size.bytes += d.msg->footprint();
  for (const auto& m : s.waiting) {
    size.messages += core::messages_of(m.number);
    size.bytes += m.bytes;
  }
  return size;
}

// Without the records of those that were removed.
std::ptrdiff_t retained_in(const store::inspection& i) {
  return std::ranges::count_if(i.kept().retained,
                               [](const auto& m) { return !m->payload().empty(); });
}

size_t sessions_in(store::inspection& i) {
  return static_cast<size_t>(std::ranges::count_if(
      i.sessions(), [](const store::stored_session& s) { return !store::is_for_groups(s.head); }));
}

// A client ID, or "$share/GROUP/FILTER".
const std::string& queue_owner(const store::stored_session& s) {
  return store::is_for_groups(s.head) && !s.subscriptions.empty() ? s.subscriptions.front().first
                                                                  : s.head.client_id;
}

// -- check --------------------------------------------------------------------

int check(const loaded_config& c, bool json) {
  const store_ptr i = look_into(c);
  if (!i) return failed;
  std::vector<std::string> faults = i->faults();
  for (std::string& error : verify_databases(c.values)) faults.push_back(std::move(error));
  uint64_t messages = 0;
  for (const store::stored_session& s : i->sessions()) {
    const uint64_t all = size_of(s).messages;
    uint64_t lost = 0;
    i->for_each_message(s, [&lost](const core::delivery& d) { lost += d.msg ? 0 : 1; });
    messages += all;
    if (lost > 0)
      faults.push_back("queue of " + printable(queue_owner(s)) + ": " + std::to_string(lost) +
                       " of " + std::to_string(all) + " messages cannot be read");
  }
  if (json) {
    std::cout << json_object()
                     .flag("ok", faults.empty())
                     .texts("errors", faults)
                     .count("sessions", sessions_in(*i))
                     .count("messages", messages)
                     .count("retainedMessages", retained_in(*i))
                     .line();
    return faults.empty() ? ok : failed;
  }
  for (const auto& f : faults) std::cout << f << '\n';
  std::cout << (faults.empty() ? "ok: " : "damaged: ") << sessions_in(*i) << " sessions, "
            << messages << " messages, " << retained_in(*i) << " retained messages\n";
  if (!faults.empty())
    std::cerr << "Hint: the node repairs unreadable blocks by itself. For anything more, restore a "
                 "backup or run `dunlin store repair` (docs/operate/storage.md)\n";
  return faults.empty() ? ok : failed;
}

// -- stats --------------------------------------------------------------------

int stats(const loaded_config& c, bool json) {
  constexpr size_t longest_max = 10;
  const store_ptr i = look_into(c);
  if (!i) return failed;
  std::vector<std::pair<queue_size, const store::stored_session*>> queues;
  queue_size total;
  for (const store::stored_session& s : i->sessions()) {
    queues.emplace_back(size_of(s), &s);
    total.messages += queues.back().first.messages;
    total.bytes += queues.back().first.bytes;
  }
  const auto end =
      queues.begin() + static_cast<std::ptrdiff_t>(std::min(longest_max, queues.size()));
  std::partial_sort(queues.begin(), end, queues.end(), [](const auto& a, const auto& b) {
    return a.first.messages > b.first.messages;
  });
  if (json) {
    std::vector<json_object> longest;
    for (auto q = queues.begin(); q != end && q->first.messages > 0; ++q)
      longest.emplace_back()
          .text("clientId", queue_owner(*q->second))
          .count("messages", q->first.messages)
          .count("bytes", q->first.bytes)
          .count("offlineSinceMs", q->second->head.offline_since_ms);
    std::cout << json_object()
                     .count("sessions", sessions_in(*i))
                     .count("messages", total.messages)
                     .count("bytes", total.bytes)
                     .count("retainedMessages", retained_in(*i))
                     .count("delayedMessages", i->kept().delayed.size())
                     .count("wills", i->kept().wills.size())
                     .objects("longestQueues", longest)
                     .line();
    return ok;
  }
  std::cout << table({{"sessions", std::to_string(sessions_in(*i))},
                      {"queued messages", std::to_string(total.messages), bytes(total.bytes)},
                      {"retained messages", std::to_string(retained_in(*i))},
                      {"delayed messages", std::to_string(i->kept().delayed.size())},
                      {"wills", std::to_string(i->kept().wills.size())}});
  std::vector<row> rows{{"longest queues", "messages", "bytes", "offline since"}};
  for (auto q = queues.begin(); q != end && q->first.messages > 0; ++q)
    rows.push_back({printable(queue_owner(*q->second)), std::to_string(q->first.messages),
                    bytes(q->first.bytes),
                    q->second->head.offline_since_ms
                        ? utc(static_cast<double>(q->second->head.offline_since_ms))
                    : store::is_for_groups(q->second->head) ? "-"
                                                            : "connected"});
  if (rows.size() > 1) std::cout << '\n' << table(rows);
  return ok;
}

// -- export -------------------------------------------------------------------

void add(std::string& line, const char* name, std::string_view value) {
  line += line.size() > 1 ? ",\"" : "\"";
  line += name;
  line += "\":";
  append_json_string(line, value);
}
void add(std::string& line, const char* name, uint64_t value) {
  line += line.size() > 1 ? ",\"" : "\"";
  line += name;
  line += "\":" + std::to_string(value);
}

std::string message_line(const char* kind, std::string_view client_id, const mqtt::message& m) {
  std::string line = "{";
  add(line, "kind", kind);
  if (!client_id.empty()) add(line, "client_id", client_id);
  add(line, "topic", m.topic());
  add(line, "qos", m.qos());
  if (utf8_valid(m.payload()))
    add(line, "payload", m.payload());
  else
    add(line, "payload_base64", crypto::to_base64(m.payload()));
  if (m.expires_ms() != mqtt::message::never)
    add(line, "expires", utc(static_cast<double>(m.expires_ms())));
  return line + "}\n";
}

// Returns how many of its messages cannot be read.
size_t export_session(store::inspection& i, const store::stored_session& s) {
  std::string line = "{";
  add(line, "kind", "session");
  add(line, "client_id", s.head.client_id);
  if (!s.head.user_name.empty()) add(line, "user", s.head.user_name);
  add(line, "expiry_s", s.head.expiry_s);
  line += ",\"subscriptions\":[";
  for (const auto& [filter, subscription] : s.subscriptions) {
    if (line.back() != '[') line += ',';
    std::string one = "{";
    add(one, "filter", filter);
    add(one, "qos", subscription.options.qos);
    line += one + "}";
  }
  std::cout << line << "]}\n";
  size_t lost = 0;
  i.for_each_message(s, [&](const core::delivery& d) {
    if (d.msg)
      std::cout << message_line("message", s.head.client_id, *d.msg);
    else
      ++lost;
  });
  return lost;
}

int export_all(const loaded_config& c, const std::string& client_id) {
  std::signal(SIGPIPE, SIG_IGN);  // whoever reads may have seen enough
  const store_ptr i = look_into(c);
  if (!i) return failed;
  bool found = false;
  size_t faults = i->faults().size();
  const auto result = [&faults] {
    if (faults > 0)
      std::cerr << "the store is damaged, so this output is incomplete. Hint: dunlin store check\n";
    return faults > 0 ? failed : ok;
  };
  for (const store::stored_session& s : i->sessions()) {
    if (!std::cout || (!client_id.empty() && s.head.client_id != client_id)) continue;
    faults += export_session(*i, s);
    found = true;
  }
  if (!client_id.empty()) {
    if (!found) std::cerr << "there is no stored session of " << printable(client_id) << '\n';
    return found ? result() : failed;
  }
  for (const mqtt::message_ptr& m : i->kept().retained)
    if (!m->payload().empty()) std::cout << message_line("retained", "", *m);
  for (const store::delayed_message& d : i->kept().delayed)
    std::cout << message_line("delayed", d.from.client_id.view(), *d.msg);
  for (const store::kept_will& w : i->kept().wills)
    std::cout << message_line("will", w.client_id, *w.what.msg);
  return result();
}

// -- restored -----------------------------------------------------------------

absl::Status mark_stopped_store(const proto::Config& config) {
  const std::string path = config.node().data_dir() + "/" + store::folder_name;
  if (config.store().sessions() == proto::Store::POSTGRESQL)
    return absl::FailedPreconditionError(
        "store.sessions is postgresql. Hint: run `dunlin database restored`");
  if (std::error_code none; !std::filesystem::exists(path + "/CURRENT", none))
    return absl::NotFoundError(path +
                               ": there is no store. Hint: name the data directory with "
                               "--config FILE or --set node.data_dir=DIRECTORY");
  if (is_open_elsewhere(path))
    return absl::FailedPreconditionError(path +
                                         ": a node uses this directory. Hint: stop it first");
  return store::add_restore_mark(path);
}

int mark_store_restored(const proto::Config& config, bool json) {
  if (const auto s = mark_stopped_store(config); !s.ok()) {
    std::cerr << s.message() << '\n';
    return failed;
  }
  if (json)
    std::cout << json_object().text("marked", config.node().data_dir()).line();
  else
    std::cout << config.node().data_dir()
              << " is marked as restored: each client will get Session Present 0 once\n";
  return ok;
}

// Adds a command that runs only on data whose form this version knows.
CLI::App& add_command(command_line& c, CLI::App& store, const char* name, const char* help,
                      std::function<int(const loaded_config&)> run) {
  return c.configured(store, name, help, [run = std::move(run)](const loaded_config& l) {
    const auto s = storage::check_format(l.values.node().data_dir());
    if (!s.ok()) {
      std::cerr << s.message() << '\n';
      return wrong_configuration;
    }
    const storage::copies_in_use in_use(l.values.node().data_dir());
    return run(l);
  });
}

}  // namespace

void add_store_commands(command_line& c) {
  CLI::App& store = c.group("store", "inspect, back up, repair or import a node's data directory");
  c.with_json(add_command(c, store, "check",
                          "verify all databases; the exit code is 1 if one is corrupt",
                          [&c](const loaded_config& l) { return check(l, c.json()); }));
  c.with_json(add_command(c, store, "stats", "count what is stored, and show the longest queues",
                          [&c](const loaded_config& l) { return stats(l, c.json()); }));
  const auto client_id = std::make_shared<std::string>();
  c.with_json(
       add_command(c, store, "export", "print sessions and messages, one JSON object per line",
                   [client_id](const loaded_config& l) { return export_all(l, *client_id); }))
      .add_option("CLIENT", *client_id, "only the session of this client, with its messages");
  c.with_json(add_command(
      c, store, "repair", "rebuild the damaged databases of a stopped node, and print what is lost",
      [&c](const loaded_config& l) { return repair_databases(l.values, c.json()); }));
  const auto to = std::make_shared<std::string>();
  c.with_json(
       add_command(c, store, "backup", "copy everything in node.data_dir while the node runs",
                   [&c, to](const loaded_config& l) { return back_up(l.values, *to, c.json()); }))
      .add_option("DIRECTORY", *to, "a new directory")
      ->required();
  c.with_json(add_command(
      c, store, "restored",
      "after restoring a snapshot or an archive: make clients subscribe again",
      [&c](const loaded_config& l) { return mark_store_restored(l.values, c.json()); }));
  const auto folders = std::make_shared<std::vector<std::string>>();
  const auto force = std::make_shared<bool>(false);
  CLI::App& import = c.with_json(c.configured(
      store, "import", "copy the data of stopped disk-mode nodes into store.postgresql.url",
      [&c, folders, force](const loaded_config& l) {
        return import_folders(l.values, *folders, {.force = *force, .json = c.json()});
      }));
  import.add_option("DIRECTORY", *folders, "the node.data_dir of each node")->required();
  import.add_flag("--force", *force,
                  "import even if messages for rules or other nodes are left behind");
}

}  // namespace dunlin::commands
