#include "broker/peers/peer_disk.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "runtime/reactor.hpp"
#include "storage/group_commit.hpp"

namespace dunlin {
namespace {

using worker = storage::group_commit<std::function<void()>>;

constexpr uint64_t removed_at_once = 100'000;
constexpr uint64_t read_again_ms = 500;

// What the disks of all peers share: a spool that has a node's name in place of a rule's.
struct files {
  std::string path;
  uint64_t reserve_bytes = 0;
  std::shared_ptr<rules::spool> spool;
  std::map<std::string, rules::spool_state> at_start;
  bool has_room = true;
  // For what may block: to look at the disk, and to attach a node.
  worker thread{[this](std::vector<std::function<void()>>& jobs) {
    std::error_code fault;
    const auto disk = std::filesystem::space(path, fault);
    has_room = fault || disk.available >= std::min<uint64_t>(reserve_bytes, disk.capacity / 10);
    for (const auto& job : jobs) job();
    return worker::no_wake;
  }};

  void remove(const std::string& node, uint64_t from, uint64_t to, uint64_t next_message) {
    while (from < to) {
      from = std::min(to, from + removed_at_once);
      spool->remove(node, from, next_message);
    }
  }
};

// Lives as long as the process, as its peer does.
class spooled final : public peer_disk {
 public:
  spooled(std::shared_ptr<files> f, std::string node, net::reactor& home)
      : files_(std::move(f)), node_(std::move(node)), home_(home) {}

  rules::spool_state at_start() const override {
    const auto it = files_->at_start.find(node_);
    return it == files_->at_start.end() ? rules::spool_state{} : it->second;
  }
  void append(rules::spool_entry e, std::function<void(bool)> done) override {
    files_->thread.push([this, e = std::move(e), done = std::move(done)] {
      const auto answer = [this, done](const absl::Status& s) {
        home_.post([this, done, s] {
          if (std::exchange(works_, s.ok()) && !s.ok())
            log::error("backlog_not_stored",
                       {{"node", node_},
                        {"error", std::string(s.message())},
                        {"hint", "messages for that node are refused until the disk works again"}});
          done(s.ok());
        });
      };
      const absl::Status s = prepare();
      s.ok() ? files_->spool->append(node_, e, true, answer) : answer(s);
    });
  }
  void remove(uint64_t from, uint64_t to, uint64_t next_message) override {
    files_->thread.push([=, this] {
      if (attached_) files_->remove(node_, from, to, next_message);
    });
  }
  void read(uint64_t from, uint64_t to, size_t bytes_max, found f) override {
    files_->spool->read(node_, from, to, bytes_max, [=, this](rules::spool::entries all) {
      home_.post([=, this, all = std::move(all)] {
        if (all.ok()) return f(*all);
        log::error("backlog_unreadable",
                   {{"node", node_}, {"error", std::string(all.status().message())}});
        failed_read_ = [=, this] { read(from, to, bytes_max, f); };
        home_.timers().set(timer_, home_.now_ms() + read_again_ms);
      });
    });
  }

 private:
  absl::Status prepare() {
    if (!files_->has_room)
      return absl::ResourceExhaustedError("less than store.reserve_bytes is free on the disk");
    if (attached_) return absl::OkStatus();
    absl::Status s = files_->spool->attach(node_).status();
    attached_ = s.ok();
    return s;
  }
  void read_again() { std::exchange(failed_read_, nullptr)(); }

  const std::shared_ptr<files> files_;
  const std::string node_;
  net::reactor& home_;
  bool attached_ = files_->at_start.contains(node_);  // the thread's
  bool works_ = true;
  std::function<void()> failed_read_;
  net::member_timer<&spooled::read_again> timer_{*this};
};

}  // namespace

absl::StatusOr<away_options> open_peer_disks(const std::string& path, const proto::Store& s) {
  auto spool = rules::spool::open({.path = path, .sync = s});
  if (!spool.ok()) return spool.status();
  const auto nodes = (*spool)->rules();
  if (!nodes.ok()) return nodes.status();
  const auto f = std::make_shared<files>();
  f->path = path;
  f->reserve_bytes = s.reserve_bytes();
  f->spool = *spool;
  away_options away{.ms = s.away_s() * 1000ull, .bytes_max = s.away_bytes_max()};
  for (const std::string& node : *nodes) {
    const auto left = f->spool->attach(node);
    if (!left.ok()) return left.status();
    if (left->first_sequence < left->next_sequence) away.missed.push_back(node);
    f->at_start[node] = *left;
  }
  away.disks = [f](const std::string& node, net::reactor& home) {
    return std::make_unique<spooled>(f, node, home);
  };
  return away;
}

}  // namespace dunlin
