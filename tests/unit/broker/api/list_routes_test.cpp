// The routes that list clients and retained messages in pages.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"
#include "tests/fakes/fake_provider.hpp"

namespace dunlin::api {
namespace {

class ListRoutesTest : public ::testing::Test {
 protected:
  ListRoutesTest() {
    add_client_list(routes_, node_);
    add_client_events(routes_, node_);
    add_presence(routes_, node_);
    add_retained(routes_, node_);
  }
  response ask(const std::string& method, const std::string& target) {
    request r;
    r.method = method;
    const size_t question = target.find('?');
    r.path = target.substr(0, question);
    if (question != target.npos) r.query = *parse_query(target.substr(question + 1));
    routes_.serve(r, [this](response a) { answer_ = std::move(a); });
    return answer_;
  }

  fakes::fake_provider node_;
  router routes_;
  response answer_;
};

TEST_F(ListRoutesTest, PresenceJoinsTheNodesAndNamesThoseThatItHasNotHeard) {
  node_.fake_clients.on_connected = [](const auto&, size_t) {
    return client_provider::ids_by_user{{"phone"}};
  };
  fakes::fake_cluster_provider& cluster = node_.join_cluster();
  cluster.known->others = {{.name = "n2", .standing = "alive"},
                           {.name = "old", .standing = "alive"},
                           {.name = "silent", .standing = "suspected"},
                           {.name = "gone", .standing = "dead"}};
  cluster.on_ask = [](const std::string& node, const request& r) -> response {
    EXPECT_TRUE(r.body.contains(R"(["a"])")) << r.body;
    if (node != "n2") return error_response(node == "old" ? 404 : 504, "no");
    return text_response(200, R"({"users": [{"clientIds": ["car", "phone"]}]})");
  };
  routes_.serve({.method = "POST", .path = "/api/v1/presence", .body = R"({"userNames":["a"]})"},
                [this](response a) { answer_ = std::move(a); });
  EXPECT_EQ(answer_.body, R"({"users":[{"userName":"a","clientIds":["car","phone"]}],)"
                          R"("notHeard":["old","silent"]})"
                          "\n");
}

TEST_F(ListRoutesTest, ClientsOfAllNodesAreListedAndSilentNodesNamed) {
  operate::client_query asked;
  node_.fake_clients.on_list = [&](const operate::client_query& what) {
    asked = what;
    return operate::client_page{{{{.found = true, .client_id = "a"}, {}}}, {}};
  };
  const auto listed = [this](const std::string& query) {
    Clients out;
    EXPECT_FALSE(from_json(ask("GET", "/api/v1/clients" + query).body, out)) << answer_.body;
    return out;
  };
  EXPECT_EQ(listed("?userName=ann&address=10.0.0.0/8&connected=true&max=7&from=17/x&contains=y")
                .clients_size(),
            1);
  EXPECT_EQ(asked.contains, "y");
  EXPECT_EQ(asked.user, "ann");
  EXPECT_EQ(asked.connected, true);
  EXPECT_EQ(asked.most, 7u);
  EXPECT_EQ(asked.from.client_id, "x");
  EXPECT_TRUE(asked.address);

  fakes::fake_cluster_provider& cluster = node_.join_cluster();
  cluster.known->others = {{.name = "n2", .standing = "alive"},
                           {.name = "n3", .standing = "suspected"},
                           {.name = "n4", .standing = "dead"}};
  cluster.on_ask = [](const std::string& node, const request& r) -> response {
    EXPECT_EQ(r.query.at("userName"), "ann");
    if (node != "n2") return error_response(504, "it did not answer");
    return text_response(200, R"({"clients": [{"clientId": "b", "node": "n2"}]})");
  };
  const Clients all = listed("?userName=ann");
  EXPECT_EQ(all.clients_size(), 2);
  ASSERT_EQ(all.not_heard_size(), 1);
  EXPECT_EQ(all.not_heard(0), "n3");

  for (const char* bad :
       {"?max=0", "?from=x", "?address=home", "?connected=1", "?topic=a/%23", "?id=a"})
    EXPECT_EQ(ask("GET", std::string("/api/v1/clients") + bad).status, 400) << bad;
}

TEST_F(ListRoutesTest, EventsOfAClientComeFromAllNodesInTheOrderOfTheirTimes) {
  using kind = operate::client_event::kind;
  operate::client_events& events = node_.own_events;
  const auto count = std::make_shared<std::atomic<uint64_t>>(3);
  events.add("lamp", {10, kind::connected, "new session", core::shared_text("from 10.0.0.1:5")});
  events.add("lamp", {30, kind::messages_dropped, "queue_full", {}, count});
  EXPECT_EQ(ask("GET", "/api/v1/clients/nobody/events").body, "{\"events\":[],\"notHeard\":[]}\n");

  fakes::fake_cluster_provider& cluster = node_.join_cluster();
  cluster.known->others = {{.name = "n2", .standing = "alive"},
                           {.name = "n3", .standing = "suspected"}};
  cluster.on_ask = [](const std::string& node, const request& r) -> response {
    EXPECT_EQ(r.path, "/api/v1/clients/lamp/events");
    if (node != "n2") return error_response(504, "it did not answer");
    return text_response(200, R"({"events": [{"atMs": 20, "what": "refused", "node": "n2"}]})");
  };
  ClientEvents all;
  EXPECT_FALSE(from_json(ask("GET", "/api/v1/clients/lamp/events").body, all)) << answer_.body;
  ASSERT_EQ(all.events_size(), 3);
  EXPECT_EQ(all.events(0).detail(), "from 10.0.0.1:5");
  EXPECT_FALSE(all.events(0).has_count());
  EXPECT_EQ(all.events(1).node(), "n2");
  EXPECT_EQ(all.events(2).count(), 3);
  EXPECT_EQ(all.not_heard(0), "n3");
  EXPECT_FALSE(from_json(ask("GET", "/api/v1/clients/lamp/events?max=1").body, all));
  ASSERT_EQ(all.events_size(), 1) << "the last one";
  EXPECT_EQ(all.events(0).what(), "messages_dropped");
  EXPECT_EQ(ask("GET", "/api/v1/clients/lamp/events?max=0").status, 400);
}

TEST_F(ListRoutesTest, RetainedMessagesAreListedAndDeletedByFilter) {
  retained_query asked;
  node_.fake_topics.on_retained = [&](const retained_query& what) {
    asked = what;
    RetainedMessages page;
    RetainedMessage& m = *page.add_messages();
    m.set_topic("a/1");
    m.set_qos(1);
    m.set_bytes(5);
    m.set_expires_s(1.5);
    page.set_next("a/2");
    return page;
  };
  size_t deleted = 0;
  node_.fake_topics.on_delete_retained = [&](const std::vector<std::string>& topics) {
    deleted += topics.size();
    return result<>();
  };
  const std::string told =
      "{\"messages\":[{\"topic\":\"a/1\",\"qos\":1,\"bytes\":5,\"expiresS\":1.5}],"
      "\"next\":\"a/2\"}\n";
  EXPECT_EQ(ask("GET", "/api/v1/retained").body, told);
  EXPECT_EQ(asked.filter, "#");
  EXPECT_EQ(deleted, 0u);
  EXPECT_EQ(ask("DELETE", "/api/v1/retained?filter=a/%23&from=a/1").body, told);
  EXPECT_EQ(asked.filter, "a/#");
  EXPECT_EQ(asked.from, "a/1");
  EXPECT_EQ(deleted, 1u);
  EXPECT_EQ(ask("DELETE", "/api/v1/retained").status, 400) << "not everything by mistake";
  EXPECT_EQ(ask("GET", "/api/v1/retained?filter=a%23").status, 400);
}

}  // namespace
}  // namespace dunlin::api
