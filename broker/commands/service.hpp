// A node's commands: one thread that runs operations in batches. For each batch it loads the
// records, performs the transitions, commits, and only then responds, offers commands to sessions
// and sends receipts. A client's operations keep their order. Any thread may call it.
// With a shared store, a batch that only begins attempts at offered commands needs no load.
//
//   service s(std::move(store), host);
//   s.start();
//   s.run({.client_id = "lamp", .id = "7", .what = cancel{}, .done = [](const result&) {}});
#pragma once

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <span>
#include <thread>

#include "broker/commands/key_cache.hpp"
#include "broker/commands/operation.hpp"
#include "broker/commands/store.hpp"

namespace dunlin::command {

enum class event : uint8_t { submitted, sent, finished };

// The node, as the service sees it. No function may block.
class host {
 public:
  virtual ~host() = default;

  // -- from any thread --
  virtual std::shared_ptr<const proto::Commands> settings() const = 0;
  virtual std::shared_ptr<const proto::Limits> limits() const = 0;
  virtual bool has_lease() const = 0;

  // -- from the service's thread --
  virtual std::vector<receipt_rule> receipt_rules() const = 0;
  // Calls `spooled`, on any thread, only if the rule's spool has them.
  virtual void send_receipts(const std::string& rule, std::span<const Record> all,
                             std::function<void()> spooled) = 0;
  virtual void offer_to_session(std::shared_ptr<const offer> o) = 0;
  virtual void wake_node(int32_t node, std::vector<std::string> client_ids) = 0;  // best effort
  // Calls finished_elsewhere() on the other nodes; best effort.
  virtual void report_finished(std::vector<std::string> client_ids) = 0;
  // This node has committed it.
  virtual void observe(event what, const Record& r) = 0;
};

class service {
 public:
  service(std::unique_ptr<command_store> store, host& h) : store_(std::move(store)), host_(h) {}
  ~service();

  // The node has loaded its sessions and all its rules. Until then backends get `unknown`.
  void start();
  // Rejects further requests of backends, ends their waits, and waits for what is under way.
  void drain(std::chrono::milliseconds at_most);

  // If the store fails, a backend's operation ends as `unknown`, and any other is repeated.
  void run(operation o);
  void submit(request r, abandon_flag abandoned, std::function<void(const result&)> done);
  // Runs it with the next batch, or after a short delay in which others can join it.
  void run_soon(operation o);
  // Another node has finished a command of this client.
  void finished_elsewhere(const std::string& client_id);
  using page_callback = std::function<void(const absl::StatusOr<std::vector<Record>>&)>;
  void list(page_query q, page_callback done);
  void read_slice(slice_query q, std::function<void(absl::StatusOr<slice>)> done);

  bool may_transmit() const { return host_.has_lease(); }
  totals last_totals() const;  // as of the last sweep

 private:
  // The operations of one client in a batch.
  struct client_work {
    selection wanted = {};
    std::set<std::string> keys = {};  // of its submissions
    std::vector<operation> operations = {};
    std::vector<result> results = {};
  };
  // What a batch sends when it has handled all its clients.
  struct batch_output {
    std::vector<receipt_rule> rules = {};
    std::map<std::string, std::vector<Record>> receipts = {};  // by rule
    std::map<int32_t, std::vector<std::string>> wakes = {};    // by node
    std::vector<std::string> finished = {};                    // clients
  };

  // -- service.cpp: the queue and the timers --
  const char* why_rejected() const;
  template <class Read, class Done>
  void queue_list(Read read, Done done);
  void work();
  bool await_work(std::unique_lock<std::mutex>& lock);
  void sweep_if_due();
  void poll_if_due();
  void repeat_waiting(const std::set<std::string>& client_ids);
  std::vector<client_work> take_batch();
  void run_first(std::vector<operation> all);
  void report(const absl::Status& failure);

  // -- batch.cpp --
  static void add_to_batch(operation o, client_work& to);
  void execute(std::vector<client_work> batch);
  void apply(std::vector<client_work> batch, snapshot from, clock::time_point loaded_at,
             bool confirmed);
  std::vector<client_state> recall_offers(const std::vector<client_work>& batch);
  void perform_all(client_work& w, client_state& c, const snapshot& from, const context& x,
                   clock::time_point loaded_at);
  void fail(std::vector<client_work> batch, const absl::Status& why);
  void prune_caches(int64_t now_ms);
  void announce(const client_state& c, batch_output& out);
  void respond(client_state& c, client_work& w, bool confirmed);
  void offer_next(const client_state& c, const client_work& w, batch_output& out);
  void send(batch_output out);

  const std::unique_ptr<command_store> store_;
  host& host_;

  mutable std::mutex mutex_;
  std::condition_variable has_work_, is_idle_;
  enum class phase : uint8_t { starting, running, draining, stopped };
  std::atomic<phase> phase_ = phase::starting;
  std::deque<operation> queue_;
  size_t queued_bytes_ = 0;
  std::vector<operation> delayed_;
  clock::time_point delayed_due_ = clock::time_point::max();
  std::deque<std::function<void()>> lists_;   // one runs before each batch
  std::set<std::string> finished_elsewhere_;  // clients
  bool idle_ = true;
  totals totals_;

  // These belong to the thread.
  std::multimap<std::pair<std::string, std::string>, operation> waiting_;  // by client and ID
  std::map<std::string, full_queue> full_queues_;                          // by client
  int64_t prune_at_ms_ = 0;                                                // by the store's clock
  key_cache keys_;
  std::map<std::string, Record> offered_;  // by client; only with a shared store
  struct load_time {
    clock::time_point began = {}, ended = {};
    int64_t now_ms = 0;  // by the store's clock, between the two
  } last_load_;
  clock::time_point sweep_at_, poll_at_, reread_at_, resume_at_, log_at_;
  bool load_was_slow_ = false;
  std::thread thread_;
};

}  // namespace dunlin::command
