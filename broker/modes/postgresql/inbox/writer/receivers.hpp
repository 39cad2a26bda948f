// The stored subscribers of a topic. Each matching filter has one list, which topics share. Pure.
//
//   receiver_walk walk(to, key{});
//   for (auto session = walk.next(); !session.empty(); session = walk.next()) ...
#pragma once

#include <absl/container/inlined_vector.h>

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {

// Sorted by id. It counts toward the message memory limit.
class subscriber_list {
 public:
  subscriber_list() = default;
  subscriber_list(const subscriber_list&) = delete;
  subscriber_list& operator=(const subscriber_list&) = delete;
  ~subscriber_list();

  void add(std::vector<subscriber> page);
  std::span<const subscriber> all() const { return all_; }
  bool operator==(const subscriber_list& other) const;

 private:
  size_t bytes() const { return all_.capacity() * sizeof(subscriber); }

  std::vector<subscriber> all_;
};

// Of a filter, or of the client that a point-to-point topic names.
struct lookup {
  key id{};
  bool is_client = false, is_complete = false;
  std::shared_ptr<subscriber_list> found = {};  // null: nobody
  std::string text = {};                        // the filter or the client ID

  const subscriber* find(const key& receiver) const;  // null: it is not in the list
};

struct receivers {
  absl::InlinedVector<std::shared_ptr<const lookup>, 2> lookups = {};

  bool is_complete() const;
  size_t size() const;  // a session counts once for each matching subscription
};

// Visits the sessions and groups in the order of their ids.
class receiver_walk {
 public:
  receiver_walk(const receivers& to, const key& after);
  // The matching subscriptions of the next one, valid until the next call. Empty: the end.
  std::span<const subscriber> next();

 private:
  absl::InlinedVector<std::span<const subscriber>, 4> rests_;
  std::vector<subscriber> merged_;
};

}  // namespace dunlin::inbox
