#include "broker/modes/postgresql/inbox/writer/receivers.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/kept_bytes.hpp"

namespace dunlin::inbox {

subscriber_list::~subscriber_list() { kept_bytes::remove(bytes()); }

void subscriber_list::add(std::vector<subscriber> page) {
  const size_t before = bytes();
  if (all_.empty())
    all_ = std::move(page);
  else
    std::ranges::move(page, std::back_inserter(all_));
  kept_bytes::add(bytes() - before);
}

bool subscriber_list::operator==(const subscriber_list& other) const {
  const auto effect = [](const subscriber& s) {
    const mqtt::subscription_options& o = s.wants.options;
    return std::make_tuple(s.queue, s.wants.id, o.qos, o.no_local, o.retain_as_published);
  };
  return std::ranges::equal(all_, other.all_, {}, effect, effect);
}

bool receivers::is_complete() const {
  return std::ranges::all_of(lookups, [](const auto& l) { return l->is_complete; });
}

const subscriber* lookup::find(const key& receiver) const {
  if (!found) return nullptr;
  const auto at = std::ranges::lower_bound(found->all(), receiver, {}, &subscriber::id);
  return at != found->all().end() && at->id == receiver ? &*at : nullptr;
}

size_t receivers::size() const {
  size_t sum = 0;
  for (const auto& l : lookups)
    if (l->found) sum += l->found->all().size();
  return sum;
}

receiver_walk::receiver_walk(const receivers& to, const key& after) {
  for (const auto& l : to.lookups) {
    if (!l->found) continue;
    const auto all = l->found->all();
    rests_.emplace_back(std::ranges::upper_bound(all, after, {}, &subscriber::id), all.end());
  }
}

std::span<const subscriber> receiver_walk::next() {
  if (rests_.size() == 1) {
    auto& rest = rests_.front();
    return rest.empty() ? rest : std::exchange(rest, rest.subspan(1)).first(1);
  }
  const subscriber* first = nullptr;
  for (const auto& rest : rests_)
    if (!rest.empty() && (!first || rest.front().id < first->id)) first = rest.data();
  if (!first) return {};
  merged_.clear();
  for (auto& rest : rests_) {
    if (rest.empty() || rest.front().id != first->id) continue;
    merged_.push_back(rest.front());
    rest = rest.subspan(1);
  }
  return merged_;
}

}  // namespace dunlin::inbox
