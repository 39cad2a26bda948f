// The metrics of shared subscriptions. A series is the sum over the filters of one group.
#include <map>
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

struct scraped_shares {
  shares_by_name found;             // only complete groups
  std::vector<std::string> unread;  // listed groups that are still to be read by name
  bool is_enough = false;           // a longer first page would not help
};

scraped_shares read_first_page(const provider& p, const Shares& page) {
  scraped_shares s;
  // The page may end within its last group.
  const std::string end = page.next().substr(0, page.next().find('/') + 1);
  const auto is_whole = [&](const std::string& name) { return end.empty() || name + '/' < end; };
  const auto configuration = p.configuration();
  for (const auto& g : configuration->values.topics().shared_groups()) {
    if (is_whole(g.group()))
      s.found.try_emplace(g.group());
    else
      s.unread.push_back(g.group());
  }
  const size_t most = s.found.size() + unlisted_shares_max;
  for (const Share& one : page.shares())
    if (is_whole(one.name()) && (s.found.size() < most || s.found.contains(one.name())))
      s.found[one.name()].push_back(one);
  s.is_enough = end.empty() || (s.found.size() == most && s.unread.size() <= cheap_reads_by_name);
  return s;
}

// A short page usually has all groups that are shown, and otherwise a long one. The listed groups
// that it lacks are read by name. After a failure, the caller's `to` has what was read in time.
task<> scrape_shares(provider& p, scraped_shares* to) {
  const auto read = [&p, end = deadline(p, share_scrape_timeout)](share_query q) {
    return with_timeout(p, end.left(), find_shares(p, std::move(q), share_scope::scrape));
  };
  *to = read_first_page(p, co_await read({.most = short_share_page}));
  if (!to->is_enough) *to = read_first_page(p, co_await read(share_query()));
  for (const std::string& name : to->unread) {
    std::vector<Share> filters;
    std::string after;
    do {
      const Shares page = co_await read({.name = name, .after = after});
      filters.insert(filters.end(), page.shares().begin(), page.shares().end());
      after = page.next();
    } while (!after.empty());
    to->found[name] = std::move(filters);
  }
}

}  // namespace

task<std::string> share_metrics(provider& p) {
  scraped_shares scraped;
  std::ignore = co_await attempt(scrape_shares(p, &scraped));
  co_return render_shares(scraped.found);
}

}  // namespace dunlin::api
