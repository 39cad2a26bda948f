// What operators do to clients and retained messages: list them in pages, end a session, delete.
#include <set>
#include <string>

#include "broker/node/providers/local_topics.hpp"
#include "broker/session/control/client_list.hpp"
#include "broker/session/control/end_session.hpp"
#include "tests/sim/sim_test.hpp"

namespace dunlin::sim {
namespace {

class OperatorSim : public SimTest {
 protected:
  template <class T>
  T value_of(api::task<T> t) {
    std::optional<T> got;
    api::start(std::move(t), [&](api::result<T> r) { got = std::move(r).value(); });
    world_->run();
    return std::move(got).value();
  }
  operate::client_page list(operate::client_query what) {
    return value_of(list_clients(world_->dir(), std::move(what)));
  }
  // The client IDs of one page, in alphabetical order.
  std::string names(operate::client_query what) {
    std::set<std::string> all;
    for (const auto& c : list(std::move(what)).items) all.insert(c.client_id);
    return join(all);
  }
  std::string connected(const std::string& user) {
    const auto ids = value_of(list_connected_clients(world_->dir(), {"nobody", user}, 100));
    return join(std::set(ids[1].begin(), ids[1].end()));
  }
  api::RetainedMessages retained(api::retained_query what) {
    return value_of(list_retained(world_->dir(), std::move(what)));
  }
  static std::string join(const auto& all) {
    std::string out;
    for (const auto& one : all) out += (out.empty() ? "" : " ") + one;
    return out;
  }
  static std::string topics(const api::RetainedMessages& p) {
    std::vector<std::string> all;
    for (const auto& m : p.messages()) all.push_back(m.topic());
    return join(all);
  }
};

TEST_F(OperatorSim, PagesHaveEachClientOnceWhileOthersComeAndGo) {
  world& w = start({}, 2);
  std::set<std::string> there;
  for (int i = 0; i < 700; ++i) {
    const std::string id = "c" + std::to_string(i);
    ready(id, {}, v5, static_cast<size_t>(i % 2));
    there.insert(id);
  }
  std::multiset<std::string> listed;
  operate::client_query what{.most = 100};
  int pages = 0;
  for (bool more = true; more; ++pages) {
    const auto p = list(what);
    EXPECT_LE(p.items.size(), 100u);
    for (const auto& c : p.items)
      if (there.contains(c.client_id)) listed.insert(c.client_id);
    more = p.next.has_value();
    what.from = p.next.value_or(what.from);
    ready("later" + std::to_string(pages));
  }
  EXPECT_GE(pages, 7);
  EXPECT_EQ(listed, std::multiset<std::string>(there.begin(), there.end()));
  w.run();
}

TEST_F(OperatorSim, ClientsAreFoundByWhatTheyAreAndByTopic) {
  start({}, 2);
  client& lamp = ready("lamp", {.clean = false, .expiry_s = 60, .user_name = "ann"});
  client& lamp2 = ready("lamp2", {.user_name = "bob"}, v5, 1);
  ready("door");
  subscribe(lamp, "room/+", 1);
  subscribe(lamp, "#", 0);
  subscribe(lamp2, "$share/g/room/1", 2);
  EXPECT_EQ(names({}), "door lamp lamp2");
  EXPECT_EQ(names({.prefix = "lamp"}), "lamp lamp2");
  EXPECT_EQ(names({.contains = "o"}), "door");
  EXPECT_EQ(names({.prefix = "l", .contains = "mp2"}), "lamp2");
  EXPECT_EQ(names({.user = "ann"}), "lamp");
  EXPECT_EQ(names({.listener = "tcp"}), "door lamp lamp2");
  EXPECT_EQ(names({.listener = "tls"}), "");
  EXPECT_EQ(names({.topic = "room/1"}), "lamp lamp2");
  EXPECT_EQ(names({.topic = "any/p2p/door"}), "door");
  const auto one = list({.prefix = "lamp2", .topic = "room/1"});
  ASSERT_EQ(one.items.size(), 1u);
  ASSERT_EQ(one.items[0].filters.size(), 1u);
  EXPECT_EQ(one.items[0].filters[0].filter, "$share/g/room/1");
  EXPECT_EQ(one.items[0].filters[0].options.qos, 2);
  lamp.lose();
  world_->run();
  EXPECT_EQ(names({.connected = false}), "lamp");
  EXPECT_EQ(names({.connected = true}), "door lamp2");
  EXPECT_EQ(names({.user = "ann"}), "lamp") << "a client that is offline had this name";
}

TEST_F(OperatorSim, TheIndexByUserFollowsTheSessions) {
  world& w = start({}, 2);
  client& phone = ready("phone", {.clean = false, .expiry_s = 60, .user_name = "ann"});
  ready("watch", {.user_name = "ann"}, v5, 1);
  EXPECT_EQ(w.dir().user_index_state.load(), node_context::index_state::absent);
  EXPECT_EQ(names({.user = "ann"}), "phone watch");
  EXPECT_EQ(w.dir().user_index_state.load(), node_context::index_state::complete);

  ready("car", {.user_name = "ann"}, v5, 1);
  ready("watch", {.user_name = "bob"});
  phone.lose();
  w.run();
  EXPECT_EQ(names({.user = "ann"}), "car phone");
  EXPECT_EQ(names({.contains = "on", .user = "ann"}), "phone");
  EXPECT_EQ(connected("ann"), "car");
  EXPECT_EQ(connected("bob"), "watch");

  std::string ended;
  for (const char* id : {"phone", "watch"})
    if (value_of(end_session_of_user(w.dir(), id, "ann"))) ended += id;
  EXPECT_EQ(ended, "phone");
  EXPECT_EQ(names({.user = "ann"}), "car");
  EXPECT_EQ(names({.user = "bob"}), "watch");
}

TEST_F(OperatorSim, TheNodesOwnSearchForAUserBuildsNoIndex) {
  world& w = start({}, 2);
  ready("phone", {.user_name = "ann"});
  ready("watch", {.user_name = "bob"}, v5, 1);
  EXPECT_EQ(value_of(list_clients_without_indexing(w.dir(), {.user = "ann"})).items.size(), 1u);
  EXPECT_EQ(w.dir().user_index_state.load(), node_context::index_state::absent);
}

TEST_F(OperatorSim, RequestsDuringTheBuildOfTheIndexAreAllAnswered) {
  world& w = start({}, 2);
  ready("phone", {.user_name = "ann"});
  ready("watch", {.user_name = "ann"}, v5, 1);
  size_t found = 0;
  for (int i = 0; i < 5; ++i)
    api::start(list_connected_clients(w.dir(), {"ann"}, 100),
               [&](const auto& ids) { found += ids->front().size(); });
  EXPECT_EQ(w.dir().user_index_state.load(), node_context::index_state::building);
  w.run();
  EXPECT_EQ(found, 10u);
}

TEST_F(OperatorSim, AFleetThatSharesAUserIsFoundInFull) {
  world& w = start({}, 2);
  constexpr size_t fleet = 1100;  // more than a search takes from the index of one reactor
  for (size_t i = 0; i < fleet; ++i) {
    client& c = ready("c" + std::to_string(i), {.clean = false, .expiry_s = 60, .user_name = "f"});
    if (i % 500 != 0) c.lose();
  }
  ready("other", {.user_name = "f"}, v5, 1);
  w.run();
  EXPECT_EQ(connected("f"), "c0 c1000 c500 other");
  const operate::client_page all = list({.most = 2 * fleet, .user = "f"});
  EXPECT_EQ(all.items.size(), fleet + 1);
  EXPECT_FALSE(all.next);
}

TEST_F(OperatorSim, AnEndedSessionIsGoneWithItsQueueAndItsWillIsPublished) {
  world& w = start();
  client& watcher = ready("watcher");
  subscribe(watcher, "will", 0);
  client& c = ready("c", {.clean = false,
                          .expiry_s = 3600,
                          .will = mqtt::will_message{
                              .topic = "will", .payload = "gone", .delay_interval_s = 600}});
  subscribe(c, "t", 1);
  const auto end = [&w] {
    api::start(end_client_session(w.dir(), "c"));
    w.run();
  };
  end();
  EXPECT_EQ(c.take().substr(0, 13), "disconnect 98");
  EXPECT_FALSE(c.open());
  EXPECT_EQ(watcher.take(), "will=gone q0");
  EXPECT_EQ(names({}), "watcher");

  w.connect(c, persistent());
  EXPECT_EQ(c.take(), "connack 00") << "it has no session any more";
  subscribe(c, "t", 1);
  c.lose();
  w.run();
  ready("p").publish("t", "x", 1);
  w.run();
  end();  // while it is offline
  EXPECT_EQ(names({.prefix = "c"}), "");
  EXPECT_EQ(w.dropped(metrics::drop_reason::session_ended), 1u);
}

TEST_F(OperatorSim, RetainedMessagesAreListedByTopicOverAllShardsAndDeleted) {
  world& w = start({}, 3);
  client& p = ready("p");
  for (const char* topic : {"b/2/x", "a/1", "c/3", "a/2", "d"}) p.publish(topic, "12345", 1, true);
  w.run();
  const auto first = retained({.most = 2});
  EXPECT_EQ(topics(first), "a/1 a/2");
  EXPECT_EQ(first.messages(0).bytes(), 5);
  ASSERT_NE(first.next(), "");
  const auto rest = retained({.from = first.next(), .most = 10});
  EXPECT_EQ(topics(rest), "b/2/x c/3 d");
  EXPECT_EQ(rest.next(), "");

  client& s = ready("s");
  subscribe(s, "a/2", 0);
  s.take();
  EXPECT_EQ(topics(retained({.filter = "a/#"})), "a/1 a/2");
  api::start(delete_retained(w.dir(), {"a/1", "a/2"}));
  w.run();
  EXPECT_EQ(s.take(), "a/2= q0") << "subscribers learn of it";
  EXPECT_EQ(topics(retained({})), "b/2/x c/3 d");
}

TEST_F(OperatorSim, WhatTheNodeSaysOfItselfIsNeitherDroppedNorCounted) {
  world& w = start();
  w.publish_from_node("$SYS/broker/uptime", "5 seconds");
  EXPECT_EQ(w.dropped(metrics::drop_reason::no_subscriber), 0u);
  EXPECT_EQ(w.total([](const auto& c) -> auto& { return c.published; }), 0u);
  EXPECT_EQ(w.total([](const auto& c) -> auto& { return c.retained_messages; }), 0u);
  EXPECT_EQ(topics(retained({.filter = "$SYS/#"})), "$SYS/broker/uptime");
}

}  // namespace
}  // namespace dunlin::sim
