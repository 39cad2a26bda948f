// The clients of all nodes.
#include <algorithm>
#include <utility>

#include "broker/api/client_messages.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/offline_clients.hpp"
#include "broker/api/routes.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

// Returns what is wrong with the request, or nothing.
std::optional<std::string> read_client_query(const request& r, bool has_offline_place,
                                             operate::client_query& what) {
  what.most = r.number("max");
  what.prefix = r.text("prefix");
  what.contains = r.text("contains");
  what.ignores_case = r.is_true("ignoreCase");
  what.user = r.text("userName");
  what.listener = r.text("listener");
  what.connected = r.boolean("connected");
  what.topic = r.text("topic");
  if (!what.topic.empty() && !mqtt::valid_topic_name(what.topic))
    return "topic must be a topic name, without wildcards";
  if (const std::string& filter = r.text("filter"); !filter.empty()) {
    if (!what.topic.empty()) return "give either topic or filter";
    // The database turns it into a nested regular expression.
    if (!mqtt::valid_topic_filter(filter) || filter.size() > 1024 ||
        std::ranges::count(filter, '/') >= 32)
      return "filter must be a topic filter of at most 1024 bytes and 32 levels";
    what.topic = filter;
  }
  if (const std::string& from = r.text("from"); !from.empty() && !has_offline_place) {
    const auto place = operate::client_place::parse(from);
    if (!place) return "from must be the `next` value of the previous page";
    what.from = *place;
  }
  if (const std::string& address = r.text("address"); !address.empty()) {
    what.address = guard::parse_network(address);
    if (!what.address) return "address must be an IP address or a network, such as 10.0.0.0/8";
  }
  return {};
}

task<Clients> list_clients(provider& p, request r) {
  const auto place = p.database ? offline_place(r.text("from")) : std::nullopt;
  operate::client_query what;
  if (const auto wrong = read_client_query(r, place.has_value(), what))
    co_return error_response(400, *wrong);
  if (place) co_return co_await add_offline_clients(p, what, *place, Clients());
  std::vector<client_messages> pages;
  pages.push_back(to_messages(co_await p.clients->list(what), p.name()));
  const auto others = co_await gather<Clients>(p, r);
  for (const auto& [node, there] : others.responses) pages.push_back(to_messages(there));
  Clients all = join(std::move(pages), what.most);
  for (const auto& node : others.not_heard) all.add_not_heard(node);
  if (p.database && !r.from_node && all.next().empty())
    all = co_await add_offline_clients(p, what, "", std::move(all));
  co_return all;
}

}  // namespace

void add_client_list(router& r, provider& p) {
  r.add("GET", "/api/v1/clients", right::read, with(p, list_clients))
      .describe(
          "The clients of all nodes. topic selects its subscribers, and filter those of any topic "
          "that it matches.")
      .query({param::text("prefix").about("The beginning of the client ID."),
              param::text("contains").about("A part of the client ID."),
              param::text("userName").about("Only clients of this user."),
              param::text("listener").about("Only clients on this listener."),
              param::text("address").about("An IP address, or a network such as 10.0.0.0/8."),
              param::boolean("connected").about("Whether the client is connected."),
              param::text("topic").about("Only subscribers of this topic."),
              param::text("filter").about("Only subscribers of a topic that this filter matches."),
              param::page_size(), param::cursor(), param::ignore_case()});
}

}  // namespace dunlin::api
