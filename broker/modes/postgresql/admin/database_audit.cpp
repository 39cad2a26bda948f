#include "broker/modes/postgresql/admin/database_audit.hpp"

#include <algorithm>

#include "base/log.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin {

void database_audit::add(const api::AuditEntry& e) {
  std::unique_lock lock(mutex_);
  if (waiting_by_kind_[e.kind()] == waiting_max)
    return log::error("audit_not_shared",
                      {{"key", e.key()}, {"method", e.method()}, {"path", e.path()}});
  ++waiting_by_kind_[e.kind()];
  waiting_.push_back(e);
  if (waiting_.size() > 1) return;  // it follows the write or the retry of the others
  lock.unlock();
  write();
}

void database_audit::write() {
  std::unique_lock lock(mutex_);
  if (is_writing_ || waiting_.empty()) return;
  is_writing_ = true;
  const size_t count = std::min(waiting_.size(), batch_max);
  const bool trims = since_trim_ >= trim_every;
  postgresql::array<postgresql::bytea> kinds, ids, texts, entries;
  for (size_t i = 0; i < count; ++i) {
    kinds.push_back(waiting_[i].kind());
    ids.push_back(waiting_[i].id());
    texts.push_back(api::searched_text(waiting_[i]));
    entries.push_back(waiting_[i].SerializeAsString());
  }
  lock.unlock();
  queries_.execute(
      "write_audit", postgresql::parameters(kinds, ids, texts, entries, trims ? kept_max : 0),
      [this, count, trims](const auto& result) { written(count, trims, result.ok()); });
}

void database_audit::written(size_t count, bool has_trimmed, bool ok) {
  std::unique_lock lock(mutex_);
  is_writing_ = false;
  has_failed_ = !ok;
  idle_.notify_all();
  if (!ok) return;
  since_trim_ = has_trimmed ? 0 : since_trim_ + count;
  for (; count > 0; --count) {
    --waiting_by_kind_[waiting_.front().kind()];
    waiting_.pop_front();
  }
  lock.unlock();
  write();
}

void database_audit::await_written() {
  write();
  std::unique_lock lock(mutex_);
  idle_.wait_for(lock, std::chrono::seconds(2),
                 [this] { return waiting_.empty() || (has_failed_ && !is_writing_); });
}

api::task<api::Audit> database_audit::read(api::audit_query what) {
  using postgresql::bytea;
  const auto found = co_await api::callback<absl::StatusOr<postgresql::rows>>([&](auto& done) {
    queries_.execute(
        "read_audit",
        postgresql::parameters(bytea{what.kind}, bytea{what.contains}, bytea{what.before},
                               static_cast<int32_t>(what.most), what.ignores_case),
        done);
  });
  api::Audit all;
  if (!found.ok()) {
    all.set_database_error(api::clean(std::string(found.status().message())));
    co_return all;
  }
  for (const postgresql::row r : *found)
    if (api::AuditEntry e; e.ParseFromString(std::string(r[0].bytes())))
      *all.add_changes() = std::move(e);
  co_return all;
}

}  // namespace dunlin
