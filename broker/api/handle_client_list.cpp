// The clients of all nodes.
#include <algorithm>
#include <utility>

#include "broker/api/ask_all.hpp"
#include "broker/api/client_messages.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/offline_clients.hpp"
#include "broker/api/parameters.hpp"
#include "broker/api/routes.hpp"
#include "broker/mqtt/topic.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

namespace {

operate::client_query read(parameters& q, bool has_offline_place) {
  operate::client_query what;
  what.most = q.number("max", 100, 1, 1000);
  what.prefix = q.text("prefix");
  what.contains = q.text("contains");
  what.user = q.text("userName");
  what.listener = q.text("listener");
  what.connected = q.truth("connected");
  what.topic = q.text("topic");
  if (!what.topic.empty() && !mqtt::valid_topic_name(what.topic))
    q.fault("topic must be a topic name, without wildcards");
  if (const std::string filter = q.text("filter"); !filter.empty()) {
    if (!what.topic.empty()) q.fault("give either topic or filter");
    // The database turns it into a nested regular expression.
    if (!mqtt::valid_topic_filter(filter) || filter.size() > 1024 ||
        std::ranges::count(filter, '/') >= 32)
      q.fault("filter must be a topic filter of at most 1024 bytes and 32 levels");
    what.topic = filter;
  }
  if (const std::string from = q.text("from"); !from.empty() && !has_offline_place) {
    const auto place = operate::client_place::parse(from);
    if (!place) q.fault("from must be the `next` value of the previous page");
    what.from = place.value_or(what.from);
  }
  if (const std::string address = q.text("address"); !address.empty()) {
    what.address = guard::parse_network(address);
    if (!what.address) q.fault("address must be an IP address or a network, such as 10.0.0.0/8");
  }
  q.nothing_else();
  return what;
}

void list_clients(const std::shared_ptr<const client_provider>& p, const request& r,
                  const respond& done) {
  parameters q(r);
  const auto place = p->database ? offline_place(q.text("from")) : std::nullopt;
  const operate::client_query what = read(q, place.has_value());
  if (q.wrong()) return done(error_response(400, *q.wrong()));
  if (place) return add_offline_clients(*p, what, *place, {}, done);
  p->clients(what, [=](const std::optional<operate::client_page>& page) {
    if (!page) return done(error_response(503, "the node did not respond in time", "try again"));
    const client_messages here = to_messages(*page, p->node().name);
    ask_others(p, r, done, [=](const others_answers& others) {
      std::vector<client_messages> pages{here};
      for (const response& a : others.answers)
        if (Clients there; !from_answer(a.body, there)) pages.push_back(to_messages(there));
      Clients all = join(std::move(pages), what.most);
      for (const auto& node : others.not_heard) all.add_not_heard(clean(node));
      if (p->database && !r.from_node && all.next().empty())
        return add_offline_clients(*p, what, "", std::move(all), done);
      done(json_response(all));
    });
  });
}

}  // namespace

void add_client_list(router& r, const std::shared_ptr<const client_provider>& p) {
  r.add("GET", "/api/v1/clients", right::read,
        [p](const request& q, respond done) { list_clients(p, q, done); });
}

}  // namespace dunlin::api
