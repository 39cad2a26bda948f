#include "broker/product/amqp/messages.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "rules/json_text.hpp"

namespace dunlin::amqp {
namespace {

template <class List>
std::string text_of(const List& all, std::string_view name) {
  const auto at = std::ranges::find(all, name, &List::value_type::first);
  return at == all.end() ? std::string() : at->second;
}

}  // namespace

properties to_properties(const rules::queue_message& m) {
  const std::string topic = text_of(m.properties, "topic");
  properties p;
  p.message_id = m.message_id;
  p.content_type = text_of(m.properties, "mqtt5ContentType");
  p.expiration =
      text_of(m.properties, "mqtt5MsgExpireInterval");  // in seconds, as the SDK reads it
  p.headers = {{"mqttParentTopic", topic.substr(0, topic.find('/'))},
               {"mqttSecondTopic", text_of(m.properties, "mqttSecondTopic")},
               {"clientId", text_of(m.properties, "clientId")},
               {"bornTime", std::to_string(m.born_ms)}};
  if (auto user = text_of(m.properties, "mqtt5UserProperty"); !user.empty())
    p.headers.emplace_back("mqtt5UserProperty", std::move(user));
  return p;
}

rules::inbound_message to_inbound(event::publish p) {
  rules::inbound_message m;
  m.topic = std::move(p.topic);
  m.payload = std::move(p.body);
  m.id = std::move(p.props.message_id);
  m.content_type = std::move(p.props.content_type);
  const std::string& expiry = p.props.expiration;
  uint32_t seconds = 0;
  if (std::from_chars(expiry.data(), expiry.data() + expiry.size(), seconds).ec == std::errc{})
    m.expiry_s = seconds;
  const std::string user = text_of(p.props.headers, "mqtt5UserProperty");
  if (auto all = rules::parse_user_properties(user)) m.user_properties = std::move(*all);
  return m;
}

}  // namespace dunlin::amqp
