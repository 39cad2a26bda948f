#include <algorithm>
#include <map>

#include "base/control_characters.hpp"
#include "broker/config/check.hpp"
#include "broker/config/connectors.hpp"
#include "broker/mqtt/compare_filters.hpp"
#include "broker/mqtt/topic.hpp"
#include "rules/condition.hpp"
#include "rules/definition.hpp"

namespace dunlin::configuration {

namespace {

using proto::Rule;

std::string_view article(Rule::Type t) {
  return t == Rule::OUTBOUND  ? "an outbound rule"
         : t == Rule::INBOUND ? "an inbound rule"
                              : "a status rule";
}

// The names that RocketMQ takes for topics and groups; the embedded queue takes the same, so that a
// rule can move.
bool good_queue_name(std::string_view s) {
  return !s.empty() && s.size() <= 127 && std::all_of(s.begin(), s.end(), [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' ||
           c == '-' || c == '%';
  });
}

bool good_parent_topic(std::string_view s) {
  return !s.empty() && s.size() <= 65'535 && s.find_first_of("/+#") == std::string_view::npos &&
         s.front() != '$';
}

class rule_check {
 public:
  rule_check(const checker& k, int i)
      : k_(k),
        r_(k.config.rules(i)),
        path_("rules." + std::to_string(i)),
        connector_(find_connector(k.config, r_.connector())) {}

  void run() {
    if (r_.id().empty())
      fault("id", "a rule needs an id", "add id: NAME");
    else if (!good_name(r_.id()))
      fault("id", '"' + r_.id() + "\" is not an id",
            "up to 64 of A-Z a-z 0-9 _ -, with a letter or digit");
    if (!k_.given(path_ + ".type")) {
      fault("type", "a rule needs a type", "add type: outbound, inbound or status");
      return;
    }
    backend();
    names();
    if (r_.type() == Rule::STATUS)
      status();
    else
      device_topic();
    if (r_.type() != Rule::OUTBOUND)
      only_for("an outbound rule", {"format", "order", "acknowledge", "when_blocked",
                                    "envelope_messages_max", "condition"});
    else if (r_.acknowledge() == Rule::DELIVERED)
      delivered();
    if (r_.type() != Rule::INBOUND) only_for("an inbound rule", {"unroutable"});
    if (r_.type() != Rule::OUTBOUND && !is_bridge() && !r_.topics().empty())
      fault("topics", "applies only to an outbound rule or a bridge", "remove it");
    if (r_.type() != Rule::STATUS && !r_.clients().empty())
      fault("clients", "applies only to a status rule", "remove it");
    if (r_.type() == Rule::OUTBOUND && r_.has_condition()) condition();
    commands();
    ranges();
  }

 private:
  bool is_kafka() const { return connector_ != nullptr && connector_->has_kafka(); }
  bool is_bridge() const { return connector_ != nullptr && connector_->has_mqtt(); }
  void backend() {
    if (connector_ == nullptr && r_.has_connector())
      return fault("connector", "there is no connector \"" + r_.connector() + '"',
                   "define it under `connectors` in the configuration file");
    if (r_.has_record_key() && !(is_kafka() && r_.type() == Rule::OUTBOUND))
      fault("record_key", "applies only to an outbound rule of Kafka", "remove it");
    else if (r_.record_key() != Rule::CLIENT_ID && r_.order() == Rule::DEVICE)
      fault("record_key",
            "spreads a device's messages over partitions, so order: device cannot hold",
            "remove one of the two");
    if (is_bridge()) return bridge();
    if (r_.has_remote_client_id())
      fault("remote_client_id", "applies only to a rule of a bridge", "remove it");
    if (r_.has_local_prefix())
      fault("local_prefix", "applies only to a rule of a bridge", "remove it");
    if (r_.has_remote_prefix())
      fault("remote_prefix", "applies only to a rule of a bridge", "remove it");
    if (connector_ != nullptr && connector_->has_webhook()) return webhook();
    needs("queue", r_.queue());
    if (is_kafka() && r_.format() == Rule::ENVELOPE)
      fault("format", "Kafka does not support envelopes", "remove it: records are batched anyway");
  }
  void names() {
    const auto name = [this](const std::string& key, const std::string& value, bool of_kafka) {
      if (!value.empty() && !(of_kafka ? rules::valid_kafka_topic(value) : good_queue_name(value)))
        fault(key, '"' + value + "\" cannot be the name of a " + key,
              of_kafka ? "up to 249 of A-Z a-z 0-9 . _ -" : "up to 127 of A-Z a-z 0-9 _ - %");
    };
    name("queue", r_.queue(), is_kafka());
    name("group", r_.group(), is_kafka() && r_.type() == Rule::INBOUND);
  }
  void bridge() {
    if (r_.type() == Rule::STATUS)
      return fault("connector", "a bridge does not support status events",
                   "use Kafka, RocketMQ or a webhook");
    if (r_.has_queue()) fault("queue", "has no meaning for a bridge", "remove it");
    if (r_.type() == Rule::INBOUND && r_.has_group())
      fault("group", "has no meaning for a bridge", "remove it");
    if (r_.format() == Rule::ENVELOPE)
      fault("format", "a bridge does not support envelopes", "remove it");
    if (r_.topics().empty())
      fault("topics", "a rule of a bridge needs topic filters", "write topics: [\"sensors/#\"]");
    prefix("local_prefix", r_.local_prefix());
    prefix("remote_prefix", r_.remote_prefix());
    if (r_.local_prefix().starts_with('$') &&
        (r_.type() != Rule::OUTBOUND ||
         !std::ranges::all_of(rules::filters_of(r_), rules::is_receipt_filter)))
      fault("local_prefix", "must not begin with $", "only remote_prefix may");
    remote_share();
    if (r_.has_remote_client_id()) remote_client_id();
    if (r_.type() != Rule::INBOUND) return;
    for (int i = 0; i < r_.topics_size(); ++i)
      for (int before = 0; before < i; ++before)
        if (r_.topics(i) != r_.topics(before) && mqtt::valid_topic_filter(r_.topics(i)) &&
            mqtt::valid_topic_filter(r_.topics(before)) &&
            mqtt::overlaps(r_.topics(i), r_.topics(before)))
          fault("topics." + std::to_string(i), "overlaps with topics." + std::to_string(before),
                "the remote broker may send a copy for each filter; keep the wider one");
  }
  void remote_share() {
    const std::string& prefix = r_.remote_prefix();
    for (const std::string& filter : rules::remote_filters_of(r_))
      if (filter.starts_with("$share/") &&
          (r_.type() != Rule::INBOUND || rules::without_share(prefix) == prefix ||
           prefix.starts_with("$share//")))
        return fault("remote_prefix",
                     "only an inbound rule can have a shared subscription, and only in its prefix",
                     "write remote_prefix: \"$share/GROUP/\"");
  }
  void remote_client_id() {
    const std::string& id = r_.remote_client_id();
    if (id.empty() || id.size() > 256 || !mqtt::valid_utf8(id) || has_control_character(id))
      return fault("remote_client_id", "must be 1 to 256 bytes of text");
    if (r_.type() == Rule::OUTBOUND && k_.config.has_cluster())
      return fault("remote_client_id",
                   "cannot be set for an outbound rule in a cluster: the nodes would take the "
                   "connection from each other",
                   "remove it");
    for (const Rule& other : k_.config.rules()) {
      const proto::Connector* c = find_connector(k_.config, other.connector());
      if (&other == &r_ || c == nullptr || c->mqtt().server() != connector_->mqtt().server())
        continue;
      if (other.has_remote_client_id()
              ? other.remote_client_id() == id
              : other.type() == Rule::INBOUND && c->mqtt().client_id() + '-' + other.id() == id)
        return fault("remote_client_id",
                     "the rule \"" + other.id() + "\" has the same client ID on that server",
                     "each rule has a connection of its own, and needs its own ID");
    }
  }
  void prefix(const std::string& key, const std::string& text) {
    if (text.empty()) return;
    const bool too_long = std::ranges::any_of(
        r_.topics(), [&](const std::string& f) { return text.size() + f.size() > 65'535; });
    if (too_long || !text.ends_with('/') || !mqtt::valid_utf8(text) ||
        has_control_character(text) || !mqtt::valid_topic_name(text))
      fault(key, "must be topic levels without wildcards, and end with /", "write \"site7/\"");
  }
  void webhook() {
    if (r_.type() == Rule::INBOUND)
      fault("connector", "a webhook cannot be the source of an inbound rule",
            "backends publish with POST /api/v1/messages");
    if (r_.has_queue()) fault("queue", "has no meaning for a webhook", "remove it");
    if (r_.format() == Rule::ENVELOPE)
      fault("format", "a webhook does not support envelopes",
            "remove it: requests are batched anyway");
  }
  void filters() {
    if (r_.has_topic()) fault("topic", "cannot be combined with topics", "keep one of the two");
    for (int i = 0; i < r_.topics_size(); ++i) {
      const std::string& f = r_.topics(i);
      const std::string key = "topics." + std::to_string(i);
      if (f.size() > 65'535 || !mqtt::valid_utf8(f) || has_control_character(f) ||
          !mqtt::valid_topic_filter(f) ||
          (f.starts_with('$') && r_.local_prefix().empty() &&
           !(r_.type() == Rule::OUTBOUND && rules::is_receipt_filter(f))))
        fault(key, "is not a valid topic filter, or begins with $", "write \"sensors/+/alarm\"");
      else if (std::count(r_.topics().begin(), r_.topics().begin() + i, f) > 0)
        fault(key, "is listed twice", "remove it");
    }
  }
  void status() {
    if (r_.clients().empty())
      needs("group", r_.group());
    else if (r_.has_group())
      fault("group", "cannot be combined with clients", "write \"GROUP@@@*\" in clients");
    only_for("an outbound or inbound rule", {"topic"});
  }
  void device_topic() {
    if (is_bridge() || (r_.type() == Rule::OUTBOUND && !r_.topics().empty()))
      filters();
    else
      needs("topic", r_.topic());
    if (!r_.topic().empty() && !good_parent_topic(r_.topic()))
      fault("topic", '"' + r_.topic() + "\" is not a parent topic",
            "write the first level alone: the rule covers it and all topics below it");
    if (r_.type() == Rule::OUTBOUND) only_for("an inbound or status rule", {"group"});
  }
  void delivered() {
    if (r_.when_blocked() == Rule::DROP)
      fault("when_blocked", "drop cannot be combined with acknowledge: delivered",
            "use wait, or acknowledge: stored");
    else if (!r_.has_when_blocked())
      k_.warn(path_ + ".acknowledge",
              "delivered without when_blocked: during an outage, each retry of a publisher adds "
              "to the rule's backlog. Hint: set when_blocked: wait, or refuse to keep this");
  }
  void condition() {
    if (std::ranges::any_of(rules::filters_of(r_), rules::is_receipt_filter))
      fault("condition", "does not apply to receipts",
            "select them by their topic, which has the state, and in a rule of their own");
    else if (const auto parsed = rules::condition::parse(r_.condition()); !parsed.ok())
      fault("condition", std::string(parsed.status().message()));
  }
  void commands() {
    if (r_.commands() && (r_.type() != Rule::INBOUND || is_bridge()))
      fault("commands", "applies only to an inbound rule that is not a bridge", "remove it");
    else if (r_.commands() && !k_.config.commands().enabled())
      fault("commands", "needs commands.enabled",
            "set commands.enabled: true, and restart the node");
    if (r_.acknowledge() == Rule::DELIVERED &&
        std::ranges::any_of(rules::filters_of(r_), rules::is_receipt_filter))
      fault("acknowledge", "must be stored in a rule that takes receipts", "remove it");
  }

  void ranges() {
    if (r_.retry_min_ms() > r_.retry_max_ms())
      fault(k_.given(path_ + ".retry_min_ms") ? "retry_min_ms" : "retry_max_ms",
            "retry_min_ms (" + std::to_string(r_.retry_min_ms()) + " ms) is above retry_max_ms (" +
                std::to_string(r_.retry_max_ms()) + " ms)");
    // An envelope holds messages of many devices; a FIFO topic keeps an order only within one
    // message group.
    if (r_.type() == Rule::OUTBOUND && r_.order() == Rule::DEVICE && r_.format() == Rule::ENVELOPE)
      fault("order", "order: device cannot be combined with format: envelope",
            "use format: message, or order: none");
  }
  void needs(const std::string& key, const std::string& value) {
    if (value.empty())
      fault(key, std::string(article(r_.type())) + " needs a " + key, "add " + key + ": NAME");
  }
  void only_for(std::string_view whom, std::initializer_list<std::string> keys) {
    for (const auto& key : keys)
      if (k_.given(path_ + '.' + key))
        fault(key, std::string("has no meaning for ") + std::string(article(r_.type())),
              "it belongs to " + std::string(whom) + "; remove it");
  }
  void fault(const std::string& key, std::string_view what, std::string_view hint = {}) {
    k_.fault(path_ + '.' + key, what, hint);
  }

  const checker& k_;
  const Rule& r_;
  std::string path_;
  const proto::Connector* connector_;  // null: the default one
};

bool takes_below(const Rule& outbound, const std::string& parent) {
  return std::ranges::any_of(rules::filters_of(outbound), [&](const std::string& filter) {
    return mqtt::overlaps(filter, parent + "/#");
  });
}

// A message that an outbound rule sends and an inbound rule brings back to the same topic would go
// round for ever.
void check_loops(const checker& k) {
  const auto& rules = k.config.rules();
  for (int i = 0; i < rules.size(); ++i)
    for (int o = 0; o < rules.size(); ++o)
      if (rules[i].type() == Rule::INBOUND && rules[o].type() == Rule::OUTBOUND &&
          k.given("rules." + std::to_string(o) + ".type") && !rules[i].topic().empty() &&
          rules[i].queue() == rules[o].queue() && rules[i].connector() == rules[o].connector() &&
          takes_below(rules[o], rules[i].topic()))
        k.fault("rules." + std::to_string(i) + ".queue",
                "makes a loop with the outbound rule \"" + rules[o].id() +
                    "\": both join topic \"" + rules[i].topic() + "\" and queue \"" +
                    rules[i].queue() + "\"",
                "give each direction its own queue");
}

bool overlap_remotely(const Rule& a, const Rule& b) {
  for (const auto& one : rules::remote_filters_of(a))
    for (const auto& other : rules::remote_filters_of(b))
      if (mqtt::valid_topic_filter(one) && mqtt::valid_topic_filter(other) &&
          mqtt::overlaps(rules::without_share(one), other))
        return true;
  return false;
}

// The two directions have separate connections, so No Local cannot stop the echo.
void check_mirrors(const checker& k) {
  const auto& rules = k.config.rules();
  for (int i = 0; i < rules.size(); ++i) {
    const proto::Connector* c = find_connector(k.config, rules[i].connector());
    if (c == nullptr || !c->has_mqtt() || rules[i].type() != Rule::INBOUND) continue;
    for (const Rule& out : rules) {
      const proto::Connector* other = find_connector(k.config, out.connector());
      if (out.type() == Rule::OUTBOUND && other != nullptr &&
          other->mqtt().server() == c->mqtt().server() && overlap_remotely(rules[i], out))
        k.fault("rules." + std::to_string(i) + ".topics",
                "would bring back what the outbound rule \"" + out.id() + "\" sends to that broker",
                "bridge each topic in one direction only, or give the two rules different "
                "remote_prefix values");
    }
  }
}

}  // namespace

void check_rules(const checker& k) {
  std::map<std::string, int> ids;
  for (int i = 0; i < k.config.rules_size(); ++i) {
    rule_check(k, i).run();
    const std::string& id = k.config.rules(i).id();
    const auto [before, fresh] = ids.emplace(id, i);
    if (!fresh && !id.empty())
      k.fault("rules." + std::to_string(i) + ".id",
              "the id \"" + id + "\" is taken by rules." + std::to_string(before->second) + " (" +
                  k.where("rules." + std::to_string(before->second) + ".id").to_string() + ")",
              "give each rule its own id");
  }
  check_loops(k);
  check_mirrors(k);
}

}  // namespace dunlin::configuration
