#include "broker/peers/confirmations.hpp"

#include <utility>

namespace dunlin {
namespace {

constexpr uint64_t look_every_ms = 10;

}  // namespace

void confirmations::confirm_after(std::weak_ptr<const proto::Transfer> step, uint64_t serial) {
  due_.emplace(serial, std::move(step));
  net::reactor& home = parts_.self.home();
  if (!timer_.armed()) home.timers().set(timer_, home.now_ms() + look_every_ms);
}

void confirmations::look() {
  proto::Frame f;
  std::erase_if(due_, [&f](const auto& d) {
    if (d.second.lock()) return false;
    f.mutable_answers()->add_confirmed(d.first);
    return true;
  });
  net::reactor& home = parts_.self.home();
  if (!due_.empty()) home.timers().set(timer_, home.now_ms() + look_every_ms);
  if (!f.has_answers() || !parts_.node.disk) return;
  // Also when the disk fails: the sessions have the messages, and they would only come twice.
  parts_.node.disk->write(
      {}, [this, &home, f](bool) { home.post([this, f = f]() mutable { link_.theirs.send(f); }); });
}

}  // namespace dunlin
