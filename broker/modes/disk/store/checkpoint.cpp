#include "broker/modes/disk/store/checkpoint.hpp"

#include <utility>

#include "broker/routing/store/records.hpp"

namespace dunlin::store {
namespace {

using stage = core::outgoing::stage;

constexpr uint8_t checkpoint_version = 1;
constexpr std::string_view checkpoint_prefix = "checkpoint/";
constexpr size_t checkpoint_record_bytes = 256 << 10;

// The flags of a session. An idle one has none, and nothing follows them.
constexpr uint8_t session_busy = 1, session_out_of_step = 2, session_has_all_retained = 4;
// The flags of an item, above its stage.
constexpr uint8_t item_stage = 3, item_in_flight = 4, item_retain = 8;

void append_item(const core::copied& m, int64_t clock_ms, std::string& out) {
  put_number(out,
             static_cast<uint8_t>(static_cast<uint8_t>(m.at) | (m.in_flight ? item_in_flight : 0) |
                                  (m.d.retain ? item_retain : 0)));
  if (m.at != stage::published) return;
  const uint64_t number = m.d.stored ? m.d.msg->number() : 0;
  put_number(out, m.d.qos);
  put_number(out, m.d.share);
  put_string(out, m.d.subscription_ids.view());
  put_number(out, number);
  if (number == 0) append_message(*m.d.msg, clock_ms, out);
}

bool take_item(byte_reader& in, int64_t clock_ms, checkpoint::item& into) {
  core::copied& m = into.message;
  const auto flags = in.number<uint8_t>();
  if ((flags & item_stage) > static_cast<uint8_t>(stage::done)) return false;
  m.at = static_cast<stage>(flags & item_stage);
  m.in_flight = (flags & item_in_flight) != 0;
  m.d.retain = (flags & item_retain) != 0;
  if (m.at != stage::published) return m.in_flight;
  m.d.qos = in.number<uint8_t>();
  m.d.share = in.number<uint32_t>();
  m.d.subscription_ids = core::shared_text(in.string());
  into.number = in.number<uint64_t>();
  m.d.stored = into.number != 0;
  if (!m.d.stored) m.d.msg = take_message(in, clock_ms);
  return in.whole() && (m.d.qos == 1 || m.d.qos == 2) && (m.d.stored || m.d.msg);
}

bool take_session(byte_reader& in, int64_t clock_ms, checkpoint& c) {
  const auto flags = in.number<uint8_t>();
  if (flags == 0) return in.whole();
  c.out_of_step = (flags & session_out_of_step) != 0;
  c.has_all_retained = (flags & session_has_all_retained) != 0;
  c.first_sequence = in.number<uint64_t>();
  c.maybe_sent = in.number<uint32_t>();
  for (auto n = in.number<uint32_t>(); n > 0 && in.whole(); --n)
    c.qos2.push_back(in.number<uint16_t>());
  for (auto n = in.number<uint32_t>(); n > 0 && in.whole(); --n)
    if (!take_item(in, clock_ms, c.items.emplace_back())) return false;
  return in.whole();
}

}  // namespace

void checkpoint_writer::add(uint64_t queue, const checkpoint& c) {
  if (records_.empty() || records_.back().value.size() >= checkpoint_record_bytes) {
    change record{family::meta, std::string(checkpoint_prefix)};
    put_key_number(record.key, records_.size());
    put_number(record.value, checkpoint_version);
    records_.push_back(std::move(record));
  }
  std::string& out = records_.back().value;
  put_number(out, queue);
  if (c.is_idle()) return put_number(out, uint8_t{0});
  put_number(out, static_cast<uint8_t>(session_busy | (c.out_of_step ? session_out_of_step : 0) |
                                       (c.has_all_retained ? session_has_all_retained : 0)));
  put_number(out, c.first_sequence);
  put_number(out, c.maybe_sent);
  put_number(out, static_cast<uint32_t>(c.qos2.size()));
  for (const uint16_t id : c.qos2) put_number(out, id);
  put_number(out, static_cast<uint32_t>(c.items.size()));
  for (const checkpoint::item& i : c.items) append_item(i.message, clock_ms_, out);
}

bool is_checkpoint(const change& c) {
  return c.in == family::meta && c.key.starts_with(checkpoint_prefix);
}

void read_checkpoint(std::string_view value, uint64_t bound, int64_t clock_ms,
                     const std::function<void(uint64_t queue, checkpoint&&)>& f) {
  if (value.size() <= sizeof bound) return;
  const size_t end = value.size() - sizeof bound;
  if (byte_reader(value.substr(end)).number<uint64_t>() != bound) return;
  byte_reader in{value.substr(0, end)};
  if (in.number<uint8_t>() != checkpoint_version) return;
  while (!in.rest().empty()) {
    const auto queue = in.number<uint64_t>();
    checkpoint c;
    if (!take_session(in, clock_ms, c)) return;
    f(queue, std::move(c));
  }
}

}  // namespace dunlin::store
