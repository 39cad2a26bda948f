#include "broker/modes/postgresql/inbox/session/session_quota.hpp"

#include <algorithm>

#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/observe/events.hpp"

namespace dunlin::inbox {
namespace {

using core::filter_usage;

const char* key_of_limit(filter_usage::limit l) {
  switch (l) {
    case filter_usage::limit::bytes:
      return "limits.filter_bytes_per_session_max";
    case filter_usage::limit::routes:
      return "limits.routes_per_session_max";
    case filter_usage::limit::shared:
      return "limits.shared_per_session_max";
    case filter_usage::limit::shapes:
      return "limits.shapes_per_session_max";
    case filter_usage::limit::none:
      break;
  }
  return nullptr;
}

// A clean session writes only its shared subscriptions.
bool has_row(bool stored, std::string_view filter) {
  return stored || mqtt::parse_shared(filter).has_value();
}

bool may_reach(size_t subscriptions, const filter_usage::limits& l) {
  constexpr uint64_t filter_bytes_max = 65'535;
  return subscriptions > std::min({l.routes_max, l.shared_max, l.shapes_max}) ||
         subscriptions * filter_bytes_max > l.bytes_max;
}

}  // namespace

bool session_quota::admits(session_base& s, const service& shared, bool stored,
                           std::string_view filter, const core::subscription& wanted) {
  if (!has_row(stored, filter)) return true;
  const proto::Limits& given = s.node().limits();
  const filter_usage::limits l{.bytes_max = given.filter_bytes_per_session_max(),
                               .routes_max = given.routes_per_session_max(),
                               .shared_max = given.shared_per_session_max(),
                               .shapes_max = given.shapes_per_session_max()};
  const topic_settings& topics = s.node().in_force().topics;
  const auto& all = s.state().subscriptions();
  if (usage_ ? usage_->is_wasteful() : may_reach(all.size() + 1, l)) {
    usage_ = std::make_unique<filter_usage>();
    for (const auto& [text, subscription] : all)
      if (has_row(stored, text.view()))
        usage_->set(text.view(), needs_route(text.view(), subscription, stored, topics));
  }
  const bool routed = needs_route(filter, wanted, stored, topics);
  if (const char* key = usage_ ? key_of_limit(usage_->exceeded_by(filter, routed, l)) : nullptr) {
    log_refused_subscription(s, key);
    return false;
  }
  if (routed && !s.node().inboxes->routes.load()->admits(filter)) {
    shared.post([](coordinator& co) { co.subscriptions().warn_of_route_limit(); });
    return false;
  }
  if (usage_) usage_->set(filter, routed);
  return true;
}

}  // namespace dunlin::inbox
