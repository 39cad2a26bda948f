#include "broker/product/amqp/codec.hpp"

#include <algorithm>

namespace dunlin::amqp {
namespace {

constexpr size_t head_bytes = 7;  // type, channel, size
constexpr char end_mark = '\xCE';

// Which properties a message has, in their order.
enum flag : uint16_t {
  content_type = 1 << 15,
  content_encoding = 1 << 14,
  headers = 1 << 13,
  delivery_mode = 1 << 12,
  priority = 1 << 11,
  correlation_id = 1 << 10,
  reply_to = 1 << 9,
  expiration = 1 << 8,
  message_id = 1 << 7,
};

}  // namespace

frame_result next_frame(std::string_view bytes, uint32_t frame_bytes_max) {
  reader in(bytes);
  const auto type = static_cast<frame_type>(in.number<uint8_t>());
  const auto channel = in.number<uint16_t>();
  const auto size = in.number<uint32_t>();
  if (!bytes.empty() && type != frame_type::method && type != frame_type::header &&
      type != frame_type::body && type != frame_type::heartbeat)
    return fault{code::frame_error, "not an AMQP frame"};
  if (!in.whole()) return need_more{head_bytes};
  if (size > frame_bytes_max - frame_overhead)
    return fault{code::frame_error, "the frame is larger than frame-max"};
  const size_t whole = size + frame_overhead;
  if (bytes.size() < whole) return need_more{whole};
  if (bytes[whole - 1] != end_mark)
    return fault{code::frame_error, "the frame-end octet is missing"};
  return frame{type, channel, bytes.substr(head_bytes, size), whole};
}

std::string_view reader::take(size_t n) {
  if (n > left_.size()) whole_ = false;
  if (!whole_) return {};
  const auto bytes = left_.substr(0, n);
  left_.remove_prefix(n);
  return bytes;
}

bool reader::value(std::string& text) {
  switch (number<uint8_t>()) {
    case 'S':
      text = long_string();
      return true;
    case 't':
    case 'B':
      text = std::to_string(number<uint8_t>());
      return true;
    case 'b':
      text = std::to_string(static_cast<int8_t>(number<uint8_t>()));
      return true;
    case 's':
    case 'U':
      text = std::to_string(static_cast<int16_t>(number<uint16_t>()));
      return true;
    case 'u':
      text = std::to_string(number<uint16_t>());
      return true;
    case 'I':
      text = std::to_string(static_cast<int32_t>(number<uint32_t>()));
      return true;
    case 'i':
      text = std::to_string(number<uint32_t>());
      return true;
    case 'l':
    case 'L':
    case 'T':
      text = std::to_string(static_cast<int64_t>(number<uint64_t>()));
      return true;
    case 'f':
      take(4);
      return false;
    case 'D':
      take(5);
      return false;
    case 'd':
      take(8);
      return false;
    case 'x':
    case 'A':
    case 'F':
      long_string();
      return false;
    case 'V':
      return false;
    default:
      whole_ = false;
      return false;
  }
}

table reader::fields() {
  reader in(long_string());
  table t;
  while (whole_ && in.whole_ && !in.left_.empty()) {
    std::string name(in.short_string()), text;
    if (in.value(text)) t.emplace_back(std::move(name), std::move(text));
  }
  whole_ = whole_ && in.whole_;
  return t;
}

properties reader::message_properties() {
  properties p;
  const auto has = number<uint16_t>();
  if (has & content_type) p.content_type = short_string();
  if (has & content_encoding) short_string();
  if (has & headers) p.headers = fields();
  if (has & delivery_mode) number<uint8_t>();
  if (has & priority) number<uint8_t>();
  if (has & correlation_id) short_string();
  if (has & reply_to) short_string();
  if (has & expiration) p.expiration = short_string();
  if (has & message_id) p.message_id = short_string();
  return p;  // the others stand behind, and nobody needs them
}

writer::writer(std::string& out, frame_type type, uint16_t channel)
    : out_(out), begin_(out.size()) {
  number(static_cast<uint8_t>(type));
  number(channel);
  number<uint32_t>(0);
}

writer::~writer() {
  set_size(begin_ + head_bytes - 4);
  out_ += end_mark;
}

void writer::set_size(size_t at) {
  const size_t size = out_.size() - at - 4;
  for (size_t i = 0; i < 4; ++i) out_[at + i] = static_cast<char>(size >> (24 - 8 * i));
}

writer& writer::short_string(std::string_view text) {
  text = text.substr(0, 255);
  return number(static_cast<uint8_t>(text.size())).bytes(text);
}

writer& writer::long_string(std::string_view text) {
  return number(static_cast<uint32_t>(text.size())).bytes(text);
}

writer& writer::fields(const table& t) {
  const size_t at = out_.size();
  number<uint32_t>(0);
  for (const auto& [name, text] : t) short_string(name).bytes("S").long_string(text);
  set_size(at);
  return *this;
}

writer& writer::message_properties(const properties& p) {
  number(static_cast<uint16_t>((p.content_type.empty() ? 0 : content_type) | headers |
                               (p.expiration.empty() ? 0 : expiration) | message_id));
  if (!p.content_type.empty()) short_string(p.content_type);
  fields(p.headers);
  if (!p.expiration.empty()) short_string(p.expiration);
  return short_string(p.message_id);
}

}  // namespace dunlin::amqp
