#include "broker/modes/disk/store/exchange_table.hpp"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>

#include "broker/routing/store/records.hpp"

namespace dunlin::store {
namespace {

constexpr uint8_t exchanges_version = 1;
constexpr std::string_view exchanges_marker = "exchanges", exchange_prefix = "exchange/";

checkpoint& exchanges_of(stored_session& s) {
  if (!s.exchanges) s.exchanges = std::make_shared<checkpoint>();
  return *s.exchanges;
}

// Gives the items the messages that still wait. The others keep their stage.
void find_in_flight(const stored_session& s, std::vector<checkpoint::item>& items) {
  absl::flat_hash_map<std::pair<uint64_t, uint32_t>, checkpoint::item*> sought;
  for (checkpoint::item& i : items) {
    const std::pair name(std::exchange(i.number, 0), std::exchange(i.message.d.share, 0));
    if (name.first != 0) sought[name] = &i;
  }
  const auto take = [&](uint64_t number, uint32_t share, const auto& delivery) {
    if (const auto found = sought.extract(std::pair(number, share)))
      *found.mapped() = {{delivery(), core::outgoing::stage::published, true}, number};
  };
  for (const core::delivery& d : s.messages) take(d.msg->number(), d.share, [&] { return d; });
  for (auto w = s.waiting.begin(); w != s.waiting.end() && !sought.empty(); ++w)
    take(w->number, w->share(), [&] { return w->to_delivery({}); });
}

}  // namespace

bool may_have_qos2(const store::stored_session& s) {
  return std::any_of(s.subscriptions.begin(), s.subscriptions.end(),
                     [](const auto& i) { return i.second.options.qos == 2; }) ||
         std::any_of(s.messages.begin(), s.messages.end(),
                     [](const core::delivery& d) { return d.qos == 2; }) ||
         std::any_of(s.waiting.begin(), s.waiting.end(),
                     [](const core::long_queue::stored& m) { return m.qos == 2; });
}

// -- when the node starts -----------------------------------------------------

void exchange_table::load(const change& c) {
  const std::string_view name = c.key;
  const bool is_record =
      name.starts_with(exchange_prefix) && name.size() == exchange_prefix.size() + 16;
  if (!is_record && name != exchanges_marker) return;
  byte_reader in{c.value};
  is_damaged_ |= in.number<uint8_t>() != exchanges_version;
  if (is_record) {
    const key first{key_number(name.substr(0, name.size() - 8)), key_number(name)};
    touch(first);
    while (!in.rest().empty() && in.whole()) {
      entry& e = entries_[{first.first, first.second + in.number<uint8_t>()}];
      e = {in.number<uint64_t>(), in.number<uint32_t>(), in.number<uint8_t>()};
    }
  } else {
    loaded_bound_ = in.number<uint64_t>();
  }
  is_damaged_ |= !in.whole();
}

std::vector<uint64_t> exchange_table::sent_numbers(uint64_t queue) const {
  std::vector<uint64_t> all;
  for (auto i = entries_.lower_bound({queue, sequence_0});
       i != entries_.end() && i->first.first == queue; ++i)
    all.push_back(i->second.value);
  return all;
}

// The first write replaces all records and the marker together, so a second crash loses nothing.
std::vector<change> exchange_table::start(std::vector<stored_session>& all, uint64_t bound,
                                          const start_options& o) {
  const entries loaded = std::exchange(entries_, {});
  is_complete_ = o.keeps_exchanges;
  const bool is_exact = loaded_bound_ == bound && !is_damaged_ && !o.was_repaired;
  std::vector<change> heads;
  for (stored_session& s : all) {
    if (s.head.out_of_step) continue;
    const bool is_lost = s.stopped_in_order ? s.exchanges && s.exchanges->out_of_step
                                            : !is_exact && may_have_qos2(s);
    if (o.was_restored || (o.keeps_exchanges && is_lost)) {
      s.head.out_of_step = true;
      heads.push_back(put_head(s.queue, s.head));
    } else if (o.keeps_exchanges) {
      if (is_exact) recover(s, loaded);
      if (s.exchanges) put_flight(s.queue, *s.exchanges);
    }
  }
  return heads;
}

void exchange_table::recover(stored_session& s, const entries& loaded) {
  using at = core::outgoing::stage;
  std::vector<checkpoint::item> sent;
  for (auto i = loaded.lower_bound({s.queue, 0}); i != loaded.end() && i->first.first == s.queue;
       ++i) {
    const auto& [k, e] = *i;
    checkpoint& c = exchanges_of(s);
    if (k.second < sequence_0) {
      c.stored_ids.emplace_back(static_cast<uint16_t>(k.second), e.value);
      put(k, e);
    } else if (!s.stopped_in_order) {  // the sequence numbers have no gaps
      if (sent.empty()) c.first_sequence = k.second - sequence_0;
      sent.push_back({{{.share = e.share}, e.qos == 2 ? at::released : at::done, true}, e.value});
    }
  }
  if (sent.empty()) return;
  find_in_flight(s, sent);
  const auto first = std::ranges::find_if(
      sent, [](const checkpoint::item& i) { return i.message.at != at::done; });
  s.exchanges->first_sequence += static_cast<uint64_t>(first - sent.begin());
  sent.erase(sent.begin(), first);
  s.exchanges->items = std::move(sent);
}

void exchange_table::put_flight(uint64_t queue, checkpoint& c) {
  const auto qos_of = [&c](size_t i) {
    return exchange_qos(c.items[i].message.d, c.items[i].message.at);
  };
  for (uint32_t i = 0; i < c.items.size() && c.items[i].message.in_flight; ++i)
    if (qos_of(i) == 2 || c.stored_in_flight > 0) c.stored_in_flight = i + 1;
  for (uint32_t i = 0; i < c.stored_in_flight; ++i)
    put({queue, sequence_0 + c.first_sequence + i},
        {c.items[i].number, c.items[i].message.d.share, qos_of(i)});
}

// -- while it runs ------------------------------------------------------------

void exchange_table::touch(const key& k) {
  const key first{k.first, k.second - k.second % record_entries};
  if (changed_.empty() || changed_.back() != first) changed_.push_back(first);
}

void exchange_table::put(const key& k, const entry& e) {
  entries_[k] = e;
  touch(k);
}

void exchange_table::erase(const key& from, const key& to) {
  const auto begin = entries_.lower_bound(from);
  auto end = begin;
  for (; end != entries_.end() && end->first < to; ++end) touch(end->first);
  entries_.erase(begin, end);
}

void exchange_table::take(const exchange_step& s) {
  switch (s.what) {
    case exchange_step::kind::received:
      return put({s.queue, s.index}, {s.digest});
    case exchange_step::kind::released:
      if (entries_.erase({s.queue, s.index}) > 0) touch({s.queue, s.index});
      return;
    case exchange_step::kind::sent:
      return put({s.queue, sequence_0 + s.index}, {s.msg ? s.msg->number() : 0, s.share, s.qos});
    case exchange_step::kind::completed:
      return erase({s.queue, sequence_0}, {s.queue, sequence_0 + s.index});
    case exchange_step::kind::forgotten:
      return erase(s.queue);
  }
}

void exchange_table::write(std::vector<change>& out) {
  std::ranges::sort(changed_);
  changed_.erase(std::unique(changed_.begin(), changed_.end()), changed_.end());
  for (const key& first : std::exchange(changed_, {})) {
    change c{.in = family::meta, .key = std::string(exchange_prefix), .removes = true};
    put_key_number(c.key, first.first);
    put_key_number(c.key, first.second);
    const key end{first.first, first.second + record_entries};
    for (auto i = entries_.lower_bound(first); i != entries_.end() && i->first < end; ++i) {
      if (std::exchange(c.removes, false)) put_number(c.value, exchanges_version);
      put_number(c.value, static_cast<uint8_t>(i->first.second - first.second));
      put_number(c.value, i->second.value);
      put_number(c.value, i->second.share);
      put_number(c.value, i->second.qos);
    }
    out.push_back(std::move(c));
  }
}

// An older marker is void, because it has an older bound.
void exchange_table::write_marker(uint64_t bound, std::vector<change>& out) const {
  if (!is_complete_) return;
  change c{family::meta, std::string(exchanges_marker)};
  put_number(c.value, exchanges_version);
  put_number(c.value, bound);
  out.push_back(std::move(c));
}

}  // namespace dunlin::store
