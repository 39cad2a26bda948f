#include "broker/node/identity/catalog_replication.hpp"

#include <chrono>
#include <thread>

#include "broker/access/catalog/outdated.hpp"
#include "broker/api/gather.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/node/process/signals.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::milliseconds compare_interval{1'000};
// The API waits no longer until the other nodes have a change.
constexpr std::chrono::milliseconds share_max{500};
constexpr std::chrono::seconds catch_up_max{60};

// `done` gets null unless the node gives a valid response.
template <class Response>
void fetch_from_node(api::provider& p, const std::string& name, api::request r,
                     std::function<void(const Response*)> done) {
  api::start(api::ask_for<Response>(p, name, std::move(r)),
             [done = std::move(done)](const api::result<std::optional<Response>>& answer) {
               done(answer && *answer ? &**answer : nullptr);
             });
}

}  // namespace

void catalog_replication::start(api::provider& p, bool compares) {
  compares_ = compares;
  provider_ = &p;
  if (p.cluster) api::start(keep_comparing());
}

void catalog_replication::changed(const std::vector<std::string>& items) {
  if (catalog::sharing* const s = shared_) s->changed(items);
}

api::task<> catalog_replication::await_replicated() {
  catalog::sharing* const s = shared_;
  if (!s) co_return;
  co_await api::callback<>([&](auto& done) {
    s->when_shared(done);
    provider_->after(share_max, done);
  });
}

api::task<> catalog_replication::keep_comparing() {
  for (;;) {
    if (catalog::store* const items = opened_; items && !sharing_) {
      sharing_ = std::make_unique<catalog::sharing>(*items, calls_to_others());
      shared_ = sharing_.get();
      if (compares_) api::start(keep_noting_run());
    }
    api::start(begin_comparisons());
    co_await api::sleep_for(*provider_, compare_interval);
  }
}

api::task<> catalog_replication::keep_noting_run() {
  for (;;) {
    catalog::note_run(path_);
    co_await api::sleep_for(*provider_, std::chrono::hours(1));
  }
}

api::task<> catalog_replication::begin_comparisons() {
  co_await find_others();
  if (catalog::sharing* const s = shared_; s && compares_)
    for (const std::string& name : live_nodes()) s->compare(name);
}

bool catalog_replication::catch_up() {
  catalog::sharing* const s = shared_;
  if (!s) return false;
  const auto begun = std::make_shared<std::atomic<bool>>(false);
  api::start(begin_comparisons(), [begun](const api::result<>&) { *begun = true; });
  const auto until = std::chrono::steady_clock::now() + catch_up_max;
  while ((!*begun || s->is_comparing()) && std::chrono::steady_clock::now() < until && !must_stop())
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return true;
}

api::task<> catalog_replication::find_others() {
  if (!provider_->cluster) co_return;  // the node is alone
  std::optional<operate::cluster_facts> c = co_await api::cluster_if_known(*provider_);
  std::vector<std::string> alive;
  if (c)
    for (const auto& m : c->others)
      if (m.standing == "alive" && m.reachable) alive.push_back(m.name);
  const std::lock_guard lock(mutex_);
  others_ = std::move(alive);
  cluster_ = std::move(c);
}

std::vector<std::string> catalog_replication::live_nodes() {
  const std::lock_guard lock(mutex_);
  return others_;
}

std::optional<operate::cluster_facts> catalog_replication::last_cluster_facts() {
  const std::lock_guard lock(mutex_);
  return cluster_;
}

catalog::sharing::calls catalog_replication::calls_to_others() {
  catalog::sharing::calls c;
  c.others = [this] { return live_nodes(); };
  c.ask_sums = [this](const std::string& name, const std::string& known,
                      std::function<void(const catalog::Sums*)> done) {
    fetch_from_node(*provider_, name,
                    {.method = "GET", .path = "/api/v1/catalog/sums", .query = {{"known", known}}},
                    std::move(done));
  };
  c.ask_page = [this](const std::string& name, const std::string& within, const std::string& from,
                      std::function<void(const catalog::Page*)> done) {
    fetch_from_node(*provider_, name,
                    {.method = "GET",
                     .path = "/api/v1/catalog/items",
                     .query = {{"within", within}, {"from", from}}},
                    std::move(done));
  };
  c.send = [this](const std::string& name, const catalog::Page& page, std::function<void()> done) {
    api::request r{
        .method = "POST", .path = "/api/v1/catalog/items", .body = api::to_request_json(page)};
    api::start(provider_->cluster->ask(name, std::move(r)),
               [done = std::move(done)](const api::result<api::response>&) { done(); });
  };
  return c;
}

}  // namespace dunlin
