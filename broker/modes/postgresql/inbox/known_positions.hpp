// How far the inboxes of this node's sessions reach, as other nodes have reported it. Any thread.
//
// The report of a commit comes before the QoS 0 message that has waited for it, but travels through
// the coordinator, and the message through a shard. So the peer notes it here at once.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <utility>

#include "broker/modes/postgresql/inbox/store/pack.hpp"

namespace dunlin::inbox {

class known_positions {
 public:
  // The end of one inbox, for as long as this object lives.
  class watch {
   public:
    watch(std::shared_ptr<known_positions> all, int64_t queue)
        : all_(std::move(all)), queue_(queue) {
      const std::lock_guard lock(all_->mutex_);
      all_->watches_[queue_] = this;
    }
    watch(const watch&) = delete;
    watch& operator=(const watch&) = delete;
    ~watch() {
      const std::lock_guard lock(all_->mutex_);
      const auto found = all_->watches_.find(queue_);  // may be that of the next claim
      if (found != all_->watches_.end() && found->second == this) all_->watches_.erase(found);
    }
    uint64_t next() const { return next_; }

   private:
    friend class known_positions;
    const std::shared_ptr<known_positions> all_;
    const int64_t queue_;
    std::atomic<uint64_t> next_{0};
  };

  // `appended` is as in proto::Frame.
  void note(std::string_view appended) {
    byte_reader in(appended);
    in.number<int64_t>();  // the mail
    const std::lock_guard lock(mutex_);
    while (!in.rest().empty()) {
      const appended_chunk c = unpack_appended(in);
      if (!in.whole()) return;
      const auto found = watches_.find(c.queue);
      if (found != watches_.end() && found->second->next_ < c.last) found->second->next_ = c.last;
    }
  }

 private:
  std::mutex mutex_;
  absl::flat_hash_map<int64_t, watch*> watches_;  // by queue
};

}  // namespace dunlin::inbox
