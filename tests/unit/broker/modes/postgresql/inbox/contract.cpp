// contract URL [CALLS]: gives an empty PostgreSQL database and the fake of the simulations the same
// random calls, and compares the results. DUNLIN_SEED repeats a run.
#include <array>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"
#include "tests/fakes/database/connection.hpp"
#include "tests/unit/broker/modes/postgresql/inbox/random_caller.hpp"

namespace dunlin::inbox {
namespace {

class fake_subject final : public subject {
 public:
  shared_store& store(size_t node) override { return *stores_[node]; }
  int32_t start(size_t node) override {
    if (connections_[node]) tables_.expel(connections_[node]->id(), std::nullopt);
    connections_[node] = std::make_unique<fakes::database_connection>(tables_, random_, "n");
    stores_[node] = connections_[node]->make_store(0);
    return connections_[node]->id();
  }
  void pass(uint32_t seconds) override { tables_.pass(int64_t{seconds} * 1000); }
  void wait() override {
    tables_.pass(1);
    for (const auto& c : connections_) c->work();
  }
  std::string check_accounts() const { return tables_.check_accounts(); }

 private:
  fakes::seeded_random random_{1};
  fakes::tables tables_{wall_clock_ms()};
  std::array<std::unique_ptr<fakes::database_connection>, nodes> connections_;
  std::array<std::unique_ptr<shared_store>, nodes> stores_;
};

class real_subject final : public subject {
 public:
  explicit real_subject(const std::string& url) : server_{.url = url} {}

  shared_store& store(size_t node) override { return *stores_[node]; }
  int32_t start(size_t node) override {
    constexpr uint64_t hour_ms = 3'600'000;  // a slow machine must not expel anybody
    databases_[node].reset();                // it expels itself
    databases_[node] = std::make_unique<postgresql::database>(postgresql::database::options{
        .to = server_, .node_name = "n", .times = {.lease_ms = hour_ms}});
    stores_[node] = make_postgresql_store(*databases_[node]);
    databases_[node]->start();
    if (!databases_[node]->wait_for_lease(std::chrono::seconds(60)))
      fail(databases_[node]->health().error);
    return databases_[node]->node_id();
  }
  // The server's clock cannot be moved, so all stored times are.
  void pass(uint32_t seconds) override {
    std::string script;
    const auto move = [&](const std::string& table, const std::string& column) {
      absl::StrAppend(&script, "UPDATE dunlin.", table, " SET ", column, " = ", column,
                      " - interval '", seconds, " s' WHERE ", column, " IS NOT NULL;");
    };
    for (const char* column : {"expires", "will_due", "due", "acked_at"}) move("session", column);
    move("node", "expelled_at");
    move("delayed", "due");
    if (const absl::Status s = own_.execute_script(script, std::chrono::seconds(60)); !s.ok())
      fail(s.ToString());
  }
  void wait() override { std::this_thread::sleep_for(std::chrono::microseconds(200)); }

 private:
  [[noreturn]] static void fail(const std::string& why) {
    std::cerr << "the database has failed: " << why << "\n";
    std::_Exit(2);
  }

  const postgresql::server server_;
  postgresql::connection own_{server_, "contract"};
  std::array<std::unique_ptr<postgresql::database>, nodes> databases_;
  std::array<std::unique_ptr<shared_store>, nodes> stores_;
};

int compare(const std::string& url, long calls) {
  const uint64_t seed = fakes::seeded_random().seed();
  fake_subject fake;
  real_subject real(url);
  random_caller to_fake(fake, seed), to_real(real, seed);
  for (long i = 0; i < calls; ++i) {
    const std::string expected = to_real.call(), got = to_fake.call();
    std::cout << expected << "\n";
    if (expected != got) {
      std::cout << "PostgreSQL has returned the line above, and the fake:\n" << got << "\n";
      return 1;
    }
    if (const std::string error = fake.check_accounts(); !error.empty()) {
      std::cout << error << "\n";
      return 1;
    }
  }
  return 0;
}

}  // namespace
}  // namespace dunlin::inbox

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: contract URL [CALLS]\n";
    return 2;
  }
  dunlin::log::configure(dunlin::log::level::error, dunlin::log::format::text);
  return dunlin::inbox::compare(argv[1], argc > 2 ? std::strtol(argv[2], nullptr, 10) : 2000);
}
