#include "broker/cli/fleet_topics.hpp"

#include <algorithm>

#include "broker/core/topic_pattern.hpp"

namespace dunlin::commands {
namespace {

constexpr std::string_view client_placeholder = "%c", user_placeholder = "%u";

std::vector<std::string_view> topic_levels(std::string_view topic) {
  std::vector<std::string_view> levels;
  for (size_t begin = 0; begin <= topic.size(); begin += levels.back().size() + 1)
    levels.push_back(topic.substr(begin, topic.find('/', begin) - begin));
  return levels;
}

bool has_level(const api::CommandRequest& request, bool (*is_wanted)(std::string_view)) {
  return std::ranges::any_of(topic_levels(request.topic()), is_wanted) ||
         std::ranges::any_of(topic_levels(request.response_topic()), is_wanted);
}

std::string topic_for_client(std::string_view topic, std::string_view client) {
  std::string out;
  for (const std::string_view level : topic_levels(topic))
    out.append(level == client_placeholder ? client : level).push_back('/');
  out.pop_back();
  return out;
}

}  // namespace

bool has_client_level(const api::CommandRequest& request) {
  return has_level(request, [](std::string_view level) { return level == client_placeholder; });
}

bool has_partial_placeholder(const api::CommandRequest& request) {
  return has_level(request, [](std::string_view level) {
    return level != client_placeholder && level != user_placeholder &&
           core::topic_pattern(level, 0).has_placeholder();
  });
}

std::optional<std::string> placeholder_error(const api::CommandRequest& request,
                                             const std::vector<std::string>& clients) {
  if (has_level(request, [](std::string_view level) { return level == user_placeholder; }))
    return "%u cannot be replaced, because --clients has client IDs and no user names. Hint: write "
           "%c for the client ID, or add --literal-topic to send %u as it is";
  if (!has_client_level(request)) return {};

  const bool is_first_level = topic_levels(request.topic())[0] == client_placeholder ||
                              topic_levels(request.response_topic())[0] == client_placeholder;
  const auto is_unusable = [&](const std::string& id) {
    return !core::topic_pattern::fits(id) || (is_first_level && id.starts_with('$'));
  };
  const auto first = std::ranges::find_if(clients, is_unusable);
  if (first == clients.end()) return {};
  const auto others = std::count_if(first + 1, clients.end(), is_unusable);
  return "the client ID \"" + *first + '"' +
         (others > 0 ? " and " + std::to_string(others) + " more" : "") +
         " cannot replace %c: a level cannot contain /, + or #, and the topic cannot begin with $. "
         "Nothing was sent. Hint: remove such IDs from the file, and send to them separately";
}

api::CommandRequest request_for_client(api::CommandRequest request, std::string_view client) {
  request.set_topic(topic_for_client(request.topic(), client));
  request.set_response_topic(topic_for_client(request.response_topic(), client));
  return request;
}

}  // namespace dunlin::commands
