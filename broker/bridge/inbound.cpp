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
  if (auto topic = rules::bridged_topic(r, p.topic))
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
        session_(s.server + ' ' + client_id + (s.qos_max == 0 ? " QoS 0" : "")),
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
    check_session();
    awaited_ = 0;
    unsubscribing_ = former_->size();
    // One filter in each packet: some hosted brokers allow only eight.
    for (const std::string& filter : *former_) {
      link_.send(mqtt::unsubscribe{.packet_id = static_cast<uint16_t>(filters_.size() + ++awaited_),
                                   .filters = {filter}});
    }
    const bool v5 = link_.version() == mqtt::version::v5;
    mqtt::subscription_options options{.qos = link_.configured().qos_max};
    if (v5) options = {.qos = options.qos, .retain_as_published = true, .retain_handling = 1};
    for (size_t i = 0; i < filters_.size(); ++i) {
      // 3.1.1 has no Retain Handling, and would send all retained messages again.
      if (!v5 && subscribed_.contains(filters_[i])) continue;
      mqtt::subscribe s{.packet_id = static_cast<uint16_t>(i + 1)};
      s.entries.push_back({filters_[i], options});
      link_.send(s);
      ++awaited_;
    }
    if (awaited_ == 0) report({});
    return true;
  }

  void check_session() {
    const link::remote_limits& granted = link_.limits();
    if (const auto session = link_.take_session();
        session != link::session::present && !subscribed_.empty()) {
      if (session == link::session::absent)
        warn(
            link_.describe("the remote broker no longer has the rule's session, so the messages "
                           "since the last connection are lost"));
      subscribed_.clear();
      write_filters();
    }
    const uint32_t wanted = link_.configured().session_expiry_s;
    if (granted.session_expiry_s.value_or(wanted) < wanted)
      warn_once("the remote broker keeps the session for only " +
                std::to_string(*granted.session_expiry_s) +
                " s instead of mqtt.session_expiry_s, so a longer outage loses messages");
  }

  void warn_once(const std::string& text) {
    if (warned_.insert(text).second) warn(link_.describe(text));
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
    } else if (f.type == mqtt::packet_type::unsuback && unsubscribing_ > 0) {
      if (--awaited_ == 0) report({});
      if (--unsubscribing_ > 0) return;
      former_->clear();
      write_filters();
    }
  }

  void on_suback(const mqtt::frame& f) {
    const auto decoded = mqtt::decode_suback(f, link_.version());
    const auto* a = std::get_if<mqtt::suback>(&decoded);
    if (a == nullptr || a->codes.size() != 1 || a->packet_id == 0 ||
        a->packet_id > filters_.size()) {
      link_.fail(outcome::retry, "the SUBACK is malformed");
      return;
    }
    const std::string& filter = filters_[a->packet_id - size_t{1}];
    const mqtt::reason code = a->codes.front();
    if (mqtt::is_error(code)) {
      link_.fail(outcome::misconfigured,
                 "the subscription to \"" + filter + "\" was refused with " + reason_text(code) +
                     ". Hint: check the rule's topics and the permissions of mqtt.username");
      return;
    }
    if (code == mqtt::reason::success && link_.configured().qos_max > 0)
      warn_once("the remote broker grants only QoS 0 for \"" + filter +
                "\", so messages can be lost");
    if (subscribed_.insert(filter).second) write_filters();
    if (--awaited_ == 0) report({});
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
    const auto matches = [&](const std::string& filter) {
      return mqtt::matches(rules::without_share(filter), p->topic);
    };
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
  // had, one on each line, until the remote broker has confirmed their removal. A second file names
  // the remote session, and then the filters that it has confirmed.
  void read_former_filters() {
    former_.emplace();
    std::ifstream in(file_);
    for (std::string line; std::getline(in, line);)
      if (line.size() <= UINT16_MAX && mqtt::valid_utf8(line) && mqtt::valid_topic_filter(line))
        former_->insert(line);
    for (const auto& filter : filters_) former_->erase(filter);
    std::ifstream confirmed(file_ + ".subscribed");
    if (std::string line; std::getline(confirmed, line) && line == session_)
      while (std::getline(confirmed, line))
        if (std::ranges::count(filters_, line) > 0) subscribed_.insert(line);
    write_filters();
  }

  void write_filters() const {
    write_lines(file_, filters_, *former_);
    write_lines(file_ + ".subscribed", {session_}, subscribed_);
  }

  void write_lines(const std::string& file, const std::vector<std::string>& first,
                   const std::set<std::string>& rest) const {
    std::error_code error;
    std::filesystem::create_directories(std::filesystem::path(file).parent_path(), error);
    std::ofstream out(file + ".new");
    for (const auto& line : first) out << line << '\n';
    for (const auto& line : rest) out << line << '\n';
    out.close();
    if (out) std::filesystem::rename(file + ".new", file, error);
    if (!out || error)
      log::warn("bridge_filters_not_saved", {{"rule", rule_.id()}, {"file", file}});
  }

  const proto::Rule rule_;
  const std::vector<std::string> filters_;
  const std::string file_;
  const ask_owner ask_owner_;
  const std::shared_ptr<std::atomic<bool>> owner_ = std::make_shared<std::atomic<bool>>(false);
  const std::string session_;  // the server, the client ID, and a QoS other than 1
  link link_;
  std::set<std::string> subscribed_, warned_;
  std::optional<std::set<std::string>> former_;
  clock::time_point ask_at_, connect_at_, connected_at_;
  uint32_t failures_ = 0;
  size_t awaited_ = 0;  // SUBACKs and UNSUBACKs
  size_t unsubscribing_ = 0;
};

}  // namespace

std::shared_ptr<rules::message_queue> inbound(settings s, const proto::Rule& r,
                                              const std::string& folder, ask_owner is_owner) {
  const std::string client_id =
      r.has_remote_client_id() ? r.remote_client_id() : s.client_id + '-' + r.id();
  return rules::source_queue(
      std::make_shared<subscriber>(std::move(s), client_id, r, folder + '/' + r.id(),
                                   std::move(is_owner)),
      client_id);
}

}  // namespace dunlin::bridge
