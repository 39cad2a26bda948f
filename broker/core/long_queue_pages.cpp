// The pages of a long_queue.
#include <map>

#include "broker/core/long_queue.hpp"

namespace dunlin::core {
namespace {

constexpr uint64_t page_bytes_max = 2 << 20;  // a longer message has a page of its own

bool page_takes(const long_queue::stored& page, const long_queue::stored& s) {
  return messages_of(page.number) < page_messages_max &&
         uint64_t{page.bytes} + s.bytes <= page_bytes_max;
}

void add_to_page(long_queue::stored& page, const long_queue::stored& s) {
  const uint64_t messages = messages_of(page.number);
  page.number = page_name(page_of(page.number), messages + 1);
  page.expires_s = messages == 0 ? s.expires_s : later_expiry_s(page.expires_s, s.expires_s);
  page.bytes += s.bytes;
  if (s.qos > page.qos) page.qos = s.qos;
}

}  // namespace

// The share's last page, if only pages follow it. Otherwise the size of the ring. Never the first
// element, which drop_oldest() may shorten: it could then grow in the store forever.
size_t long_queue::extensible_page(uint32_t share, size_t kept) const {
  constexpr size_t searched_max = 16;
  const size_t none = stored_.size();
  size_t position = stored_messages_;
  for (size_t back = 1; back < none && back <= searched_max; ++back) {
    const size_t i = none - back;
    if (!is_page(stored_[i].number)) break;
    position -= messages_of(stored_[i].number);
    if (position < kept) return none;
    if (stored_[i].share() != share) continue;
    return std::ranges::count(asked_pages_, page_of(stored_[i].number)) > 0 ? none : i;
  }
  return none;
}

std::vector<long_queue::page_part> long_queue::page_out(size_t kept, size_t least,
                                                        const std::function<uint64_t()>& new_page) {
  std::vector<page_part> parts;
  if (has_unknown_in_front_ || bound_due_) return parts;
  if (messages_due_) kept = std::max<size_t>(kept, asked_);
  const auto follows_log_entry = [this](size_t i) {
    return i > 0 && is_in_log(stored_[i - 1].number);
  };
  size_t begin = stored_.size();
  for (size_t position = stored_messages_; position > kept && follows_log_entry(begin); --position)
    --begin;
  if (stored_.size() - begin < least) return parts;
  for (size_t i = begin; follows_log_entry(i); --i)
    highest_in_front_ = std::max(highest_in_front_, stored_[i - 1].number);

  // A message may pass those with higher numbers, since they have come from other shards.
  std::vector<stored> paged;
  paged.reserve(stored_.size() - begin);
  size_t end = begin;
  for (size_t i = begin; i < stored_.size(); ++i) {
    if (stored_[i].number > highest_in_front_)
      paged.push_back(std::move(stored_[i]));
    else
      std::swap(stored_[end++], stored_[i]);
  }
  stored_.truncate(end);
  stored_messages_ -= paged.size();

  std::map<uint32_t, std::pair<size_t, size_t>> last;  // by share: places of its page and its part
  for (stored& s : paged) {
    const uint32_t share = s.share();
    const auto [known, is_first] = last.try_emplace(share);
    auto& [page, part] = known->second;
    if (is_first) page = extensible_page(share, kept);
    const bool begins = page == stored_.size() || !page_takes(stored_[page], s);
    if (begins) {
      page = stored_.size();
      stored_.emplace_back(page_name(new_page(), 0)).set_share(share);
    }
    if (begins || is_first) {
      part = parts.size();
      parts.push_back({page_of(stored_[page].number), share});
    }
    add_to_page(stored_[page], s);
    ++stored_messages_;
    parts[part].entries.push_back(std::move(s));
  }
  has_had_pages_ |= !parts.empty();
  return parts;
}

std::vector<uint64_t> long_queue::to_open(size_t ahead) {
  if (awaits_pages() || !has_had_pages_) return {};
  for (size_t i = 0, at = 0; i < stored_.size() && at < ahead; ++i) {
    if (!awaits_pages() && at > ahead / 2) break;
    at += messages_of(stored_[i].number);
    if (!is_page(stored_[i].number)) continue;
    asked_pages_.push_back(page_of(stored_[i].number));
    asked_pages_end_ = i + 1;
  }
  return asked_pages_;
}

// Takes the page out of the totals. Returns how many of the first entries the queue had dropped.
size_t long_queue::compare(const stored& page, const std::vector<stored>& entries, size_t position,
                           page_changes& c) {
  const size_t messages = messages_of(forget(page).number);
  const size_t dropped = entries.size() - std::min(entries.size(), messages);
  for (size_t i = 0; i < dropped; ++i)
    c.dropped_before.push_back({entries[i].number, page.share()});
  if (const size_t lost = messages - (entries.size() - dropped)) {
    c.lost += lost;
    c.places.push_back({position, lost});
  }
  c.was_found = true;
  return dropped;
}

long_queue::page_changes long_queue::take_opened(std::vector<std::vector<stored>> lists) {
  const std::vector<uint64_t> asked = std::exchange(asked_pages_, {});
  page_changes c;
  std::vector<stored> first;
  size_t position = 0;
  for (size_t n = std::min(asked_pages_end_, stored_.size()); n > 0; --n, stored_.pop_front()) {
    stored& s = stored_.front();
    const auto page = is_page(s.number) ? std::ranges::find(asked, page_of(s.number)) : asked.end();
    if (page == asked.end()) {
      position += messages_of(s.number);
      first.push_back(std::move(s));
      continue;
    }
    std::vector<stored>& entries = lists[static_cast<size_t>(page - asked.begin())];
    for (size_t i = compare(s, entries, position, c); i < entries.size(); ++i, ++position)
      count(first.emplace_back(std::move(entries[i])));
  }
  for (auto s = first.rbegin(); s != first.rend(); ++s) stored_.push_front(std::move(*s));
  return c;
}

// The lowest such page: after a restart, those of different shares may be in any order.
uint64_t long_queue::page_to_filter(uint64_t after, size_t messages) {
  uint64_t lowest = UINT64_MAX;
  for (size_t i = 0, at = 0; i < stored_.size() && at < messages; ++i) {
    const uint64_t number = stored_[i].number;
    if (is_page(number) && page_of(number) > after) lowest = std::min(lowest, page_of(number));
    at += messages_of(number);
  }
  return lowest == UINT64_MAX ? 0 : asked_pages_.emplace_back(lowest);
}

long_queue::page_changes long_queue::take_filtered(const std::vector<stored>& entries,
                                                   const std::function<bool(size_t)>& stays) {
  const uint64_t page = std::exchange(asked_pages_, {}).front();
  page_changes c;
  size_t at = 0, position = 0;
  for (; at < stored_.size(); position += messages_of(stored_[at++].number))
    if (is_page(stored_[at].number) && page_of(stored_[at].number) == page) break;
  if (at == stored_.size()) return c;
  stored left{.number = page_name(page, 0)};
  left.set_share(stored_[at].share());
  for (size_t i = compare(stored_[at], entries, position, c); i < entries.size(); ++i) {
    if (stays(i))
      add_to_page(left, entries[i]);
    else
      c.erased.push_back({entries[i].number, left.share()});
  }
  c.places.push_back({position, c.erased.size()});
  if (messages_of(left.number) > 0) {
    count(stored_[at] = std::move(left));
    return c;
  }
  for (; at > 0; --at) stored_[at] = std::move(stored_[at - 1]);
  stored_.pop_front();
  return c;
}

}  // namespace dunlin::core
