// The configuration's rules for topics (topics.rewrite and $delayed/...), applied to what one
// client publishes and subscribes to.
#pragma once

#include <string>
#include <string_view>

#include "broker/config/settings/settings.hpp"
#include "broker/core/topic_rewrite.hpp"
#include "broker/mqtt/reason.hpp"

namespace dunlin {

// Whether change_topic() has to see this topic. Few have to.
inline bool has_topic_rules(std::string_view topic, const settings& s) {
  return topic.front() == '$' || s.topics.rewrite;
}

// Takes "$delayed/{seconds}/" off the topic and rewrites the rest. The topic may then be a view of
// a buffer that is good until the next call on this thread. Any reason but success: the node
// refuses the message.
mqtt::reason change_topic(const settings& s, const core::topic_user& who, std::string_view& topic,
                          uint32_t& delay_s);

// Rewrites a filter into `buffer`. False: the result would not be a valid filter.
bool change_filter(const settings& s, const core::topic_user& who, std::string_view& filter,
                   std::string& buffer);

// Whether a topic name or filter is within limits.topic_bytes_max and limits.topic_levels_max.
bool within_limits(std::string_view topic, const proto::Limits& limits);

}  // namespace dunlin
