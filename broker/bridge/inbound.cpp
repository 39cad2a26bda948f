// The inbound half of a bridge. Its state is a persistent session on the remote broker, which gets
// a PUBACK only when the rule has acknowledged the message and all earlier ones.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <utility>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/bridge/link.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/mqtt/wire.hpp"
#include "rules/connector/source.hpp"
#include "rules/definition.hpp"
#include "rules/json_text.hpp"
#include "rules/retry.hpp"

namespace dunlin::bridge {
namespace {

using rules::outcome;

constexpr int32_t session_stream = 0;
constexpr std::chrono::milliseconds ask_owner_interval{500};
// Only a connection that has lasted so long resets the back-off. So two nodes that both consider
// themselves the owner take turns slowly.
constexpr std::chrono::seconds stable_after{30};

rules::queue_message from_publish(const mqtt::publish& p, const proto::Rule& r) {
  rules::queue_message m;
  m.body = p.payload;
  m.born_ms = wall_clock_ms();
  auto& to = m.properties;
  if (p.topic.empty()) return m;  // see salvage()
  if (auto topic = rules::replace_prefix(p.topic, r.remote_prefix(), r.local_prefix()))
    to.emplace_back("topic", std::move(*topic));
  else
    m.unreadable =
        "applying the prefixes gives an invalid local topic for \"" + std::string(p.topic) + '"';
  if (p.qos == 0) to.emplace_back("qoslevel", "0");
  if (p.retain) to.emplace_back("mqttRetain", "true");
  if (const auto s = p.props.message_expiry_interval)
    to.emplace_back("mqtt5MsgExpireInterval", std::to_string(*s));
  if (p.props.content_type) to.emplace_back("mqtt5ContentType", *p.props.content_type);
  if (p.props.response_topic) to.emplace_back("mqtt5ResponseTopic", *p.props.response_topic);
  if (p.props.correlation_data)
    to.emplace_back("mqtt5CorrelationData", crypto::to_base64(*p.props.correlation_data));
  if (!p.props.has_user_properties) return m;
  std::vector<mqtt::user_property> all;
  mqtt::for_each_user_property(p.props.forwarded, [&](const auto& one) { all.push_back(one); });
  rules::append_user_properties(to.emplace_back("mqtt5UserProperty", "").second, all);
  return m;
}

// Reads the topic, the packet identifier and the payload of a PUBLISH that the decoder has refused.
// The topic is empty if it is invalid or the start of the payload is unknown, so that a retry of
// the dead letter publishes nothing wrong. Returns nothing if the packet cannot be acknowledged.
std::optional<mqtt::publish> salvage(const mqtt::frame& f, mqtt::version v) {
  mqtt::publish p;
  p.qos = f.flags >> 1 & 3;
  p.retain = (f.flags & 1) != 0;
  mqtt::reader r(f.body);
  if (!r.binary(p.topic) || (p.qos > 0 && (!r.u16(p.packet_id) || p.packet_id == 0)))
    return std::nullopt;
  if (!mqtt::valid_utf8(p.topic) || !mqtt::valid_topic_name(p.topic)) p.topic = {};
  p.payload = {r.position(), r.left()};
  if (v != mqtt::version::v5) return p;
  if (uint32_t properties = 0; r.varint(properties) && properties <= r.left())
    p.payload = {r.position() + properties, r.left() - properties};
  else
    p.topic = {};
  return p;
}

class subscriber final : public rules::windowed_source {
 public:
  subscriber(settings s, std::string client_id, proto::Rule rule, std::string file, ask_owner ask)
      : rule_(std::move(rule)),
        filters_(rules::remote_filters_of(rule_)),
        file_(std::move(file)),
        ask_owner_(std::move(ask)),
        link_(std::move(s), std::move(client_id), true) {}

 private:
  sleep exchange() override {
    if (!former_) read_former_filters();
    const bool owner = is_owner();
    report_standby(!link_.connected() || awaited_ > 0);
    if (!owner) {
      if (window().taken() == 0) disconnect();
      report({});
      return {};
    }
    if (!link_.connected() && (clock::now() < connect_at_ || !connect())) return {};
    confirm();
    const bool reading = !window().full();
    if ((reading && !link_.receive([this](const mqtt::frame& f) { on_frame(f); })) ||
        !link_.flush(awaited_ > 0, reading)) {
      lost();
      return {};
    }
    confirm();  // of skipped messages
    report_standby(awaited_ > 0);
    const bool busy = reading && link_.has_more_input();
    return {std::chrono::milliseconds(busy ? 0 : 250), link_.watched(!window().full())};
  }

  void disconnect() override {
    if (!link_.connected()) return;
    *owner_ = false;  // until it has asked again
    confirm();
    link_.disconnect();
    window().forget(session_stream);
  }

  bool is_owner() {
    if (const auto now = clock::now(); now >= ask_at_) {
      ask_at_ = now + ask_owner_interval;
      ask_owner_(rule_.id(), [owner = owner_](bool is) { *owner = is; });
    }
    return *owner_;
  }

  bool connect() {
    connected_at_ = clock::time_point::max();
    if (!link_.connect(stopping())) {
      lost();
      return false;
    }
    connected_at_ = clock::now();
    awaited_ = 1;
    if (!former_->empty()) {
      link_.send(mqtt::unsubscribe{.packet_id = 1, .filters = {former_->begin(), former_->end()}});
      ++awaited_;
    }
    mqtt::subscribe s{.packet_id = 2};
    mqtt::subscription_options options{.qos = 1};
    if (link_.version() == mqtt::version::v5)
      options = {.qos = 1, .retain_as_published = true, .retain_handling = 1};
    for (const auto& filter : filters_) s.entries.push_back({filter, options});
    link_.send(s);
    return true;
  }

  void lost() {
    const auto now = clock::now();
    if (now - stable_after > connected_at_) failures_ = 0;
    const bool slowly = link_.error().what == outcome::misconfigured ||
                        link_.error().code == static_cast<int>(mqtt::reason::session_taken_over);
    connect_at_ = now + (slowly ? rules::retry_max(rule_) : rules::retry_wait(rule_, ++failures_));
    window().forget(session_stream);
    report(link_.error());
  }

  void confirm() {
    for (const auto& p : window().take_confirmed())
      link_.send(mqtt::ack{.packet_id = static_cast<uint16_t>(p.position)});
  }

  void on_frame(const mqtt::frame& f) {
    if (f.type == mqtt::packet_type::publish) {
      on_publish(f);
    } else if (f.type == mqtt::packet_type::suback && awaited_ > 0) {
      on_suback(f);
    } else if (f.type == mqtt::packet_type::unsuback && awaited_ > 0) {
      --awaited_;
      former_->clear();
      write_filters();
    }
  }

  void on_suback(const mqtt::frame& f) {
    const auto decoded = mqtt::decode_suback(f, link_.version());
    const auto* a = std::get_if<mqtt::suback>(&decoded);
    if (a == nullptr || a->codes.size() != filters_.size()) {
      link_.fail(outcome::retry, "the SUBACK is malformed");
      return;
    }
    for (size_t i = 0; i < filters_.size(); ++i) {
      if (!mqtt::is_error(a->codes[i])) continue;
      link_.fail(outcome::misconfigured,
                 "the subscription to \"" + filters_[i] + "\" was refused with " +
                     reason_text(a->codes[i]) +
                     ". Hint: check the rule's topics and the permissions of mqtt.username");
      return;
    }
    --awaited_;
    report({});
  }

  void on_publish(const mqtt::frame& f) {
    const auto decoded = mqtt::decode_publish(f, link_.version());
    // The remote broker would resend a malformed message on every new connection.
    const auto* bad = std::get_if<mqtt::malformed>(&decoded);
    const auto p = bad ? salvage(f, link_.version()) : std::get<mqtt::publish>(decoded);
    if (!p || p->qos > 1 || p->props.topic_alias) {
      link_.fail(outcome::retry, "a PUBLISH is malformed, or has QoS 2 or a topic alias");
      return;
    }
    // What the session has queued for a former filter is only acknowledged.
    const auto matches = [&](const std::string& filter) { return mqtt::matches(filter, p->topic); };
    if (!p->topic.empty() && std::ranges::none_of(filters_, matches)) {
      if (p->qos > 0) window().skip(session_stream, p->packet_id);
      return;
    }
    auto m = from_publish(*p, rule_);
    if (bad) m.unreadable = "the remote broker sent a malformed PUBLISH: " + std::string(bad->why);
    window().add(p->qos == 0 ? rules::ack_window::no_stream : session_stream, p->packet_id,
                 std::move(m));
  }

  // MQTT cannot list a session's subscriptions, so each node records the filters that the rule has
  // had, one on each line, until the remote broker has confirmed their removal.
  void read_former_filters() {
    former_.emplace();
    std::ifstream in(file_);
    for (std::string line; std::getline(in, line);)
      if (line.size() <= UINT16_MAX && mqtt::valid_utf8(line) && mqtt::valid_topic_filter(line))
        former_->insert(line);
    for (const auto& filter : filters_) former_->erase(filter);
    write_filters();
  }

  void write_filters() const {
    std::error_code error;
    std::filesystem::create_directories(std::filesystem::path(file_).parent_path(), error);
    std::ofstream out(file_ + ".new");
    for (const auto& filter : filters_) out << filter << '\n';
    for (const auto& filter : *former_) out << filter << '\n';
    out.close();
    if (out) std::filesystem::rename(file_ + ".new", file_, error);
    if (!out || error)
      log::warn("bridge_filters_not_saved", {{"rule", rule_.id()}, {"file", file_}});
  }

  const proto::Rule rule_;
  const std::vector<std::string> filters_;
  const std::string file_;
  const ask_owner ask_owner_;
  const std::shared_ptr<std::atomic<bool>> owner_ = std::make_shared<std::atomic<bool>>(false);
  link link_;
  std::optional<std::set<std::string>> former_;
  clock::time_point ask_at_, connect_at_, connected_at_;
  uint32_t failures_ = 0;
  int awaited_ = 0;  // SUBACK and UNSUBACK
};

}  // namespace

std::shared_ptr<rules::message_queue> inbound(settings s, const proto::Rule& r,
                                              const std::string& folder, ask_owner is_owner) {
  const std::string client_id = s.client_id + '-' + r.id();
  return rules::source_queue(
      std::make_shared<subscriber>(std::move(s), client_id, r, folder + '/' + r.id(),
                                   std::move(is_owner)),
      client_id);
}

}  // namespace dunlin::bridge
