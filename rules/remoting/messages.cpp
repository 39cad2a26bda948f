#include "rules/remoting/messages.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "rules/remoting/big_endian.hpp"
#include "rules/rocketmq/inflate.hpp"
#include "rules/rocketmq/message_limits.hpp"

namespace dunlin::rules::remoting {
namespace {

constexpr char name_end = '\x01', value_end = '\x02';
// The second has two bytes for the length of the topic.
constexpr uint32_t magic_v1 = 0xDAA320A7, magic_v2 = 0xDAA320AB;
constexpr uint32_t compressed_flag = 0x01, born_ipv6_flag = 0x10, store_ipv6_flag = 0x20,
                   inner_batch_flag = 0x80;
constexpr size_t unpacked_bytes_max = size_t{16} << 20;
constexpr size_t pulled_messages_max = 4096;

void append_property(std::string& out, std::string_view name, std::string_view value) {
  if (value.empty()) return;  // RocketMQ's clients would drop it
  out.append(name) += name_end;
  out.append(value) += value_end;
}

// With the names that the proxy gives them.
void append_properties(const queue_message& m, int64_t now_ms, std::string& out) {
  append_property(out, "UNIQ_KEY", m.message_id);
  append_property(out, "TAGS", m.tag);
  if (!m.keys.empty()) {
    out.append("KEYS") += name_end;
    for (const auto& key : m.keys) out.append(key) += ' ';
    out.back() = value_end;
  }
  append_property(out, "__SHARDINGKEY", m.message_group);
  // The header of a batch has one time for all of its messages.
  char digits[20];
  const auto end = std::to_chars(digits, std::end(digits), m.born_ms != 0 ? m.born_ms : now_ms).ptr;
  append_property(out, "BORN_TIMESTAMP", {digits, end});
  for (const auto& [name, value] : m.properties) append_property(out, name, value);
}

void append_batch_entry(const queue_message& m, int64_t now_ms, std::string& out) {
  const size_t start = out.size();
  out.append(16, '\0');  // size, magic, CRC, flag
  put_big<uint32_t>(out, m.body.size());
  out += m.body;
  put_big<uint16_t>(out, 0);
  const size_t properties = out.size();
  append_properties(m, now_ms, out);
  set_big<uint16_t>(out, properties - 2, out.size() - properties);
  set_big<uint32_t>(out, start, out.size() - start);
}

// Removes the text up to the separator, or all of it.
std::string_view take_until(std::string_view& text, char separator) {
  const auto part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

void read_properties(std::string_view text, pulled_message& out) {
  queue_message& m = out.message;
  while (!text.empty()) {
    auto value = take_until(text, value_end);
    const auto name = take_until(value, name_end);
    if (name.empty() || value.empty()) continue;
    if (!reserved_property(name)) {
      m.properties.emplace_back(name, value);
    } else if (name == "UNIQ_KEY") {
      if (m.message_id.empty()) m.message_id = value;  // a second one is that of its batch
    } else if (name == "TAGS") {
      m.tag = value;
    } else if (name == "__SHARDINGKEY") {
      m.message_group = value;
    } else if (name == "BORN_TIMESTAMP") {
      std::from_chars(value.data(), value.data() + value.size(), m.born_ms);
    } else if (name == "RETRY_TOPIC") {
      out.original_topic = value;
    } else if (name == "KEYS") {
      while (!value.empty())
        if (const auto key = take_until(value, ' '); !key.empty()) m.keys.emplace_back(key);
    }
  }
}

bool read_pulled(big_reader in, std::string_view broker, pulled_message& out) {
  queue_message& m = out.message;
  const auto magic = in.number<uint32_t>();
  in.take(4);  // CRC
  const auto queue = in.number<int32_t>();
  in.take(4);  // the application's flag
  out.offset = in.number<int64_t>();
  out.log_offset = in.number<int64_t>();
  const auto flags = in.number<uint32_t>();
  m.born_ms = in.number<int64_t>();
  in.take((flags & born_ipv6_flag) != 0 ? 20 : 8);
  m.available_ms = out.stored_ms = in.number<int64_t>();
  in.take((flags & store_ipv6_flag) != 0 ? 20 : 8);
  out.redeliveries = in.number<uint32_t>();
  in.take(8);  // position of the transaction
  m.body = in.prefixed<uint32_t>();
  const auto topic = magic == magic_v2 ? in.prefixed<uint16_t>() : in.prefixed<uint8_t>();
  read_properties(in.prefixed<uint16_t>(), out);
  m.born_ms = std::max<int64_t>(0, m.born_ms);
  // Offsets repeat on other brokers, in a recreated topic, and after a loss of messages.
  if (m.message_id.empty())
    m.message_id = std::string(topic) + '-' + std::to_string(queue) + '@' +
                   std::to_string(out.offset) + '@' + std::string(broker) + '@' +
                   std::to_string(out.stored_ms);
  out.compressed = (flags & compressed_flag) != 0;
  if ((flags & inner_batch_flag) != 0)
    m.unreadable = "a whole batch from a topic with queue.type=BatchCQ, which is not supported";
  return in.whole() && (magic == magic_v1 || magic == magic_v2) && out.offset >= 0 &&
         out.offset < INT64_MAX;
}

}  // namespace

frame send_request(const send_target& to, std::span<const queue_message* const> messages,
                   int64_t now_ms) {
  const queue_message& first = *messages.front();
  // A batch counts its properties against the size limit, so the largest body fits only alone.
  const bool batch = messages.size() > 1;
  frame f{batch ? request_code::send_batch : request_code::send};
  std::string properties;
  if (batch) {
    f.body.reserve(messages.size() * 256);
    for (const queue_message* m : messages) append_batch_entry(*m, now_ms, f.body);
  } else {
    f.body = first.body;
    append_properties(first, now_ms, properties);
  }
  append_property(properties, "WAIT", "true");  // for the flush and the replicas, as configured
  f.fields = {{"a", std::string(to.producer_group)},
              {"b", std::string(to.topic)},
              {"c", "TBW102"},  // the template of new topics, and their number of queues
              {"d", "4"},
              {"e", std::to_string(to.queue)},
              {"f", "0"},  // system flags
              {"g", std::to_string(first.born_ms != 0 ? first.born_ms : now_ms)},
              {"h", "0"},  // the application's flag
              {"i", std::move(properties)},
              {"m", batch ? "true" : "false"},
              {"n", std::string(to.broker)}};
  return f;
}

std::optional<std::vector<pulled_message>> parse_pulled(std::string_view body,
                                                        std::string_view broker) {
  std::vector<pulled_message> all;
  for (big_reader in(body); !in.rest().empty();) {
    const auto size = in.number<uint32_t>();
    if (size < 4 || all.size() == pulled_messages_max ||
        !read_pulled(big_reader(in.take(size - 4)), broker, all.emplace_back()))
      return std::nullopt;
  }
  return all;
}

queue_message unpack(pulled_message pulled) {
  queue_message& m = pulled.message;
  if (!pulled.compressed || !m.unreadable.empty()) return std::move(m);
  if (auto body = inflate(m.body, unpacked_bytes_max))
    m.body = *std::move(body);
  else
    m.unreadable =
        "the compressed body is damaged, over 16 MiB, or in another form than zlib, LZ4 and ZSTD";
  return std::move(m);
}

}  // namespace dunlin::rules::remoting
