// The product's lists have the order of the catalog, and read little more than their page.
#include "broker/product/catalog_lists.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <future>

#include "broker/api/catalog_search.hpp"

namespace dunlin::product {
namespace {

using catalog::Item;
using key_list = std::vector<std::string>;

// Counts the items that are read.
class counting_catalog final : public catalog::store {
 public:
  explicit counting_catalog(std::unique_ptr<store> real) : real_(std::move(real)) {}

  absl::StatusOr<catalog::Page> read(std::string_view within, std::string_view from,
                                     size_t bytes_max, bool removed) const override {
    auto page = real_->read(within, from, bytes_max, removed);
    items_read += page->items_size();
    return page;
  }
  absl::StatusOr<key_list> keys(std::string_view within, std::string_view from,
                                size_t most) const override {
    auto found = real_->keys(within, from, most);
    items_read += static_cast<int>(found->size());
    return found;
  }
  absl::StatusOr<catalog::group_counts> counts(std::string_view list, std::string_view from,
                                               size_t most) const override {
    return real_->counts(list, from, most);
  }
  absl::StatusOr<std::optional<Item>> find_with_removed(std::string_view key) const override {
    return real_->find_with_removed(key);
  }
  void put(std::vector<Item> all, done d) override { real_->put(std::move(all), std::move(d)); }
  uint64_t version() const override { return real_->version(); }
  void put_if_unchanged(std::vector<Item>, uint64_t, done) override { FAIL(); }
  void learn(const catalog::Page&, done) override { FAIL(); }
  catalog::Sums sums() const override { return real_->sums(); }
  void on_change(listener) override { FAIL(); }

  mutable int items_read = 0;

 private:
  const std::unique_ptr<store> real_;
};

class CatalogLists : public ::testing::Test {
 protected:
  static std::unique_ptr<catalog::store> open_empty() {
    const std::string path = ::testing::TempDir() + "/lists";
    std::filesystem::remove_all(path);
    return catalog::open({.path = path}).value();
  }
  void put(std::vector<Item> all) {
    std::promise<absl::Status> stored;
    items_.put(std::move(all), [&](const absl::Status& s) { stored.set_value(s); });
    ASSERT_TRUE(stored.get_future().get().ok());
  }
  // Returns their keys in the order of the catalog.
  key_list add(const std::string& prefix, int count, const char* sign_mode = "") {
    std::vector<Item> all;
    key_list keys;
    for (int i = 0; i < count; ++i) {
      Item& item = all.emplace_back();
      item.set_key(keys.emplace_back(prefix + std::to_string(i)));
      if (prefix.starts_with("device/")) {
        item.mutable_device()->set_client_id(item.key());
      } else {
        item.mutable_user()->set_name(item.key());
        item.mutable_user()->set_sign_mode(sign_mode);
      }
    }
    put(std::move(all));
    std::ranges::sort(keys, {}, [](const std::string& key) { return catalog::place_of(key); });
    return keys;
  }
  key_list page(const list_query& q, size_t most = 10) {
    key_list keys;
    items_.items_read = 0;
    passed_ = read_catalog_list(items_, q, [&](const Item& item) {
                keys.push_back(item.key());
                return keys.size() < most;
              }).value();
    return keys;
  }

  counting_catalog items_{open_empty()};
  size_t passed_ = 0;
};

TEST_F(CatalogLists, APrefixReadsNoOtherItems) {
  add("device/many@@@", 3000);
  const key_list few = add("device/few@@@", 5);
  EXPECT_EQ(page({.kind = "device/", .prefix = "few@@@"}), few);
  EXPECT_EQ(items_.items_read, 5);
}

TEST_F(CatalogLists, APageBeginsAtAPlaceOrAtANumber) {
  const key_list all = add("device/a@@@", 3000);
  EXPECT_EQ(page({.kind = "device/", .prefix = "a@@@", .skip = 2999}), key_list{all.back()});
  EXPECT_LT(items_.items_read, 20);
  for (size_t at = 0; at < all.size(); at += 250) {
    const key_list expected(all.begin() + static_cast<int>(at),
                            all.begin() + static_cast<int>(at) + 250);
    EXPECT_EQ(page({.kind = "device/", .prefix = "a@@@", .skip = at}, 250), expected);
    EXPECT_LT(items_.items_read, 280);
    EXPECT_EQ(page({"device/", "a@@@", catalog::place_of(all[at])}, 250), expected);
    EXPECT_LT(items_.items_read, 280);
  }
  Item removal;
  removal.set_key(all[7]);
  put({removal});
  EXPECT_EQ(page({.kind = "device/", .prefix = "a@@@", .skip = 2998}), key_list{all.back()});
  EXPECT_EQ(passed_, 2999u);
}

TEST_F(CatalogLists, OnlyGroupsWithCustomIdentitiesAreRead) {
  add("user/operators", 3000);
  EXPECT_EQ(page({.kind = "user/"}), key_list{});
  EXPECT_EQ(items_.items_read, 0);
  const key_list custom = add("user/custom", 3, "origin");
  EXPECT_EQ(page({.kind = "user/"}), custom);
  EXPECT_LT(items_.items_read, 40);
}

TEST_F(CatalogLists, OnlyGroupsWithIdentitiesOfTheUserAreRead) {
  const key_list all = add("client/c", 3000, "origin");
  Item renamed;
  renamed.set_key(all[7]);
  renamed.mutable_user()->set_name("ann");
  renamed.mutable_user()->set_sign_mode("origin");
  put({renamed});
  EXPECT_EQ(std::ranges::count(page({.kind = "client/", .user = "ann"}, 100), all[7]), 1);
  EXPECT_LT(items_.items_read, 20);
  EXPECT_EQ(page({.kind = "client/", .user = all[7]}), key_list{}) << "its former user";
  EXPECT_EQ(page({.kind = "client/", .skip = 2999}), key_list{all.back()});
}

TEST_F(CatalogLists, AGroupIdMayContainTheSeparator) {
  add("device/a@@@", 300);
  const key_list inner = add("device/a@@@b@@@", 30);
  EXPECT_EQ(page({.kind = "device/", .prefix = "a@@@b@@@", .skip = 29}), key_list{inner.back()});
  EXPECT_EQ(page({.kind = "device/", .prefix = "a@@@", .skip = 329}).size(), 1u);
}

TEST_F(CatalogLists, APageByNameReadsOnlyItself) {
  add("user/u", 3000);
  const auto found = api::search_catalog(items_, {.kind = "user/", .from = "u2", .most = 3});
  EXPECT_EQ(found->items_size(), 3);  // u2, u20, u200
  EXPECT_EQ(found->next(), "u2000");
  EXPECT_EQ(items_.items_read, 4);
}

}  // namespace
}  // namespace dunlin::product
