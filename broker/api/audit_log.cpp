#include "broker/api/audit_log.hpp"

#include <google/protobuf/struct.pb.h>

#include "base/log.hpp"
#include "broker/api/proto_json.hpp"

namespace dunlin::api {

namespace {

std::string cut(const std::string& text) {
  constexpr size_t bytes_max = 500;
  return clean(text.substr(0, bytes_max));
}

std::string subject_of(const request& r) {
  if (r.method == "DELETE") return r.query.contains("filter") ? r.query.at("filter") : "";
  google::protobuf::Struct body;
  if (from_answer(r.body, body)) return {};
  for (const char* name :
       {"clientId", "client_id", "name", "userName", "user_name", "address", "id"})
    if (const auto f = body.fields().find(name);
        f != body.fields().end() && !f->second.string_value().empty())
      return f->second.string_value();
  return {};
}

}  // namespace

void audit_log::add(const request& r, int status, int64_t now_ms) {
  const std::string subject = cut(subject_of(r)), path = cut(r.path);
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
  const std::lock_guard lock(mutex_);
  entries_.push_front(std::move(e));
  if (entries_.size() > entries_max) entries_.pop_back();
}

Audit audit_log::show() const {
  Audit out;
  const std::lock_guard lock(mutex_);
  for (const auto& e : entries_) *out.add_changes() = e;
  return out;
}

}  // namespace dunlin::api
