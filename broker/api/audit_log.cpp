#include "broker/api/audit_log.hpp"

#include <google/protobuf/struct.pb.h>

#include "base/log.hpp"
#include "broker/api/proto_json.hpp"

namespace dunlin::api {

namespace {

std::string subject_of(const request& r) {
  constexpr size_t body_bytes_max = 16 << 10, subject_bytes_max = 200;
  google::protobuf::Struct body;
  if (r.body.size() > body_bytes_max || from_answer(r.body, body)) return {};
  for (const char* name : {"clientId", "client_id", "name", "userName", "address", "id"})
    if (const auto f = body.fields().find(name);
        f != body.fields().end() && !f->second.string_value().empty())
      return clean(f->second.string_value().substr(0, subject_bytes_max));
  return {};
}

}  // namespace

void audit_log::add(const request& r, int status, int64_t now_ms) {
  const std::string subject = subject_of(r);
  log::info("changed_by_api", {{"key", r.by.key},
                               {"address", r.by.address},
                               {"method", r.method},
                               {"path", r.path},
                               {"status", status},
                               {"subject", subject}});
  AuditEntry e;
  e.set_at_ms(static_cast<double>(now_ms));
  e.set_key(clean(r.by.key));
  e.set_address(r.by.address);
  e.set_method(clean(r.method));
  e.set_path(clean(r.path));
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
