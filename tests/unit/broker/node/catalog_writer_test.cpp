// The order and the limits of changes, with a database that commits when the test says so.
#include "broker/node/identity/catalog_writer.hpp"

#include <gtest/gtest.h>

#include <utility>

#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin {
namespace {

struct CatalogWriter : testing::Test {
  CatalogWriter() {
    database->catch_up = [](const auto& done) { done(0); };
    database->commit = [this](const auto&, int64_t, const auto& done) { commits.push_back(done); };
  }
  void change(const std::string& key, char label) {
    const auto edit = [this, label](const catalog::store&) {
      edits += label;
      return api::catalog_change(api::text_response(200, ""));
    };
    writer.change(key, edit, [this](const api::response& r) { statuses.push_back(r.status); });
  }
  // Returns the labels of the editors that have run as a result.
  std::string end_commits(const absl::Status& s = absl::OkStatus()) {
    edits.clear();
    for (const auto& done : std::exchange(commits, {})) done(s);
    return edits;
  }

  rules::temp_dir dir;
  std::unique_ptr<catalog::store> store = catalog::open({.path = dir / "catalog"}).value();
  std::atomic<catalog::store*> items{store.get()};
  std::optional<catalog_database> database = catalog_database();
  catalog_writer::clock::time_point now;
  std::vector<catalog::store::done> commits;
  std::string edits;
  std::vector<int> statuses;
  catalog_writer writer{items,
                        database,
                        {.on_worker = [](const auto& f) { f(); },
                         .send_to_peers = [](const auto&) {},
                         .when_in_force = [](const auto& f) { f(); },
                         .now = [this] { return now; }}};
};

TEST_F(CatalogWriter, OnlyChangesOfDifferentItemsRunTogether) {
  change("user/ann", '1');
  change("user/bob", '2');
  change("user/ann", '3');
  change("", '4');
  change("user/carl", '5');
  EXPECT_EQ(edits, "12");
  EXPECT_EQ(end_commits(absl::AbortedError("conflict")), "12");
  EXPECT_EQ(end_commits(), "3");
  EXPECT_EQ(end_commits(absl::UnavailableError("down")), "4");
  EXPECT_EQ(end_commits(), "5");
  EXPECT_EQ(statuses, (std::vector{200, 200, 503, 200}));
}

TEST_F(CatalogWriter, AnOldRequestDoesNotOverwriteTheChangeOfAnotherNode) {
  change("user/ann", '1');
  change("user/ann", '2');
  now += catalog_writer::wait_max + std::chrono::seconds(1);
  change("user/ann", '3');
  EXPECT_EQ(end_commits(absl::AbortedError("conflict")), "3");
  EXPECT_EQ(statuses, (std::vector{503, 503}));
}

TEST_F(CatalogWriter, RefusesAChangeWhenTooManyWait) {
  for (size_t i = 0; i <= catalog_writer::changes_max; ++i) change("user/ann", '1');
  EXPECT_EQ(statuses, std::vector{503});
}

}  // namespace
}  // namespace dunlin
