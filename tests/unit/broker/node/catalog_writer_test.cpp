// The order and the limits of changes, with a database that commits when the test says so.
#include "broker/node/identity/catalog_writer.hpp"

#include <gtest/gtest.h>

#include <utility>

#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin {
namespace {

api::task<> continue_at_once() { co_return; }

struct CatalogWriter : testing::Test {
  CatalogWriter() {
    database->catch_up = [](const auto& done) { done(0); };
    database->commit = [this](const auto&, int64_t, const auto& done) { commits.push_back(done); };
  }
  void change(const std::string& key, char label) {
    const auto edit = [this, label](const catalog::store&) {
      edits += label;
      return api::catalog_change();
    };
    start_change(key, edit);
  }
  void start_change(const std::string& key, api::catalog_editor edit) {
    api::start(writer.change(key, std::move(edit)),
               [this](const api::result<>& r) { statuses.push_back(r ? 200 : r.error().status); });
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
                        {.on_worker = continue_at_once,
                         .send_to_peers = [](const auto&) {},
                         .await_in_force = continue_at_once,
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

TEST_F(CatalogWriter, TheRefusalOfAnEditorFollowsTheCommit) {
  start_change("user/ann", [](const catalog::store&) -> api::result<api::catalog_change> {
    return api::error_response(409, "it exists");
  });
  end_commits(absl::AbortedError("conflict"));
  EXPECT_TRUE(statuses.empty());
  end_commits();
  EXPECT_EQ(statuses, std::vector{409});
}

TEST_F(CatalogWriter, RefusesAChangeWhenTooManyWait) {
  for (size_t i = 0; i <= catalog_writer::changes_max; ++i) change("user/ann", '1');
  EXPECT_EQ(statuses, std::vector{503});
}

}  // namespace
}  // namespace dunlin
