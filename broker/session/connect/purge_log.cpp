#include "broker/session/connect/purge_log.hpp"

#include <memory>
#include <string>
#include <utility>

#include "base/log.hpp"

namespace dunlin {
namespace {

class purge_count {
 public:
  explicit purge_count(std::string_view client_id) : client_id_(client_id) {}
  purge_count(const purge_count&) = delete;
  purge_count& operator=(const purge_count&) = delete;
  ~purge_count() { log_purge(client_id_, messages_); }

  void add() { ++messages_; }

 private:
  std::string client_id_;
  uint64_t messages_ = 0;
};

}  // namespace

void log_purge(std::string_view client_id, uint64_t messages) {
  if (messages > 0)
    log::warn("messages_purged", {{"client_id", client_id}, {"messages", messages}});
}

std::function<bool(const mqtt::message&)> with_purge_log(
    std::string_view client_id, std::function<bool(const mqtt::message&)> is_wanted) {
  return [count = std::make_shared<purge_count>(client_id),
          is_wanted = std::move(is_wanted)](const mqtt::message& m) {
    if (is_wanted(m)) return true;
    count->add();
    return false;
  };
}

}  // namespace dunlin
