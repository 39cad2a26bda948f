// The metrics of shared subscriptions. A series is the sum over the filters of one group.
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "broker/api/share_directory.hpp"
#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin::api {
namespace {

constexpr size_t unlisted_shares_max = 100;
constexpr size_t cheap_reads_by_name = 8;  // more cost as much as a long page
constexpr std::chrono::seconds share_scrape_timeout{2};

using shares_by_name = std::map<std::string, std::vector<Share>>;

std::string render_shares(const shares_by_name& all) {
  using metrics::metric_type;
  metrics::text_writer w;
  const auto add = [&](const char* name, metric_type type, const char* help,
                       double (Share::*value)() const) {
    w.family(name, type, help);
    for (const auto& [group, filters] : all) {
      double sum = 0;
      for (const Share& s : filters) sum += (s.*value)();
      w.sample({{"share", group}}, static_cast<int64_t>(sum));
    }
  };
  add("dunlin_share_queued_messages", metric_type::gauge,
      "Messages that wait for a member of a shared subscription. Every node reports the cluster's "
      "values, for the groups in topics.shared_groups and up to 100 others.",
      &Share::queued_messages);
  add("dunlin_share_queued_bytes", metric_type::gauge, "The size of those messages.",
      &Share::queued_bytes);
  add("dunlin_share_held_messages", metric_type::gauge,
      "Unacknowledged messages that the members of a shared subscription hold, sent or not.",
      &Share::held_messages);
  add("dunlin_share_connected_members", metric_type::gauge,
      "Connected members of a shared subscription. A client counts once for each filter.",
      &Share::connected_members);
  add("dunlin_share_dropped_total", metric_type::counter,
      "Messages that a shared subscription or its members have dropped.", &Share::dropped);
  return w.take();
}

// A short page usually has all groups that are shown, and otherwise a long one. The listed groups
// that it lacks are read by name.
struct share_scrape : std::enable_shared_from_this<share_scrape> {
  void read(const share_query& q) {
    find_shares(p, q, share_scope::scrape,
                [me = shared_from_this(), q](const absl::StatusOr<Shares>& page) {
                  std::optional<share_query> next;
                  if (page.ok()) next = me->take(q, *page);
                  next ? me->read(*next) : me->finish();
                });
  }

  // Returns what is to be read next.
  std::optional<share_query> take(const share_query& q, const Shares& page) {
    const std::lock_guard lock(mutex);
    if (!done) return std::nullopt;
    if (q.name.empty()) {
      const bool is_enough = take_first(page);
      if (!is_enough && q.most == short_share_page) return share_query{};
    } else {
      partial.insert(partial.end(), page.shares().begin(), page.shares().end());
      if (!page.next().empty()) return share_query{.name = q.name, .after = page.next()};
      found[q.name] = std::exchange(partial, {});
    }
    if (unread.empty()) return std::nullopt;
    share_query next{.name = std::move(unread.front())};
    unread.pop_front();
    return next;
  }

  bool take_first(const Shares& page) {
    found.clear();
    unread.clear();
    // The page may end within its last group.
    const std::string end = page.next().substr(0, page.next().find('/') + 1);
    const auto is_whole = [&](const std::string& name) { return end.empty() || name + '/' < end; };
    const auto configuration = p->configuration();
    for (const auto& g : configuration->values.topics().shared_groups()) {
      if (is_whole(g.group()))
        found.try_emplace(g.group());
      else
        unread.push_back(g.group());
    }
    const size_t most = found.size() + unlisted_shares_max;
    for (const Share& s : page.shares())
      if (is_whole(s.name()) && (found.size() < most || found.contains(s.name())))
        found[s.name()].push_back(s);
    return end.empty() || (found.size() == most && unread.size() <= cheap_reads_by_name);
  }

  // Only the first call has an effect.
  void finish() {
    std::unique_lock lock(mutex);
    const auto answer = std::exchange(done, nullptr);
    const shares_by_name all = std::exchange(found, {});
    lock.unlock();
    if (answer) answer(render_shares(all));
  }

  std::shared_ptr<const node_provider> p;
  std::mutex mutex;
  std::function<void(std::string)> done;
  shares_by_name found;  // only complete groups
  std::vector<Share> partial;
  std::deque<std::string> unread;
};

}  // namespace

void share_metrics(const std::shared_ptr<const node_provider>& p,
                   const std::function<void(std::string)>& done) {
  if (!p->shares) return done("");
  const auto scrape = std::make_shared<share_scrape>();
  scrape->p = p;
  scrape->done = done;
  p->after(share_scrape_timeout, [scrape] { scrape->finish(); });
  scrape->read({.most = short_share_page});
}

}  // namespace dunlin::api
