#include "cluster/resolver.hpp"

#include <absl/strings/str_cat.h>
#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include "base/host_port.hpp"
#include "base/log.hpp"

namespace dunlin::cluster {
namespace {

std::string to_text(const addrinfo& a) {
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (::getnameinfo(a.ai_addr, a.ai_addrlen, host, sizeof host, port, sizeof port,
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return {};
  return a.ai_family == AF_INET6 ? absl::StrCat("[", host, "]:", port)
                                 : absl::StrCat(host, ":", port);
}

absl::StatusOr<addresses> ask_system(const std::string& seed, int flags) {
  const auto parts = split_host_port(seed);
  if (!parts) return absl::InvalidArgumentError("it has no port");
  const std::string host(parts->host), port(parts->port);
  addrinfo hints{}, *all = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  if (const int rc = ::getaddrinfo(host.c_str(), port.c_str(), &hints, &all); rc != 0)
    return absl::NotFoundError(rc == EAI_SYSTEM ? std::strerror(errno) : ::gai_strerror(rc));
  addresses out;
  for (const addrinfo* a = all; a != nullptr; a = a->ai_next) {
    std::string text = to_text(*a);
    if (!text.empty() && std::find(out.begin(), out.end(), text) == out.end())
      out.push_back(std::move(text));
  }
  ::freeaddrinfo(all);
  return out;
}

}  // namespace

absl::StatusOr<addresses> look_up(const std::string& seed) { return ask_system(seed, 0); }

struct resolver::shared : std::enable_shared_from_this<resolver::shared> {
  struct question {
    std::string seed;
    found f;
  };

  void run() {
    ::pthread_setname_np(::pthread_self(), "resolver");
    std::unique_lock lock(mutex);
    for (;;) {
      wake.wait(lock, [this] { return ended || !questions.empty(); });
      if (ended) return;
      const std::string seed = questions.front().seed;
      lock.unlock();
      auto result = look_up(seed);
      lock.lock();
      if (ended) return;
      tell(seed, std::string(result.status().message()));
      const addresses all = result.ok() ? *std::move(result) : addresses();
      for (question& q : questions)
        if (q.seed == seed) answer(std::move(q.f), all);
      std::erase_if(questions, [&](const question& q) { return q.seed == seed; });
    }
  }
  void answer(found f, addresses all) {
    reactor.post([me = shared_from_this(), f = std::move(f), all = std::move(all)] {
      if (!me->ended) f(all);
    });
  }
  void tell(const std::string& seed, const std::string& why) {
    if (std::exchange(told[seed], why) == why || why.empty()) return;
    log::warn("seed_not_found",
              {{"seed", seed},
               {"why", why},
               {"hint", "the node keeps trying to resolve it; see cluster.seeds"}});
  }

  explicit shared(net::reactor& r) : reactor(r) {}

  net::reactor& reactor;
  std::function<absl::StatusOr<addresses>(const std::string&)> look_up;
  std::mutex mutex;  // of all below
  std::condition_variable wake;
  std::deque<question> questions;           // the thread is at the first one
  std::map<std::string, std::string> told;  // why a seed was not found
  bool ended = false;  // written on the reactor's thread, which may read it without the mutex
};

resolver::resolver(net::reactor& r,
                   std::function<absl::StatusOr<addresses>(const std::string&)> look_up)
    : shared_(std::make_shared<shared>(r)) {
  shared_->look_up = std::move(look_up);
}

resolver::~resolver() {
  std::lock_guard lock(shared_->mutex);
  shared_->ended = true;
  shared_->questions.clear();
  shared_->wake.notify_one();
}

void resolver::resolve(const std::string& seed, found f) {
  if (auto numeric = ask_system(seed, AI_NUMERICHOST); numeric.ok())
    return shared_->answer(std::move(f), *std::move(numeric));
  std::lock_guard lock(shared_->mutex);
  shared_->questions.push_back({seed, std::move(f)});
  shared_->wake.notify_one();
  // Detached, because the end of the node must not wait for a name server that does not answer.
  if (!std::exchange(runs_, true)) std::thread([s = shared_] { s->run(); }).detach();
}

}  // namespace dunlin::cluster
