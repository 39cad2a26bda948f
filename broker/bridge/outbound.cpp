// The outbound half of a bridge. It connects with a clean start, since the spool is its state, and
// has one open batch, so the remote broker gets all messages in order.
#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/bridge/link.hpp"
#include "broker/mqtt/control_characters.hpp"
#include "broker/mqtt/properties.hpp"
#include "rules/connector/source.hpp"
#include "rules/definition.hpp"
#include "rules/mapping.hpp"

namespace dunlin::bridge {
namespace {

using mqtt::reason;
using rules::outcome;

constexpr size_t bridge_batch_max = 1000;
constexpr size_t unsent_bytes_max = size_t{256} << 10;
constexpr uint32_t consecutive_denials_max = 100;
// Many brokers write each PUBACK separately, and a wake-up costs more than a message. So after
// sending, the thread sleeps until all PUBACKs have arrived, or for this long.
constexpr std::chrono::milliseconds gather_pubacks_max{2};
constexpr size_t puback_bytes_min = 4;

// Whether the reason in a PUBACK or DISCONNECT says that a PUBLISH will never be accepted.
bool is_permanent(reason code) {
  return code == reason::malformed_packet || code == reason::protocol_error ||
         code == reason::not_authorized || code == reason::topic_name_invalid ||
         code == reason::packet_too_large || code == reason::payload_format_invalid;
}

// Does not use the codec, which accepts only the reasons that MQTT lists for a PUBACK: Mosquitto
// also sends 0x95, for its message_size_limit.
std::optional<mqtt::ack> read_puback(std::string_view body) {
  if (body.size() < 2) return std::nullopt;
  const auto byte = [body](size_t at) { return static_cast<uint8_t>(body[at]); };
  return mqtt::ack{.packet_id = static_cast<uint16_t>(byte(0) << 8 | byte(1)),
                   .code = body.size() > 2 ? static_cast<reason>(byte(2)) : reason::success};
}

class publisher final : public rules::io_thread {
 public:
  using result_function = std::function<void(rules::queue_result)>;

  publisher(settings s, std::string client_id, proto::Rule rule)
      : rule_(std::move(rule)), link_(std::move(s), std::move(client_id), false) {}

  // The spools that a rule has adopted send their batches through the same connection.
  void take(std::vector<rules::queue_message> batch, result_function done) {
    waiting_.emplace_back(std::move(batch), std::move(done));
  }

 private:
  enum class state : uint8_t { unsent, in_flight, delivered, dropped };

  void open_next_batch() {
    if (done_ || waiting_.empty()) return;
    std::tie(batch_, done_) = std::move(waiting_.front());
    waiting_.pop_front();
    states_.assign(batch_.size(), state::unsent);
    suspects_end_ = std::exchange(next_suspects_, 0);
    rewind();
    used_ = clock::now();
  }

  sleep turn() override {
    const sleep s = exchange();
    return done_ || waiting_.empty() ? s : sleep{std::chrono::milliseconds(0)};
  }

  sleep exchange() {
    const auto on_frame = [this](const mqtt::frame& f) { on_puback(f); };
    // A connection that has ended while it was idle is no error.
    if (link_.connected() && !link_.receive(on_frame) && next_ > 0) on_closed();
    if (!link_.connected()) published_ = 0;
    open_next_batch();
    if (!link_.connected() && done_)
      link_.connect(stopping()) ? check_grants() : answer(link_.error());
    if (!done_ && clock::now() - used_ > rules::sender_idle_max) link_.disconnect();
    if (!link_.connected()) return {std::chrono::hours(1)};
    const uint64_t published_before = published_;
    for (; may_send(); ++next_)
      if (states_[next_] == state::unsent) publish(next_);
    if (!link_.flush(in_flight_ > 0)) {
      answer(link_.error());
      return {std::chrono::hours(1)};
    }
    if (done_ && in_flight_ == 0 && link_.unsent() == 0 && (later_ || next_ == batch_.size()))
      answer(later_.value_or(rules::queue_result{}));
    const bool busy = may_send() || link_.has_more_input();
    const bool gathers = !busy && published_ > published_before && in_flight_ > 1;
    link_.await_bytes(gathers ? in_flight_ * puback_bytes_min : 1);
    return {gathers ? gather_pubacks_max : std::chrono::milliseconds(busy ? 0 : 250),
            link_.watched(true)};
  }

  void check_grants() {
    std::string lacks;
    if (link_.limits().qos < link_.configured().qos_max)
      lacks = "allows only QoS 0, so messages can be lost";
    if (!link_.limits().retain)
      lacks += (lacks.empty() ? "" : ", and ") + std::string("retains no messages");
    if (std::exchange(lacks_, lacks) != lacks && !lacks.empty())
      settled_.warning = link_.describe("the remote broker " + lacks);
  }

  void rewind() {
    std::ranges::replace(states_, state::in_flight, state::unsent);
    next_ = in_flight_ = 0;
    later_.reset();
  }

  // A DISCONNECT does not say which message has caused it. So those in flight are sent again one
  // by one, and a message is rejected when it was the only one of its connection.
  void on_closed() {
    const auto code = static_cast<reason>(link_.error().code);
    if (in_flight_ == 0 || !is_permanent(code)) {
      next_suspects_ =
          in_flight_;  // so that a message that ends each connection comes to the front
      rules::queue_result why = link_.error();
      if (in_flight_ > 0 && why.code == 0)
        why.error +=
            ". Hint: if a message is the cause, set mqtt.packet_bytes_max or mqtt.qos_max, or use "
            "`dunlin rules skip`";
      return answer(std::move(why));
    }
    if (published_ == 1)
      reject(std::ranges::find(states_, state::in_flight) - states_.begin(), code,
             "the message makes the remote broker disconnect with " + reason_text(code));
    suspects_end_ = std::max(suspects_end_, next_);
    rewind();
  }

  void finish() override {
    answer(rules::connector_closed());
    for (const auto& [batch, done] : std::exchange(waiting_, {})) done(rules::connector_closed());
    link_.disconnect();
  }

  bool may_send() const {
    const size_t window = next_ <= suspects_end_ ? 1 : link_.limits().receive_maximum;
    return done_ && !later_ && next_ < batch_.size() && in_flight_ < window &&
           link_.unsent() < unsent_bytes_max;
  }

  void answer(rules::queue_result result) {
    next_ = in_flight_ = 0;
    if (!done_) return;
    rules::queue_result settled = std::exchange(settled_, {});
    result.rejected = std::move(settled.rejected);
    result.expired = std::move(settled.expired);
    result.warning = std::move(settled.warning);
    if (result.what != outcome::ok)
      for (size_t i = 0; i < states_.size(); ++i)
        if (states_[i] == state::delivered) result.delivered.push_back(i);
    batch_.clear();
    std::exchange(done_, nullptr)(std::move(result));
  }

  void reject(size_t index, reason code, const std::string& text) {
    states_[index] = state::dropped;
    const char* hint = code == reason::not_authorized
                           ? ". Hint: check the permissions of mqtt.username on the remote broker"
                           : "";
    settled_.rejected.push_back({index, static_cast<int>(code), link_.describe(text + hint)});
  }

  void publish(size_t index) {
    std::string_view record = batch_[index].body;
    rules::device_message& m = message_;
    if (rules::next_record(record, m) != rules::record_walk::record)
      return reject(index, reason::success, "the spool holds a record that this rule cannot send");
    const int64_t now_ms = m.expiry_s ? wall_clock_ms() : 0;
    if (rules::expired(m.expiry_s, m.born_ms, now_ms)) {
      states_[index] = state::dropped;
      return settled_.expired.push_back(index);
    }
    const auto topic = rules::bridged_topic(rule_, m.topic);
    if (!topic)
      return reject(index, reason::topic_name_invalid,
                    "applying local_prefix and remote_prefix to this topic gives an invalid topic");
    if (mqtt::find_control_character(*topic))
      return reject(index, reason::topic_name_invalid, "the topic has a control character");
    properties_.clear();
    if (!m.content_type.empty()) mqtt::append_content_type(m.content_type, properties_);
    if (!m.response_topic.empty()) mqtt::append_response_topic(m.response_topic, properties_);
    if (m.correlation_data) mqtt::append_correlation_data(*m.correlation_data, properties_);
    for (const auto& [key, value] : m.user_properties)
      mqtt::append_user_property({key, value}, properties_);
    if (mqtt::find_control_property(properties_))
      properties_ = mqtt::omit_control_properties(properties_);
    mqtt::publish p{.topic = *topic, .payload = m.payload};
    p.qos = std::min<uint8_t>({m.qos, 1, link_.limits().qos});
    p.packet_id = p.qos == 0 ? 0 : static_cast<uint16_t>(index + 1);
    p.retain = m.retain && link_.limits().retain;
    p.props.forwarded = properties_;
    if (const auto left = rules::expiry_left(m.expiry_s, m.born_ms, now_ms))
      p.props.message_expiry_interval = std::max(*left, 1u);  // Mosquitto reads 0 as no expiry
    const size_t before = link_.output().size();
    // The codec asserts MQTT's own limit, which a longer prefix could break.
    const bool fits = record_fits(batch_[index].body.size() + topic->size());
    if (fits) link_.send(p);
    if (!fits || link_.output().size() - before > link_.limits().packet_bytes) {
      link_.output().resize(before);
      return reject(
          index, reason::packet_too_large,
          "the message exceeds the remote Maximum Packet Size or mqtt.packet_bytes_max of " +
              std::to_string(link_.limits().packet_bytes) + " bytes");
    }
    states_[index] = p.qos == 0 ? state::delivered : state::in_flight;
    in_flight_ += p.qos;
    ++published_;
  }

  bool record_fits(size_t bytes) const {
    return bytes + message_.user_properties.size() < link::packet_bytes_max;
  }

  void on_puback(const mqtt::frame& f) {
    if (f.type != mqtt::packet_type::puback) return;
    const auto a = read_puback(f.body);
    const size_t index = a ? a->packet_id - size_t{1} : SIZE_MAX;
    if (!a || !done_ || index >= next_ || states_[index] != state::in_flight) {
      link_.fail(outcome::retry, "a PUBACK is malformed, or names no open message");
      return;
    }
    --in_flight_;
    states_[index] = state::delivered;
    if (!mqtt::is_error(a->code)) {
      // It is repeated behind the refused one, so that the newest message arrives last.
      if (later_) states_[index] = state::unsent;
      return;
    }
    const std::string text = "the message was refused with " + reason_text(a->code);
    if (is_permanent(a->code)) return reject(index, a->code, text);
    // Another Dunlin's limit on payloads has the code of a quota, and only this text.
    if (f.body.find("limits.payload_bytes_max") != std::string_view::npos)
      return reject(index, a->code, text + ": it exceeds the remote limits.payload_bytes_max");
    states_[index] = state::unsent;
    later_ = {outcome::retry, static_cast<int>(a->code), link_.describe(text)};
  }

  const proto::Rule rule_;
  link link_;
  std::vector<rules::queue_message> batch_;  // the open one
  std::vector<state> states_;                // a packet identifier is an index + 1
  rules::queue_result settled_;              // its rejected and expired messages
  std::deque<std::pair<std::vector<rules::queue_message>, result_function>> waiting_;
  std::string lacks_;     // what the last warning said
  result_function done_;  // null: no batch is open
  std::optional<rules::queue_result>
      later_;  // the remote broker is busy: send no more of the batch
  size_t next_ = 0, in_flight_ = 0;
  size_t suspects_end_ = 0;   // the messages before this index are sent one by one
  size_t next_suspects_ = 0;  // the same for the next batch
  uint64_t published_ = 0;    // on this connection
  clock::time_point used_;
  rules::device_message message_;
  std::string properties_;
};

class publisher_queue final : public rules::sink_queue {
 public:
  publisher_queue(settings s, const proto::Rule& r, const std::string& node)
      : client_id_(r.has_remote_client_id() ? r.remote_client_id()
                                            : s.client_id + '-' + r.id() + '-' + node),
        publisher_(std::make_shared<publisher>(std::move(s), client_id_, r)) {}
  ~publisher_queue() override { publisher_->stop(); }

  send_limits limits() const override {
    return {.messages_max = bridge_batch_max,
            .bytes_max = size_t{4} << 20,
            .body_bytes_max = SIZE_MAX,  // the remote broker decides
            .mixed_properties = true,
            .empty_bodies = true,
            .records = true,
            .order = ordering::total,
            .refusals_max = consecutive_denials_max};
  }
  std::string bridge() const override { return client_id_; }
  void send(const std::string&, std::vector<rules::queue_message> batch,
            publisher::result_function done) override {
    publisher_->post([p = publisher_.get(), batch = std::move(batch),
                      done = std::move(done)](bool open) mutable {
      open ? p->take(std::move(batch), std::move(done)) : done(rules::connector_closed());
    });
  }
  void close() override { publisher_->stop_and_wait(); }

 private:
  const std::string client_id_;
  const std::shared_ptr<publisher> publisher_;
};

}  // namespace

std::shared_ptr<rules::message_queue> outbound(settings s, const proto::Rule& r,
                                               const std::string& node) {
  return std::make_shared<publisher_queue>(std::move(s), r, node);
}

}  // namespace dunlin::bridge
