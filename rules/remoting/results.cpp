#include "rules/remoting/results.hpp"

#include <string_view>
#include <utility>

#include "rules/rocketmq/answers.hpp"

namespace dunlin::rules::remoting {
namespace {

constexpr size_t remark_bytes_max = 300;

bool mentions(const frame& f, std::string_view text) {
  return f.remark.find(text) != std::string::npos;
}

// The first line in printable ASCII, without the Java stack and the link to RocketMQ's FAQ.
std::string short_remark(std::string_view text) {
  for (const char* tail : {"\n", ", org.apache.", "See http"})
    text = text.substr(0, text.find(tail));
  if (constexpr std::string_view type = "Exception: ";
      text.starts_with("org.apache.") && text.find(type) != std::string_view::npos)
    text.remove_prefix(text.find(type) + type.size());
  std::string out(text.substr(0, remark_bytes_max));
  for (char& c : out)
    if (c < ' ' || c > '~') c = '?';
  return out;
}

// RocketMQ 4 reports every ACL error as a system error, and RocketMQ 5 as a missing permission.
std::string acl_hint(const frame& f) {
  if (f.code != response_code::no_permission && !mentions(f, "AclException")) return {};
  if (mentions(f, "ignature"))
    return "the signature is wrong: check rocketmq.secret_key or rocketmq.secret_key_file";
  if (mentions(f, "No accessKey") || mentions(f, "username cannot be null"))
    return "it requires credentials: set rocketmq.access_key and rocketmq.secret_key";
  if (mentions(f, "No acl config") || mentions(f, "is not found"))
    return "it does not know the access key: check rocketmq.access_key";
  return "permission denied: check that rocketmq.access_key may use the rule's queue and group, "
         "and that they are open";
}

std::pair<outcome, std::string> interpret(const frame& f, const call_subject& about) {
  if (auto hint = acl_hint(f); !hint.empty()) return {outcome::misconfigured, std::move(hint)};
  if (f.code == response_code::no_topic)
    return {outcome::misconfigured,
            "topic \"" + about.topic +
                "\" does not exist, or its broker is down: create it (mqadmin updateTopic -c "
                "DefaultCluster -t " +
                about.topic + ") or change the rule's queue"};
  if (f.code == response_code::no_group || mentions(f, "no consumer for this group"))
    return {outcome::misconfigured,
            "consumer group \"" + about.group +
                "\" does not exist: create it (mqadmin updateSubGroup -c DefaultCluster -g " +
                about.group + ") or change the rule's group"};
  if (f.code == response_code::illegal_message || mentions(f, "size exceeded"))
    return {outcome::refused, "the message is rejected"};
  return {outcome::retry, "the request failed"};
}

int severity(const queue_result& r) {
  if (r.what == outcome::ok) return r.unreplicated ? 1 : 0;
  if (r.unreplicated) return 5;  // the retries of any other result would store many copies
  return r.what == outcome::refused ? 2 : r.what == outcome::retry ? 3 : 4;
}

}  // namespace

queue_result judge_response(const frame& f, const call_subject& about) {
  if (f.code == response_code::ok ||
      (f.code >= response_code::nothing_new && f.code <= response_code::no_offset))
    return {};
  auto [what, hint] = interpret(f, about);
  const bool unreplicated =
      f.code >= response_code::flush_timeout && f.code <= response_code::replica_timeout;
  if (unreplicated) hint = unreplicated_text;
  return {.what = unreplicated ? outcome::retry : what,
          .code = f.code,
          .error = "RocketMQ at " + about.server + ": " + hint + " (code " +
                   std::to_string(f.code) +
                   (f.remark.empty() ? "" : ": " + short_remark(f.remark)) + ')',
          .unreplicated = unreplicated};
}

queue_result malformed_response(const std::string& server) {
  return {outcome::retry, 0, "RocketMQ at " + server + " has sent a malformed response"};
}

queue_result topic_closed(const std::string& topic, bool reading) {
  return {outcome::misconfigured, 0,
          "topic \"" + topic + "\" is closed for " + (reading ? "reading" : "writing") +
              ": open it (mqadmin updateTopicPerm -c DefaultCluster -p 6 -t " + topic + ')'};
}

queue_result worse_result(queue_result a, queue_result b) {
  return severity(b) > severity(a) ? std::move(b) : std::move(a);
}

}  // namespace dunlin::rules::remoting
