// Who may log in: the vectors of the replaced product's clients, and what is wrong with others.
#include "broker/access/catalog/accounts.hpp"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/catalog/external_grants.hpp"

namespace dunlin::catalog {
namespace {

using mqtt::reason;

struct fake_store : store {
  absl::StatusOr<std::optional<Item>> find_with_removed(std::string_view key) const override {
    if (broken || key == unreadable) return absl::UnavailableError("the disk fails");
    const auto it = all.find(std::string(key));
    if (it == all.end()) return std::nullopt;
    return it->second;
  }
  absl::StatusOr<Page> read(std::string_view, std::string_view, size_t, bool) const override {
    return Page();
  }
  void put(std::vector<Item>, done) override {}
  uint64_t version() const override { return 0; }
  void put_if_unchanged(std::vector<Item>, uint64_t, done) override {}
  void learn(const Page&, done) override {}
  absl::StatusOr<std::vector<std::string>> keys(std::string_view, std::string_view,
                                                size_t) const override {
    return absl::UnimplementedError("the fake has no index");
  }
  absl::StatusOr<group_counts> counts(std::string_view, std::string_view, size_t) const override {
    return absl::UnimplementedError("the fake has no index");
  }
  Sums sums() const override { return {}; }
  void on_change(listener) override {}

  std::map<std::string, Item> all;
  bool broken = false;
  std::string unreadable;  // one key
};

struct Accounts : testing::Test {
  Accounts() {
    Device& d = *items.all["device/GID_test@@@device001"].mutable_device();
    d.set_key("DC.KeyABCDEFGHIJKLM");
    d.set_secret("DC.SecretABCDEFGHIJ");
    User& u = *items.all["user/meter-user"].mutable_user();
    u.set_name("meter-user");
    u.set_secret("cust0m-Secret");
    User& own = *items.all["user/own"].mutable_user();
    own.set_name("own");
    own.set_secret("s");
    Right& r = *own.add_topics();
    r.set_filter("home/#");
    r.set_allow("subscribe");
    User& lost = *items.all["user/lost"].mutable_user();
    lost.set_name("lost");
    lost.set_secret("s");
    lost.set_role("gone");
    auto keys = std::make_shared<access::product_keys>(std::vector<std::string>{"home"});
    product = std::move(keys);
    roles = std::make_shared<access::role_table>(
        std::vector<access::role_lines>{{.name = "default"}}, true);
  }
  verdict ask(std::string client, std::string user, std::string password) const {
    return check({.client_id = std::move(client),
                  .user_name = std::move(user),
                  .password = std::move(password),
                  .anonymous = anonymous,
                  .roles = roles,
                  .product = product},
                 {.items = &items});
  }

  fake_store items;
  bool anonymous = false;
  std::shared_ptr<const access::product_keys> product;
  std::shared_ptr<const access::role_table> roles;
};

TEST_F(Accounts, DevicesSignWithTheirOwnSecret) {
  const char* const name = "DeviceCredential|DC.KeyABCDEFGHIJKLM|mqtt-cn-test001";
  const char* const password = "0Ky66amtzLAr2VEilGUmn8mC2Po=";
  const verdict v = ask("GID_test@@@device001", name, password);
  EXPECT_EQ(v.code, reason::success);
  EXPECT_EQ(v.user, "DC.KeyABCDEFGHIJKLM");
  EXPECT_EQ(v.role, product->role());
  const auto wrong = reason::bad_user_name_or_password;
  EXPECT_EQ(ask("GID_test@@@device002", name, password).code, wrong);
  EXPECT_EQ(ask("GID_test@@@device001", "DeviceCredential|DC.Other|x", password).code, wrong);
  EXPECT_EQ(ask("GID_test@@@device001", name, "0Ky66amtzLAr2VEilGUmn8mC2P").code, wrong);
  EXPECT_EQ(ask("GID_test@@@device001", name, "").code, wrong);
}

TEST_F(Accounts, CustomIdentitiesSendTheirSecretOrASignature) {
  for (const auto& [client, password] : {std::pair("free-form-7", "9EKNzI78pgcpPZiAN7+9S1y8slk="),
                                         {"GID_test@@@device001", "YaE4e6g5OFQjjUjnOVt7fwFd8D4="},
                                         {"any", "cust0m-Secret"}}) {
    const verdict v = ask(client, "meter-user", password);
    EXPECT_EQ(v.code, reason::success) << client;
    EXPECT_TRUE(v.is_checked);
    EXPECT_EQ(v.role, roles->find("default"));
  }
  EXPECT_EQ(ask("any", "meter-user", "9EKNzI78pgcpPZiAN7+9S1y8slk=").code,
            reason::bad_user_name_or_password);
}

TEST_F(Accounts, AUserMayHaveTopicsInsteadOfARole) {
  const verdict v = ask("own", "own", "s");
  ASSERT_TRUE(v.role);
  const access::rights r(v.role, {"own", "own"});
  EXPECT_TRUE(r.may_subscribe("home/a").allowed);
  EXPECT_FALSE(r.may_publish("home/a", 0, false).allowed);
  EXPECT_EQ(ask("lost", "lost", "s").code, reason::not_authorized);
}

TEST_F(Accounts, ANameThatNobodyKnows) {
  EXPECT_EQ(ask("c", "eve", "x").code, reason::bad_user_name_or_password);
  anonymous = true;
  const verdict v = ask("c", "eve", "x");
  EXPECT_EQ(v.code, reason::success);
  EXPECT_FALSE(v.is_checked);
  EXPECT_EQ(ask("c", "meter-user", "x").code, reason::bad_user_name_or_password);
  EXPECT_EQ(ask("c", "", "x").code, reason::success);  // a password alone says nothing
}

TEST_F(Accounts, ADiskThatFailsIsNoWrongPassword) {
  items.broken = true;
  EXPECT_EQ(ask("any", "meter-user", "cust0m-Secret").code, reason::server_unavailable);
}

TEST_F(Accounts, FaultsAreTold) {
  User u = items.all["user/own"].user();
  EXPECT_EQ(fault_of(u), "");
  u.set_role("default");
  EXPECT_NE(fault_of(u), "");
  u.clear_role();
  u.mutable_topics(0)->set_filter("a/#/b");
  EXPECT_NE(fault_of(u), "");
  User hashed;
  hashed.set_name("ann");
  EXPECT_NE(fault_of(hashed), "");
  hashed.set_hash("$2b$12$abcdefghijklmnopqrstuuabcdefghijklmnopqrstuvwxyzabcde");
  EXPECT_EQ(fault_of(hashed), "");
  hashed.mutable_hash()->replace(4, 2, "31");  // a check would take days
  EXPECT_NE(fault_of(hashed), "");
}

struct ExternalGrants : Accounts {
  void grant(const std::string& name, const char* filter, bool denies) {
    Grants all = *find_external_grants(items, name);
    Right& g = *all.add_grants();
    g.set_filter(filter);
    denies ? g.set_deny("all") : g.set_allow("all");
    items.all["grants/" + name] = external_grants_item(name, all);
  }
  verdict external_login(const std::string& name) const {
    User u;
    u.set_name(name);
    u.add_topics()->set_filter("lobby/#");
    return let_in(u, {.client_id = name, .user_name = name, .password = {}, .roles = roles});
  }
  static bool may_publish(const access::role& r, const char* topic) {
    return access::rights(std::make_shared<access::role>(r), {})
        .may_publish(topic, 0, false)
        .allowed;
  }
};

TEST_F(ExternalGrants, ExtendALoginOnceAndCanBeTakenOff) {
  grant("bob", "rooms/7", false);
  grant("bob", "lobby/talk", true);
  ASSERT_TRUE(lacks_external_grants(external_login("bob")));
  const verdict v = add_external_grants(external_login("bob"), items);
  EXPECT_FALSE(lacks_external_grants(v));
  EXPECT_TRUE(may_publish(*v.role, "rooms/7") && may_publish(*v.role, "lobby/news"));
  EXPECT_FALSE(may_publish(*v.role, "lobby/talk"));
  const access::role own = v.role->without_extension();
  EXPECT_TRUE(may_publish(own, "lobby/talk") && !may_publish(own, "rooms/7"));
  EXPECT_FALSE(lacks_external_grants(add_external_grants(external_login("eve"), items)));
}

TEST_F(ExternalGrants, AdmitNobodyAndDoNotReachCatalogUsers) {
  grant("bob", "#", false);
  EXPECT_EQ(ask("bob", "bob", "").code, reason::bad_user_name_or_password);
  EXPECT_FALSE(lacks_external_grants(ask("own", "own", "s")));
}

TEST_F(ExternalGrants, OnlyARealUserTakesTheName) {
  const verdict v = add_external_grants(external_login("own"), items);
  EXPECT_EQ(v.code, reason::bad_user_name_or_password);
  EXPECT_NE(v.why.find("\"own\""), std::string::npos);
  items.all["user/own"].mutable_user()->set_sign_mode("origin");
  EXPECT_EQ(add_external_grants(external_login("own"), items).code, reason::success);
}

TEST_F(ExternalGrants, AnUnreadableCatalogRefusesTheLogin) {
  for (const char* unreadable : {"user/bob", "grants/bob"}) {
    items.unreadable = unreadable;
    EXPECT_EQ(add_external_grants(external_login("bob"), items).code, reason::server_unavailable);
  }
}

TEST_F(ExternalGrants, ARemovalKeepsDenials) {
  grant("bob", "rooms/7", false);
  std::vector<Item> changes;
  ASSERT_TRUE(remove_external_permissions(items, "bob", changes).ok());
  EXPECT_EQ(changes.at(0).what_case(), Item::WHAT_NOT_SET);
  grant("bob", "lobby/#", true);
  ASSERT_TRUE(remove_external_permissions(items, "bob", changes).ok());
  const Item left = changes.at(1);
  ASSERT_EQ(left.external_grants().grants_size(), 1);
  EXPECT_EQ(left.external_grants().grants(0).deny(), "all");
  EXPECT_EQ(fault_of_external_grants(left), "");
  items.all["grants/bob"] = left;
  ASSERT_TRUE(remove_external_permissions(items, "bob", changes).ok());
  EXPECT_EQ(changes.size(), 2u);
}

}  // namespace
}  // namespace dunlin::catalog
