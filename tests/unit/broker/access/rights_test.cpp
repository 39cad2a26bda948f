#include "broker/access/rights.hpp"

#include <gtest/gtest.h>

#include "broker/access/roles.hpp"

namespace dunlin::access {
namespace {

using core::topic_user;

rights of(std::vector<right> lines, const topic_user& who) {
  return {std::make_shared<const role>(role_lines{.name = "r", .rights = std::move(lines)}), who};
}
bool may_publish(const rights& r, std::string_view topic) {
  return r.may_publish(topic, 0, false).allowed;
}

// tests/e2e/access/test_rights.py checks what ordinary names may do.

TEST(Rights, ANameThatIsNoLevelOfATopicOpensNothing) {
  for (const char* name : {"", "+", "#", "a/b", "home/+", "x#"}) {
    const auto r = of({{"devices/%u/#"}, {"%c"}}, {name, name});
    EXPECT_FALSE(r.may_subscribe("devices/a/b").allowed) << name;
    EXPECT_FALSE(r.may_subscribe("devices/+/b").allowed) << name;
    EXPECT_FALSE(may_publish(r, "devices/x")) << name;
    EXPECT_FALSE(may_publish(r, "devices//x")) << name;
  }
}

rights narrowed_to_own_topics(std::optional<role_lines> lines) {
  const auto claim = std::make_shared<const role>(role_lines{.rights = {{"+/%u"}, {"$SYS/#"}}});
  const role_ptr wide = lines ? std::make_shared<const role>(std::move(*lines)) : nullptr;
  return {role::narrowed(wide, claim), {"c", "ann"}};
}

TEST(Rights, AClaimOnlyNarrows) {
  const auto r = narrowed_to_own_topics(role_lines{.rights = {{"home/#"}}});
  for (const std::string_view topic : {"home/ann", "home/bob", "work/ann"}) {
    EXPECT_EQ(may_publish(r, topic), topic == "home/ann") << topic;
    EXPECT_EQ(r.may_subscribe(topic).allowed, topic == "home/ann") << topic;
    EXPECT_EQ(r.may_receive(topic, false), topic == "home/ann") << topic;
  }
  EXPECT_TRUE(r.may_subscribe("$share/g/home/ann").allowed);
  EXPECT_TRUE(r.may_subscribe("home/+").by_claim);
  EXPECT_FALSE(r.role().may_use_id({"c", "ann"}));

  const rights granted(std::make_shared<const role>(r.role().extended_by({{"work/#"}})),
                       {"c", "ann"});
  EXPECT_TRUE(may_publish(granted, "work/ann"));
  EXPECT_FALSE(may_publish(granted, "work/bob"));
}

TEST(Rights, AClaimHoldsWithoutAnEnforcedRole) {
  const auto none = narrowed_to_own_topics({});
  const auto tried = narrowed_to_own_topics(role_lines{.enforced = false});
  for (const rights& r : {none, tried}) {
    EXPECT_TRUE(r.role().enforced() && r.role().may_use_id({"c", "ann"}));
    EXPECT_TRUE(may_publish(r, "home/ann") && r.may_receive("$SYS/a", false));
    EXPECT_FALSE(may_publish(r, "home/bob") || r.may_receive("home/bob", false));
  }
  EXPECT_TRUE(none.may_subscribe("$SYS/#").is_permitted());
  EXPECT_TRUE(tried.may_subscribe("$SYS/#").is_tolerated);
}

TEST(Rights, ANameOpensNoTopicsOfTheServerAndOfOtherClients) {
  const auto dollar = of({{"%u/#"}, {"x/%u"}}, {"c", "$SYS"});
  EXPECT_FALSE(dollar.may_subscribe("$SYS/broker").allowed);
  EXPECT_TRUE(dollar.may_subscribe("x/$SYS").allowed);
  for (const char* filter : {"home/%u/#", "+/%u/lamp1", "home/%u%c/lamp1"}) {
    EXPECT_FALSE(may_publish(of({{filter}}, {"2p", "p2p"}), "home/p2p/lamp1")) << filter;
    EXPECT_FALSE(may_publish(of({{filter}}, {"2p", "p"}), "home/p2p/lamp1")) << filter;
  }
  EXPECT_TRUE(may_publish(of({{"home/p2p/%u"}}, {"c", "lamp1"}), "home/p2p/lamp1")) << "as written";
  EXPECT_TRUE(may_publish(of({{"home/x/%u"}}, {"c", "p2p"}), "home/x/p2p"));
}

TEST(Rights, ADenialWinsWhereverItStands) {
  for (const bool first : {true, false}) {
    std::vector<right> lines{{.filter = "a/+/c", .allows = false, .subscribe = false}, {"a/#"}};
    if (!first) std::swap(lines[0], lines[1]);
    const auto r = of(lines, {"c", "u"});
    EXPECT_FALSE(may_publish(r, "a/b/c"));
    EXPECT_EQ(explain(r.may_publish("a/b/c", 0, false)), "the ACL rule \"a/+/c\" denies it");
    EXPECT_TRUE(may_publish(r, "a/b"));
    EXPECT_TRUE(r.may_subscribe("a/b/c").allowed) << "only publishing is denied";
  }
  const auto r = of({{"#"}, {.filter = "a/+/c", .allows = false}}, {"c", "u"});
  EXPECT_FALSE(r.may_subscribe("+/b/#").allowed) << "a/b/c is in both";
  EXPECT_TRUE(r.may_subscribe("+/b").allowed);
}

TEST(Rights, TwoPermissionsDoNotAddUp) {
  const auto r = of({{"a/b"}, {"a/+/#"}}, {"c", "u"});
  EXPECT_FALSE(r.may_subscribe("a/#").allowed);
  EXPECT_EQ(explain(r.may_subscribe("a/#")), "no matching ACL rule");
}

TEST(Rights, AClientIdHasAtMostOneOwner) {
  const role own({.name = "r"});
  const auto owns = [&](const char* user, const char* id) { return own.may_use_id({id, user}); };
  EXPECT_TRUE(owns("u", "u"));
  EXPECT_TRUE(owns("u", "GID_x@@@u"));
  EXPECT_FALSE(owns("u", "u1"));
  EXPECT_FALSE(owns("u", "u@@@u1"));
  EXPECT_FALSE(owns("", ""));
  const char* users[] = {"u", "@u", "@@@u", "x@@@u", "@", "x"};
  for (const char* id : {"u", "x@@@u", "x@@@@u", "x@@@x@@@u", "@@@u", "x@@@@", "x"}) {
    int owners = 0;
    for (const char* user : users) owners += owns(user, id);
    EXPECT_LE(owners, 1) << id;
  }
}

TEST(Rights, AClientIdThatTheNodeMakesBelongsToItsUserOrNobody) {
  const role own({.name = "r"});
  EXPECT_EQ(own.make_id("auto-1", "lamp1"), "auto-1@@@lamp1");
  for (const char* user : {"", "@u", "x@@@u"}) EXPECT_EQ(own.make_id("auto-1", user), "auto-1");
}

TEST(Roles, AGroupThatARoleNamesIsClosedToTheOthers) {
  const role_table all({{.name = "default", .any_client_id = true, .rights = {{"#"}}},
                        {.name = "worker", .rights = {{"$share/jobs/work/#"}}}},
                       true);
  const rights anybody(all.find("default"), {"c", "u"}), worker(all.find("worker"), {"w", "w"});
  EXPECT_FALSE(anybody.may_subscribe("$share/jobs/work/1").allowed);
  EXPECT_TRUE(anybody.may_subscribe("$share/others/work/1").allowed);
  EXPECT_TRUE(worker.may_subscribe("$share/jobs/work/1").allowed);
  EXPECT_FALSE(worker.may_subscribe("$share/others/work/1").allowed);
  EXPECT_FALSE(worker.may_subscribe("work/1").allowed);
  EXPECT_FALSE(may_publish(worker, "work/1"));
}

TEST(Roles, UsersHaveTheirOwnOrTheDefault) {
  role_table all({{.name = "default"}, {.name = "backend"}}, true);
  all.give("reports", "backend");
  EXPECT_EQ(all.role_of("reports"), "backend");
  EXPECT_EQ(all.role_of("lamp1"), "default");
  EXPECT_EQ(all.role_of(""), "anonymous");
  EXPECT_EQ(all.find("anonymous"), nullptr);
}

}  // namespace
}  // namespace dunlin::access
