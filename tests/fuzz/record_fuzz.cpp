// Any bytes as a stored record: of the session store, a backlog, a spool, the embedded queue, the
// bans file or PostgreSQL. The first byte selects the reader (record_kind.hpp). What a reader
// accepts must survive being written and read again, and a message must fit into its record.
//   bazel build --config=fuzz //tests/fuzz:record_fuzz
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/guard/ban_file.hpp"
#include "broker/modes/disk/store/checkpoint.hpp"
#include "broker/modes/disk/store/ledger.hpp"
#include "broker/modes/disk/store/pieces.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/peers/kept_frame.hpp"
#include "rules/queue/stored_message.hpp"
#include "rules/record.hpp"
#include "rules/spool_format.hpp"
#include "tests/fuzz/record_kind.hpp"
#include "tests/fuzz/require.hpp"

namespace dunlin::fuzz {
namespace {

void check_message(const mqtt::message_ptr& m, std::string_view record) {
  if (!m) return;
  require(m->topic().size() + m->properties().size() + m->payload().size() <= record.size(),
          "a message is larger than its record");
  mqtt::parse_forwarded(m->properties());
}

// A family, a key and a value.
void read_store(std::string_view bytes) {
  byte_reader in(bytes);
  store::change c{static_cast<store::family>(in.number<uint8_t>()), std::string(in.string())};
  c.value = in.rest();
  if (c.in == store::messages_family) {
    const auto find = [&](uint64_t) { return store::piece{1, c.value}; };
    for (const auto& m : store::read_messages({1, 2, 5}, 0, find)) check_message(m, bytes);
    store::page_head::decode(c.value);
    store::page_entries::decode(c.value);
    return;
  }
  store::ledger ledger(
      0, {[](const auto& numbers) { return std::vector<mqtt::message_ptr>(numbers.size()); }, {}});
  if (!ledger.load(c)) return;
  for (const auto& m : ledger.kept().retained) check_message(m, bytes);
  for (const auto& d : ledger.kept().delayed) check_message(d.msg, bytes);
  for (const auto& w : ledger.kept().wills) check_message(w.what.msg, bytes);
}

void read_checkpoint(std::string_view bytes) {
  std::string value(bytes);
  put_number(value, uint64_t{1});
  store::read_checkpoint(value, 1, 0, [&](uint64_t, const store::checkpoint& c) {
    require(c.items.size() + c.qos2.size() <= bytes.size(), "more exchanges than bytes");
    for (const auto& item : c.items) check_message(item.message.d.msg, bytes);
  });
}

void read_backlog(std::string_view bytes) {
  const auto frame = from_record(bytes, 0, 1);
  if (!frame) return;
  const auto again = from_record(to_record(*frame), 0, 1);
  require(again && again->body == frame->body, "a frame changes");
}

void read_spool(std::string_view bytes) {
  rules::decoded_entry e;
  if (!rules::decode_entry(rules::spool_key("r", 1), bytes, e)) return;
  std::string written;
  uint32_t count = 0;
  const bool whole = rules::for_each_record(e.records, [&](const rules::device_message& m) {
    rules::append_record(m, written);
    ++count;
  });
  const auto counted = rules::count_records(e.records);
  require(!whole || counted == count, "the two readers of records disagree");
  require(rules::count_records(written) == count, "a record cannot be read again");
}

void read_queue(std::string_view bytes) {
  rules::queue_message m, again;
  if (!rules::decode(bytes, m)) return;
  require(rules::decode(rules::encode(m, 0, 0), again) && again.body == m.body &&
              again.properties == m.properties,
          "a queue message changes");
}

void read_ban_file(std::string_view bytes) {
  const std::string written = guard::write_bans(guard::read_bans(bytes).bans);
  require(guard::write_bans(guard::read_bans(written).bans) == written, "a ban changes");
}

void read_chunk(std::string_view bytes) {
  byte_reader frame(bytes);
  for (byte_reader in(inbox::unpack_appended(frame).messages); !in.rest().empty();) {
    const core::delivery d = inbox::unpack_delivery(in, 0);
    if (!d.msg) return;
    check_message(d.msg, bytes);
    std::string written;
    inbox::pack_delivery(d, 0, written);
    byte_reader again(written);
    const auto m = inbox::unpack_delivery(again, 0).msg;
    require(m && m->bytes() == d.msg->bytes() && again.rest().empty(), "a delivery changes");
  }
}

void read_column(std::string_view bytes) {
  core::publisher from;
  check_message(inbox::unpack_published(bytes, 0, from), bytes);
  inbox::unpack_lost_presence(bytes);
  const auto will = inbox::unpack_will(bytes);
  if (!will) return;
  check_message(will->msg, bytes);
  require(inbox::unpack_will(inbox::pack_will(*will)) != nullptr, "a will cannot be read again");
}

void read_record(record_kind kind, std::string_view bytes) {
  switch (kind) {
    case record_kind::store:
      return read_store(bytes);
    case record_kind::checkpoint:
      return read_checkpoint(bytes);
    case record_kind::backlog:
      return read_backlog(bytes);
    case record_kind::spool:
      return read_spool(bytes);
    case record_kind::queue:
      return read_queue(bytes);
    case record_kind::bans:
      return read_ban_file(bytes);
    case record_kind::chunk:
      return read_chunk(bytes);
    case record_kind::column:
      return read_column(bytes);
  }
}

}  // namespace
}  // namespace dunlin::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  dunlin::fuzz::read_record(static_cast<dunlin::fuzz::record_kind>(data[0]),
                            {reinterpret_cast<const char*>(data) + 1, size - 1});
  return 0;
}
