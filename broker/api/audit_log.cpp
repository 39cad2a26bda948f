#include "broker/api/audit_log.hpp"

#include <google/protobuf/struct.pb.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>

#include "base/json_limits.hpp"
#include "base/log.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/operate/text_search.hpp"

namespace dunlin::api {

namespace {

enum audit_kind : uint8_t { audit_change, audit_secret_read, audit_token };
constexpr const char* audit_kinds[] = {"change", "secret_read", "token"};

// Nothing: the request is not recorded.
std::optional<audit_kind> audit_kind_of(const request& r) {
  if (r.path == "/api/v1/tokens") return audit_token;
  if (r.path == "/api/v1/tokens/check") return {};
  if (r.method != "GET") return audit_change;
  if (r.path.ends_with("/grants") && std::ranges::count(r.path, '/') == 5) return {};
  for (const char* with_secrets : {"/api/v1/users/", "/api/v1/devices/", "/api/v1/identities/",
                                   "/api/v1/catalog/items", "/api/v1/export/"})
    if (r.path.starts_with(with_secrets)) return audit_secret_read;
  return {};
}

std::string cut(const std::string& text) {
  constexpr size_t bytes_max = 500;
  return clean(text.substr(0, bytes_max));
}

std::string subject_of(const request& r) {
  if (r.method == "DELETE") return r.query.contains("filter") ? r.query.at("filter") : "";
  if (r.path.starts_with("/api/v1/import/")) return {};  // too large to parse again
  // Refused requests are recorded too, so this body may come from anybody.
  constexpr json_limits limits{.bytes_max = json_document_limits.bytes_max,
                               .values_max = json_token_limits.values_max};
  google::protobuf::Struct body;
  if (exceeded_json_limit(r.body, limits) || from_answer(r.body, body)) return {};
  if (r.path == "/api/v1/tokens") {
    std::string filters;
    for (const auto& f : (*body.mutable_fields())["filters"].list_value().values())
      filters += (filters.empty() ? "" : ", ") + f.string_value();
    return filters;
  }
  for (const char* name : {"clientId", "client_id", "name", "userName", "user_name", "address",
                           "id", "filter", "role"})
    if (const auto f = body.fields().find(name);
        f != body.fields().end() && !f->second.string_value().empty())
      return f->second.string_value();
  return {};
}

// A serial is the time in microseconds, raised where necessary to be unique.
void identify_entry(const std::string& node, int64_t& last_serial, AuditEntry& e) {
  constexpr size_t digits = 17;
  last_serial = std::max(last_serial + 1, static_cast<int64_t>(e.at_ms()) * 1000);
  std::string id = std::to_string(last_serial);
  id.insert(0, digits - std::min(digits, id.size()), '0');
  e.set_node(clean(node));
  e.set_id(id + '-' + e.node());
}

}  // namespace

std::string searched_text(const AuditEntry& e) {
  return clean(e.key() + ' ' + e.address() + ' ' + e.node() + ' ' + e.method() + ' ' +
               percent_decode(e.path(), false).value_or(e.path()) + ' ' + e.subject());
}

bool audit_query::matches(const AuditEntry& e) const {
  return (kind.empty() || e.kind() == kind) && (before.empty() || e.id() < before) &&
         (contains.empty() || operate::has_part(searched_text(e), contains, ignores_case));
}

void identify_entries(const std::string& node, Audit& all) {
  int64_t last_serial = 0;
  for (int i = all.changes_size() - 1; i >= 0; --i)
    if (all.changes(i).id().empty()) identify_entry(node, last_serial, *all.mutable_changes(i));
}

void audit_log::copy_to(std::function<void(const AuditEntry&)> f) {
  const Audit so_far = show();
  for (const AuditEntry& e : so_far.changes()) f(e);
  copy_ = std::move(f);
}

void audit_log::add(const request& r, int status, int64_t now_ms) {
  if (r.path.starts_with("/api/v1/import/") && status == 200) return;  // its handler records it
  if (audit_kind_of(r)) add(r, status, now_ms, subject_of(r));
}

void audit_log::add(const request& r, int status, int64_t now_ms, const std::string& about) {
  const auto kind = audit_kind_of(r);
  if (!kind) return;
  const std::string subject = cut(about), path = cut(r.path);
  if (*kind == audit_change)
    log::info("changed_by_api", {{"key", r.by.key},
                                 {"address", r.by.address},
                                 {"method", r.method},
                                 {"path", path},
                                 {"status", status},
                                 {"subject", subject}});
  AuditEntry e;
  e.set_at_ms(static_cast<double>(now_ms));
  e.set_key(clean(r.by.key));
  e.set_address(r.by.address);
  e.set_method(clean(r.method));
  e.set_path(path);
  e.set_subject(subject);
  e.set_status(static_cast<uint32_t>(status));
  e.set_kind(audit_kinds[*kind]);
  const std::lock_guard lock(mutex_);
  identify_entry(node_, last_serial_, e);
  if (!directory_.empty()) append(e.kind(), e);
  if (copy_) copy_(e);
  auto& last = entries_[*kind];
  last.push_front(std::move(e));
  if (last.size() > entries_max) last.pop_back();
}

// Before the response, so an answered request survives a crash of the process. There is no fsync.
void audit_log::append(const std::string& kind, const AuditEntry& e) const {
  const std::string file = directory_ + '/' + kind + ".jsonl";
  std::error_code missing;
  if (const auto size = std::filesystem::file_size(file, missing);
      !missing && size >= file_bytes_max)
    std::filesystem::rename(file, file + ".1", missing);
  std::fstream out(file, std::ios::in | std::ios::app);
  // A full disk may have left half a line.
  const bool is_torn = out.seekg(-1, std::ios::end) && out.get() != '\n';
  out.clear();
  if (!(out.seekp(0, std::ios::end) << (is_torn ? "\n" : "") << to_json(e) << std::flush))
    log::error("audit_not_stored",
               {{"file", file}, {"key", e.key()}, {"method", e.method()}, {"path", e.path()}});
}

void audit_log::open(const std::string& directory, const std::string& node) {
  const std::lock_guard lock(mutex_);
  directory_ = directory;
  node_ = node;
  std::error_code reported_by_append;
  std::filesystem::create_directories(directory, reported_by_append);
  for (size_t kind = 0; kind < entries_.size(); ++kind) {
    std::deque<std::string> lines;
    for (const char* ending : {".jsonl.1", ".jsonl"}) {
      std::ifstream in(directory + '/' + audit_kinds[kind] + ending);
      for (std::string line; std::getline(in, line);) {
        lines.push_front(std::move(line));
        if (lines.size() > entries_max) lines.pop_back();
      }
    }
    for (const std::string& line : lines)
      if (AuditEntry e; !from_answer(line, e)) entries_[kind].push_back(std::move(e));
  }
}

Audit audit_log::show() const {
  Audit out;
  const std::lock_guard lock(mutex_);
  for (const auto& kind : entries_)
    for (const auto& e : kind) *out.add_changes() = e;
  auto& all = *out.mutable_changes();
  std::stable_sort(
      all.pointer_begin(), all.pointer_end(),
      [](const AuditEntry* a, const AuditEntry* b) { return a->at_ms() > b->at_ms(); });
  identify_entries(node_, out);
  return out;
}

}  // namespace dunlin::api
