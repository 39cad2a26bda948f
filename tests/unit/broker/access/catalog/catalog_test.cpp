// The catalog on a real disk: what is stored stays, and of two changes the later one wins.
#include "broker/access/catalog/catalog.hpp"

#include <gtest/gtest.h>

#include <future>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/catalog/item_stamps.hpp"
#include "storage/database.hpp"
#include "tests/unit/rules/faulty_env.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::catalog {
namespace {

Item user(const std::string& name, const std::string& secret) {
  Item i;
  i.set_key("user/" + name);
  i.mutable_user()->set_name(name);
  i.mutable_user()->set_secret(secret);
  return i;
}
Item removed(const std::string& name) {
  Item i;
  i.set_key("user/" + name);
  return i;
}

struct Catalog : testing::Test {
  std::unique_ptr<store> start() {
    auto s = open({.path = dir / "catalog", .now_ms = [this] { return now_ms; }, .env = env.get()});
    EXPECT_TRUE(s.ok()) << s.status();
    return std::move(*s);
  }
  static absl::Status put(store& s, std::vector<Item> items) {
    std::promise<absl::Status> done;
    s.put(std::move(items), [&](const absl::Status& a) { done.set_value(a); });
    return done.get_future().get();
  }
  static absl::Status learn(store& s, const Page& items) {
    std::promise<absl::Status> done;
    s.learn(items, [&](const absl::Status& a) { done.set_value(a); });
    return done.get_future().get();
  }
  // Empty: there is no such user.
  static std::string secret_of(const store& s, const std::string& name) {
    const auto found = s.find("user/" + name);
    EXPECT_TRUE(found.ok()) << found.status();
    return *found ? (*found)->user().secret() : "";
  }

  rules::temp_dir dir;
  rules::faulty_env env;
  int64_t now_ms = 1'700'000'000'000;
};

TEST_F(Catalog, AConditionalChangeStoresNothingIfOneOfItsItemsHasChanged) {
  auto s = start();
  const auto put_if = [&](std::vector<Item> items, uint64_t seen) {
    std::promise<absl::Status> done;
    s->put_if_unchanged(std::move(items), seen, [&](const absl::Status& a) { done.set_value(a); });
    return done.get_future().get();
  };
  EXPECT_TRUE(put(*s, {user("ann", "one"), user("bob", "one")}).ok());
  const uint64_t seen = s->version();
  EXPECT_TRUE(put(*s, {removed("ann")}).ok());
  EXPECT_TRUE(absl::IsAborted(put_if({user("bob", "two"), user("ann", "two")}, seen)));
  EXPECT_EQ(secret_of(*s, "ann") + secret_of(*s, "bob"), "one");
  EXPECT_TRUE(put_if({user("bob", "three")}, seen).ok());
  s.reset();
  s = start();
  EXPECT_TRUE(put_if({user("ann", "four")}, s->version()).ok());
  EXPECT_EQ(secret_of(*s, "ann") + secret_of(*s, "bob"), "fourthree");
}

TEST_F(Catalog, KeepsWhatItHasAnswered) {
  auto s = start();
  EXPECT_TRUE(put(*s, {user("ann", "one"), user("bob", "two")}).ok());
  EXPECT_TRUE(put(*s, {user("ann", "three"), removed("bob")}).ok());
  const std::string sums = s->sums().SerializeAsString();
  s.reset();
  s = start();
  EXPECT_EQ(secret_of(*s, "ann"), "three");
  EXPECT_EQ(secret_of(*s, "bob"), "");
  EXPECT_EQ(s->sums().SerializeAsString(), sums);
}

TEST_F(Catalog, RefusesWhatAFullDiskCannotTake) {
  auto s = start();
  EXPECT_TRUE(put(*s, {user("ann", "one")}).ok());
  env.fill_disk();
  EXPECT_FALSE(put(*s, {user("ann", "two")}).ok());
  env.free_disk();
}

TEST_F(Catalog, TheLaterChangeWinsInAnyOrder) {
  auto s = start();
  EXPECT_TRUE(put(*s, {user("ann", "one")}).ok());
  const auto older = s->read("", "", 1'000, true);
  EXPECT_TRUE(put(*s, {user("ann", "two")}).ok());
  const auto newer = s->read("", "", 1'000, true);
  rules::temp_dir elsewhere;
  const auto other = open({.path = elsewhere / "catalog"});
  for (const auto& page : {*newer, *older, *newer}) EXPECT_TRUE(learn(**other, page).ok());
  EXPECT_EQ(secret_of(**other, "ann"), "two");
  EXPECT_EQ((*other)->sums().SerializeAsString(), s->sums().SerializeAsString());
  // What is changed there now wins, though the clock of that machine may be behind.
  EXPECT_TRUE(put(**other, {user("ann", "three")}).ok());
  EXPECT_TRUE(learn(*s, *(*other)->read("", "", 1'000, true)).ok());
  EXPECT_EQ(secret_of(*s, "ann"), "three");
}

TEST_F(Catalog, ForgetsARemovalAfterItsTime) {
  auto s = start();
  EXPECT_TRUE(put(*s, {user("ann", "one"), user("bob", "two")}).ok());
  EXPECT_TRUE(put(*s, {removed("ann")}).ok());
  EXPECT_EQ(s->read("user/", "", 1'000, false)->items_size(), 1);
  EXPECT_EQ(s->read("user/", "", 1'000, true)->items_size(), 2);
  now_ms += removed_kept_ms + 1;
  EXPECT_TRUE(put(*s, {user("carl", "three")}).ok());
  EXPECT_EQ(s->read("user/", "", 1'000, true)->items_size(), 2);  // bob and carl
}

TEST_F(Catalog, PagesHaveEachItemOnce) {
  auto s = start();
  std::vector<Item> all;
  for (int i = 0; i < 500; ++i) all.push_back(user("u" + std::to_string(i), "x"));
  EXPECT_TRUE(put(*s, all).ok());
  std::set<std::string> seen;
  std::string next;
  do {
    const auto page = s->read("user/", next, 1'000, false);
    ASSERT_TRUE(page.ok());
    for (const auto& bytes : page->items()) EXPECT_TRUE(seen.insert(bytes).second);
    next = page->next();
  } while (!next.empty());
  EXPECT_EQ(seen.size(), 500u);
}

TEST_F(Catalog, TheIndexFollowsTheItemsAndIsRebuiltIfItHasNot) {
  const auto custom = [](const std::string& name) {
    Item i = user(name, "x");
    i.mutable_user()->set_sign_mode("origin");
    return i;
  };
  auto s = start();
  const auto expect_index = [&] {
    EXPECT_EQ(*s->keys("user/", "", 10), (std::vector<std::string>{"user/ann", "user/bob"}));
    EXPECT_EQ(*s->keys("user/", "user/b", 10), std::vector<std::string>{"user/bob"});
    EXPECT_EQ(*s->counts("user/", "", 10), (group_counts{{place_of("user/ann").substr(5, 3), 1}}));
  };
  EXPECT_TRUE(put(*s, {custom("ann"), custom("bob"), custom("cid"), custom("dan")}).ok());
  EXPECT_TRUE(put(*s, {custom("ann"), user("bob", "x"), removed("cid"), removed("dan")}).ok());
  EXPECT_TRUE(put(*s, {custom("dan"), removed("dan"), removed("eve")}).ok());
  expect_index();
  s.reset();
  {  // as an older release leaves it
    storage::database db({.path = dir / "catalog",
                          .name = "catalog",
                          .families = storage::families_in(dir / "catalog")});
    ASSERT_TRUE(db.open().ok());
    rocksdb::WriteBatch b;
    b.Delete("name/user/bob");
    b.Put("name/user/cid", "");
    b.Put("count/user/fff", "7");
    b.Put("summary", "1");
    ASSERT_TRUE(db.write(b, true).ok());
  }
  s = start();
  expect_index();
}

TEST_F(Catalog, DamagedItemsAreRefused) {
  auto s = start();
  for (Item wrong : {user("", ""), user("ann", "one")}) {
    wrong.set_stamp(~0ull);  // above all that will ever come
    Page p;
    p.add_items(wrong.SerializeAsString());
    p.add_items("\xFF\xFF");
    EXPECT_TRUE(absl::IsInvalidArgument(learn(*s, p)));
  }
  EXPECT_EQ(s->read("", "", 1'000, true)->items_size(), 0);
}

}  // namespace
}  // namespace dunlin::catalog
