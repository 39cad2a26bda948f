#include "broker/modes/postgresql/inbox/session/subscription_rounds.hpp"

#include <absl/container/flat_hash_map.h>

#include <string_view>
#include <utility>

#include "base/invariant.hpp"

namespace dunlin::inbox {

void subscription_rounds::start() {
  if (at_ != step::none || next_.changes.empty()) return;
  current_ = std::exchange(next_, {});
  join(step::shards_first);
}

// Only the last change of a filter counts.
void subscription_rounds::join(step s) {
  at_ = s;
  absl::flat_hash_map<std::string_view, const change*, core::text_hash, core::text_equal> last;
  for (const change& c : current_.changes) last[c.filter] = &c;
  for (const change& c : current_.changes)
    if (c.wanted && c.uses_inbox == (s == step::shards_last) && last[c.filter] == &c)
      replies_due_ += effects_.join_shards(c);
  if (replies_due_ == 0) advance();
}

void subscription_rounds::shard_replied() {
  DUNLIN_INVARIANT(replies_due_ > 0);
  if (--replies_due_ == 0) advance();
}

void subscription_rounds::stored() {
  DUNLIN_INVARIANT(at_ == step::database);
  join(step::shards_last);
}

void subscription_rounds::advance() {
  if (at_ == step::shards_first) {
    at_ = step::database;
    return effects_.store(current_.changes);
  }
  at_ = step::none;
  effects_.finish(std::exchange(current_, {}));
  start();
}

std::vector<subscription_rounds::change> subscription_rounds::abandon() {
  if (at_ == step::shards_first) effects_.store(current_.changes);
  if (!next_.changes.empty()) effects_.store(next_.changes);
  std::vector<change> all = std::exchange(current_, {}).changes;
  for (change& c : std::exchange(next_, {}).changes) all.push_back(std::move(c));
  at_ = step::none;
  replies_due_ = 0;
  return all;
}

}  // namespace dunlin::inbox
