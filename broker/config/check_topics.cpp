#include <absl/strings/ascii.h>

#include <algorithm>

#include "broker/config/check.hpp"
#include "broker/config/settings/group_defaults.hpp"
#include "broker/core/topic_pattern.hpp"
#include "broker/core/topic_rewrite.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/operate/metrics/topic_meters.hpp"

namespace dunlin::configuration {

namespace {

using proto::Topics;

// Whether a shared subscription can have a queue of its own.
bool has_group_queues(const proto::Config& c) {
  return c.store().sessions() == proto::Store::POSTGRESQL ||
         (c.store().sessions() == proto::Store::DISK && !c.has_cluster());
}

void check_group_filters(const checker& k, const std::string& path, const Topics::SharedGroup& g) {
  const auto& all = g.filters();
  for (int i = 0; i < all.size(); ++i) {
    const std::string key = path + ".filters." + std::to_string(i);
    if (!mqtt::valid_topic_filter(all[i]))
      k.fault(key, '"' + all[i] + "\" is not a topic filter", "for example \"sensors/#\"");
    else if (mqtt::parse_shared(all[i]))
      k.fault(key, '"' + all[i] + "\" is a shared subscription", "omit $share/GROUP/");
    if (std::find(all.begin(), all.begin() + i, all[i]) != all.begin() + i)
      k.fault(key, "the filter \"" + all[i] + "\" is listed twice", "name it once");
  }
}

void check_group_queue(const checker& k, const std::string& path, const Topics::SharedGroup& g) {
  const std::pair<const char*, bool> keys[] = {
      {".filters", !g.filters().empty()},
      {".member_messages_max", g.has_member_messages_max()},
      {".queue_messages_max", g.has_queue_messages_max()},
      {".queue_bytes_max", g.has_queue_bytes_max()}};
  for (const auto& [key, is_set] : keys)
    if (is_set && !has_group_queues(k.config))
      k.fault(path + key, "a shared subscription has no queue of its own in this storage mode",
              "remove the key, or use store.sessions: postgresql, or disk without a cluster");
  if (g.has_when_blocked() && g.filters().empty())
    k.fault(path + ".when_blocked", "has no meaning for a group that is not declared",
            "remove the key, or declare the group with `filters`");
  if (keeps_order(g.strategy()) && g.has_member_messages_max())
    k.fault(path + ".member_messages_max",
            "cannot work with sticky or a hash strategy, where no other member may take a message",
            "remove the key, or use strategy: round_robin");
}

void check_groups(const checker& k) {
  const Topics::Strategy usual = k.config.topics().shared_strategy();
  const auto& groups = k.config.topics().shared_groups();
  for (int i = 0; i < groups.size(); ++i) {
    const std::string path = "topics.shared_groups." + std::to_string(i), key = path + ".group";
    const std::string& name = groups[i].group();
    if (name.empty() || name.find_first_of("/+#") != name.npos)
      k.fault(key, '"' + name + "\" is not the name of a group",
              "the name that follows $share/, without / + #");
    for (int j = 0; j < i; ++j)
      if (groups[j].group() == name)
        k.fault(key,
                "the group \"" + name + "\" already has a strategy in topics.shared_groups." +
                    std::to_string(j),
                "give each group one entry");
    if (!groups[i].has_strategy() && strategy_of(groups[i], k.config.topics()) != usual)
      k.warn(path, "with member_messages_max, the group uses round_robin instead of " +
                       absl::AsciiStrToLower(Topics::Strategy_Name(usual)) +
                       " of topics.shared_strategy; set `strategy` to confirm that");
    check_group_filters(k, path, groups[i]);
    check_group_queue(k, path, groups[i]);
  }
}

void check_rewrites(const checker& k) {
  core::topic_rewrite rules;
  const auto& all = k.config.topics().rewrite();
  for (int i = 0; i < all.size(); ++i) {
    const auto& r = all[i];
    const std::string path = "topics.rewrite." + std::to_string(i);
    const auto fault =
        rules.add({r.action() != Topics::Rewrite::SUBSCRIBE, r.action() != Topics::Rewrite::PUBLISH,
                   r.filter(), r.regex(), r.to()});
    if (fault) k.fault(path + '.' + std::string(fault->key), fault->what, fault->hint);
    check_placeholders(k, path + ".to", r.to());
  }
}

void check_auto_subscriptions(const checker& k) {
  const auto& all = k.config.topics().auto_subscribe();
  for (int i = 0; i < all.size(); ++i) {
    const std::string path = "topics.auto_subscribe." + std::to_string(i);
    const std::string& filter = all[i].filter();
    check_placeholders(k, path + ".filter", filter);
    const std::string example = core::topic_pattern(filter, 0).example();
    if (!mqtt::valid_topic_filter(example))
      k.fault(path + ".filter", '"' + filter + "\" is not a topic filter",
              "for example \"clients/%c/commands\"");
    else if (all[i].no_local() && mqtt::parse_shared(example))
      k.fault(path + ".no_local", "has no meaning for a shared subscription",
              "remove it [MQTT-3.8.3-4]");
  }
}

void check_meters(const checker& k) {
  const auto& all = k.config.topics().metrics();
  constexpr int most = metrics::topic_meters::filters_max;
  if (all.size() > most)
    k.fault("topics.metrics",
            std::to_string(all.size()) + " filters are more than " + std::to_string(most),
            "measure fewer, wider filters");
  for (int i = 0; i < all.size(); ++i) {
    const std::string key = "topics.metrics." + std::to_string(i);
    if (!mqtt::valid_topic_filter(all[i]) || mqtt::parse_shared(all[i]))
      k.fault(key, '"' + all[i] + "\" is not a topic filter", "for example \"sensors/#\"");
    if (std::find(all.begin(), all.begin() + i, all[i]) != all.begin() + i)
      k.fault(key, "the filter \"" + all[i] + "\" is listed twice", "name it once");
  }
}

}  // namespace

void check_placeholders(const checker& k, const std::string& path, const std::string& text) {
  for (const std::string other : {"%U", "%C", "${"})
    if (text.find(other) != std::string::npos)
      k.warn(path, '"' + other + "\" is plain text: the placeholders are %u and %c");
}

void check_topics(const checker& k) {
  check_groups(k);
  check_rewrites(k);
  check_auto_subscriptions(k);
  check_meters(k);
}

}  // namespace dunlin::configuration
