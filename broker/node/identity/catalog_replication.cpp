#include "broker/node/identity/catalog_replication.hpp"

#include <chrono>
#include <thread>

#include "broker/access/catalog/outdated.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/node/process/signals.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::milliseconds compare_interval{1'000};
// The API waits no longer until the other nodes have a change.
constexpr std::chrono::milliseconds share_max{500};
constexpr std::chrono::seconds catch_up_max{60};

}  // namespace

void catalog_replication::start(std::shared_ptr<const api::cluster_provider> p, bool compares) {
  compares_ = compares;
  provider_ = std::move(p);
  if (provider_->cluster) tick();
}

void catalog_replication::changed(const std::vector<std::string>& items) {
  if (catalog::sharing* const s = shared_) s->changed(items);
}

void catalog_replication::when_replicated(std::function<void()> done) {
  catalog::sharing* const s = shared_;
  if (!s) return done();
  const auto answered = std::make_shared<std::atomic<bool>>(false);
  const auto once = [answered, done = std::move(done)] {
    if (!answered->exchange(true)) done();
  };
  s->when_shared(once);
  if (!*answered) provider_->after(share_max, once);
}

void catalog_replication::tick() {
  if (catalog::store* const items = opened_; items && !sharing_) {
    sharing_ = std::make_unique<catalog::sharing>(*items, calls_to_others());
    shared_ = sharing_.get();
    if (compares_) keep_noting_run();
  }
  compare_with_others([] {});
  provider_->after(compare_interval, [this] { tick(); });
}

void catalog_replication::keep_noting_run() {
  catalog::note_run(path_);
  provider_->after(std::chrono::hours(1), [this] { keep_noting_run(); });
}

void catalog_replication::compare_with_others(const std::function<void()>& begun) {
  find_others([this, begun] {
    std::vector<std::string> alive;
    {
      const std::lock_guard lock(mutex_);
      alive = others_;
    }
    if (catalog::sharing* const s = shared_; s && compares_)
      for (const auto& name : alive) s->compare(name);
    begun();
  });
}

bool catalog_replication::catch_up() {
  catalog::sharing* const s = shared_;
  if (!s) return false;
  const auto begun = std::make_shared<std::atomic<bool>>(false);
  compare_with_others([begun] { *begun = true; });
  const auto until = std::chrono::steady_clock::now() + catch_up_max;
  while ((!*begun || s->is_comparing()) && std::chrono::steady_clock::now() < until && !must_stop())
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  return true;
}

void catalog_replication::find_others(const std::function<void()>& next) {
  if (!provider_->cluster) return next();  // the node is alone
  provider_->cluster([this, next](const std::optional<operate::cluster_facts>& c) {
    std::vector<std::string> alive;
    if (c)
      for (const auto& m : c->others)
        if (m.standing == "alive" && m.reachable) alive.push_back(m.name);
    {
      const std::lock_guard lock(mutex_);
      others_ = std::move(alive);
      cluster_ = c;
    }
    next();
  });
}

std::optional<operate::cluster_facts> catalog_replication::last_cluster_facts() {
  const std::lock_guard lock(mutex_);
  return cluster_;
}

// Passes on the body of a successful response, or null.
void catalog_replication::ask(const std::string& name, api::request r,
                              std::function<void(const std::string*)> done) {
  provider_->ask_node(name, std::move(r), [done = std::move(done)](const api::response& a) {
    done(a.status == 200 ? &a.body : nullptr);
  });
}

catalog::sharing::calls catalog_replication::calls_to_others() {
  // Reads the response into a message of type M, for a function that takes null for none.
  const auto read = []<class M>(std::function<void(const M*)> done) {
    return [done = std::move(done)](const std::string* body) {
      M answer;
      done(body && !api::from_answer(*body, answer) ? &answer : nullptr);
    };
  };
  catalog::sharing::calls c;
  c.others = [this] {
    const std::lock_guard lock(mutex_);
    return others_;
  };
  c.ask_sums = [this, read](const std::string& name, const std::string& known,
                            std::function<void(const catalog::Sums*)> done) {
    ask(name, {.method = "GET", .path = "/api/v1/catalog/sums", .query = {{"known", known}}},
        read(std::move(done)));
  };
  c.ask_page = [this, read](const std::string& name, const std::string& within,
                            const std::string& from,
                            std::function<void(const catalog::Page*)> done) {
    ask(name,
        {.method = "GET",
         .path = "/api/v1/catalog/items",
         .query = {{"within", within}, {"from", from}}},
        read(std::move(done)));
  };
  c.send = [this](const std::string& name, const catalog::Page& page, std::function<void()> done) {
    ask(name,
        {.method = "POST", .path = "/api/v1/catalog/items", .body = api::to_request_json(page)},
        [done = std::move(done)](const std::string*) { done(); });
  };
  return c;
}

}  // namespace dunlin
