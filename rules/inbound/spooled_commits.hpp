// Keeps the commit marks of an inbound rule's consumer in the spool.
#pragma once

#include <memory>
#include <string>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"
#include "rules/spool.hpp"

namespace dunlin::rules {

// The consumer may outlive the rule by a moment, and must not keep the spool open.
class spooled_commits final : public commit_log {
 public:
  spooled_commits(const std::shared_ptr<spool>& store, const proto::Rule& r)
      : store_(store), name_(r.id() + '/' + r.connector() + '/' + r.queue() + '/' + r.group()) {}

  std::optional<commit_marks> load() override {
    const auto store = store_.lock();
    auto marks = store ? store->load_marks(name_) : absl::UnavailableError("");
    return marks.ok() ? std::optional(std::move(*marks)) : std::nullopt;
  }
  void save(commit_marks changed) override {
    if (const auto store = store_.lock()) store->save_marks(name_, std::move(changed));
  }

 private:
  const std::weak_ptr<spool> store_;
  const std::string name_;
};

}  // namespace dunlin::rules
