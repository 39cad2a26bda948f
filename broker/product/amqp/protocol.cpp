#include "broker/product/amqp/protocol.hpp"

#include <algorithm>
#include <utility>

namespace dunlin::amqp {
namespace {

constexpr uint32_t frame_bytes_min = 4096;  // that every client must accept
constexpr uint16_t basic_class = 60;

// Bits of methods.
constexpr uint8_t consume_no_ack = 2, ack_multiple = 1;

constexpr fault not_served{code::not_implemented, "this method is not implemented"};

std::string_view text_of(const table& t, std::string_view name) {
  const auto at = std::ranges::find(t, name, &table::value_type::first);
  return at == t.end() ? std::string_view() : std::string_view(at->second);
}

}  // namespace

size_t protocol::consume(std::string_view bytes, std::string& out, events& to) {
  size_t used = 0;
  if (now_ == state::greeting) {
    const auto begin = bytes.substr(0, protocol_header.size());
    if (!protocol_header.starts_with(begin)) {
      out += protocol_header;  // which version this server speaks
      now_ = state::closing;
      to.emplace_back(event::end{});
      return bytes.size();
    }
    if (begin.size() < protocol_header.size()) return 0;
    used = begin.size();
    now_ = state::login;
    writer(out, 0, method::connection_start)
        .number<uint8_t>(0)
        .number<uint8_t>(9)
        .fields({{"product", "Dunlin"}})
        .long_string("PLAIN")
        .long_string("en_US");
  }
  // While a login is checked, what the client sends behind it waits.
  while (now_ != state::closing && now_ != state::checking && used < bytes.size()) {
    const auto next = next_frame(bytes.substr(used), frame_bytes_max);
    if (std::get_if<need_more>(&next)) break;
    if (const auto* why = std::get_if<fault>(&next)) {
      fail(out, to, *why);
      break;
    }
    const auto& f = *std::get_if<frame>(&next);
    take(f, out, to);
    used += f.size;
  }
  return now_ == state::closing ? bytes.size() : used;
}

void protocol::take(const frame& f, std::string& out, events& to) {
  if (f.type == frame_type::heartbeat) return;
  if (f.type != frame_type::method) return on_content(f, out, to);
  reader in(f.payload);
  const auto m = in.number<uint32_t>();
  if (m == method::connection_close) {
    writer(out, 0, method::connection_close_ok);
    now_ = state::closing;
    to.emplace_back(event::end{});
  } else if (now_ == state::open) {
    on_method(f.channel, m, in, out, to);
  } else {
    before_open(m, in, out, to);
  }
  if (!in.whole() && now_ != state::closing)
    fail(out, to, {code::syntax_error, "the method's arguments are malformed"});
}

void protocol::before_open(uint32_t m, reader& in, std::string& out, events& to) {
  if (now_ == state::login && m == method::connection_start_ok) return log_in(in, out, to);
  if (now_ == state::tuning && m == method::connection_tune_ok) {
    in.number<uint16_t>();  // channels
    const auto most = in.number<uint32_t>();
    agreed_frame_bytes_ =
        most == 0 ? frame_bytes_max : std::clamp(most, frame_bytes_min, frame_bytes_max);
    agreed_heartbeat_s_ = in.number<uint16_t>();
    now_ = state::opening;
    return;
  }
  if (now_ == state::opening && m == method::connection_open) {
    in.short_string();  // the virtual host
    writer(out, 0, method::connection_open_ok).short_string("");
    now_ = state::open;
    return;
  }
  fail(out, to, {code::command_invalid, "unexpected method during the handshake"});
}

void protocol::log_in(reader& in, std::string& out, events& to) {
  const auto client = in.fields();
  const auto mechanism = in.short_string();
  const auto response = in.long_string();  // NUL user NUL password
  if (!in.whole()) return;
  const size_t cut = response.find('\0', 1);
  if (mechanism != "PLAIN" || !response.starts_with('\0') || cut == std::string_view::npos)
    return fail(out, to, {code::access_refused, "only the SASL mechanism PLAIN is supported"});
  now_ = state::checking;
  to.emplace_back(event::log_in{
      std::string(response.substr(1, cut - 1)), std::string(response.substr(cut + 1)),
      std::string(text_of(client, "signKey")), text_of(client, "customAuth") == "true"});
}

void protocol::logged_in(std::string& out) {
  now_ = state::tuning;
  writer(out, 0, method::connection_tune)
      .number(channels_max)
      .number(frame_bytes_max)
      .number(heartbeat_s);
}

void protocol::on_method(uint16_t number, uint32_t m, reader& in, std::string& out, events& to) {
  const auto at = channels_.find(number);
  if (m == method::channel_open) {
    if (number == 0 || number > channels_max || at != channels_.end())
      return fail(out, to, {code::channel_error, "this channel cannot be opened"});
    channels_[number].opening = ++openings_;
    writer(out, number, method::channel_open_ok).long_string("");
    return;
  }
  if (at == channels_.end()) return fail(out, to, {code::channel_error, "the channel is not open"});
  if (m == method::channel_close_ok || m == method::channel_close) {
    to.emplace_back(event::end_channel{number});
    if (m == method::channel_close) writer(out, number, method::channel_close_ok);
    channels_.erase(at);
    return;
  }
  if (at->second.closing) return;
  if (at->second.expects != channel::part::none)
    return fail(out, to, {code::unexpected_frame, "a method in the middle of a message"});
  on_channel_method(number, at->second, m, in, out, to);
}

void protocol::on_channel_method(uint16_t number, channel& c, uint32_t m, reader& in,
                                 std::string& out, events& to) {
  switch (m) {
    case method::basic_publish:
      in.number<uint16_t>();
      in.short_string();  // the exchange, which is the topic as well
      c.message = {number,   c.confirms ? ++c.published : 0, std::string(in.short_string()), {}, {},
                   c.opening};
      c.expects = channel::part::header;
      return;
    case method::basic_ack:
    case method::basic_nack:
    case method::basic_reject: {
      const auto delivery = in.number<uint64_t>();
      const bool multiple = m != method::basic_reject && (in.number<uint8_t>() & ack_multiple);
      to.emplace_back(event::settle{number, delivery, multiple, m == method::basic_ack});
      return;
    }
    case method::basic_consume:
      return on_consume(number, in, to);
    case method::basic_cancel: {
      const std::string tag(in.short_string());
      writer(out, number, method::basic_cancel_ok).short_string(tag);
      to.emplace_back(event::cancel{number, tag});
      return;
    }
    case method::basic_qos: {
      const auto bytes = in.number<uint32_t>();
      to.emplace_back(event::qos{number, bytes, in.number<uint16_t>()});
      writer(out, number, method::basic_qos_ok);
      return;
    }
    case method::confirm_select:
      c.confirms = true;
      writer(out, number, method::confirm_select_ok);
      return;
    default:
      fail(out, to, not_served);
  }
}

void protocol::on_consume(uint16_t number, reader& in, events& to) {
  in.number<uint16_t>();
  event::consume c{number, {}, std::string(in.short_string()), {}};
  c.tag = in.short_string();
  c.no_ack = in.number<uint8_t>() & consume_no_ack;
  c.group = text_of(in.fields(), "GROUP_ID");
  c.opening = channels_[number].opening;
  if (c.tag.empty()) c.tag = "ctag-" + std::to_string(++tags_);
  if (in.whole()) to.emplace_back(std::move(c));
}

void protocol::on_content(const frame& f, std::string& out, events& to) {
  const auto at = channels_.find(f.channel);
  if (at != channels_.end() && at->second.closing) return;
  const auto part = at == channels_.end() ? channel::part::none : at->second.expects;
  const bool is_header = f.type == frame_type::header;
  if (part != (is_header ? channel::part::header : channel::part::body))
    return fail(out, to, {code::unexpected_frame, "content without a message"});
  channel& c = at->second;
  if (is_header) {
    reader in(f.payload);
    in.number<uint32_t>();  // class, weight
    c.body_bytes = in.number<uint64_t>();
    c.message.props = in.message_properties();
    if (!in.whole()) return fail(out, to, {code::syntax_error, "the properties are malformed"});
    if (c.body_bytes > body_bytes_max_) {
      close_channel(
          out, f.channel,
          {code::content_too_large, "the message is larger than limits.packet_bytes_max"});
      return void(to.emplace_back(event::end_channel{f.channel}));
    }
    c.expects = channel::part::body;
  } else {
    if (f.payload.size() > c.body_bytes - c.message.body.size())
      return fail(out, to, {code::frame_error, "the body exceeds the size in its content header"});
    c.message.body += f.payload;
  }
  if (c.message.body.size() < c.body_bytes) return;
  c.expects = channel::part::none;
  to.emplace_back(std::exchange(c.message, {}));
}

bool protocol::is_open(uint16_t channel, uint64_t opening) const {
  const auto at = channels_.find(channel);
  return at != channels_.end() && at->second.opening == opening && !at->second.closing;
}

void protocol::confirm(std::string& out, const event::publish& p, bool taken) const {
  if (p.number == 0 || !is_open(p.channel, p.opening)) return;
  // One for each message: the SDK looks up exactly this number.
  writer(out, p.channel, taken ? method::basic_ack : method::basic_nack)
      .number(p.number)
      .number<uint8_t>(0);
}

void protocol::consuming(std::string& out, uint16_t channel, std::string_view tag) const {
  writer(out, channel, method::basic_consume_ok).short_string(tag);
}

void protocol::deliver(std::string& out, uint16_t channel, std::string_view tag, uint64_t number,
                       const properties& p, std::string_view body) const {
  writer(out, channel, method::basic_deliver)
      .short_string(tag)
      .number(number)
      .number<uint8_t>(0)
      .short_string("")
      .short_string("");
  writer(out, frame_type::header, channel)
      .number(basic_class)
      .number<uint16_t>(0)
      .number<uint64_t>(body.size())
      .message_properties(p);
  for (const size_t most = agreed_frame_bytes_ - frame_overhead; !body.empty();
       body.remove_prefix(std::min(most, body.size())))
    writer(out, frame_type::body, channel).bytes(body.substr(0, most));
}

void protocol::close_channel(std::string& out, uint16_t channel, fault why) {
  const auto at = channels_.find(channel);
  if (at == channels_.end() || at->second.closing) return;
  at->second.closing = true;
  writer(out, channel, method::channel_close)
      .number(why.code)
      .short_string(why.why)
      .number<uint32_t>(0);
}

void protocol::close(std::string& out, fault why) {
  now_ = state::closing;
  writer(out, 0, method::connection_close)
      .number(why.code)
      .short_string(why.why)
      .number<uint32_t>(0);
}

void protocol::fail(std::string& out, events& to, fault why) {
  close(out, why);
  to.emplace_back(event::end{});
}

void protocol::heartbeat(std::string& out) { writer(out, frame_type::heartbeat, 0); }

}  // namespace dunlin::amqp
