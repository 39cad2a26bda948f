// Loads the certificates of listeners again when their files change.
//
// The node has one. It runs a thread, if there is a listener with TLS, since reading a large CRL
// would delay the clients of a reactor. The thread calls stat() twice a second: inotify would not
// see that Kubernetes replaces the files of a secret behind symbolic links.
//
//   certificate_watcher w;  w.start(transports);  ...  w.stop();
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "net/transport.hpp"

namespace dunlin::net {

// Loads the certificates again now and logs the result. False when a file is wrong: the former
// certificates stay in use.
bool reload_certificates(transport& t, std::vector<tls_fault>& wrong);

class certificate_watcher {
 public:
  // The thread calls `reloaded` after it has loaded new files.
  explicit certificate_watcher(std::function<void()> reloaded = [] {})
      : reloaded_(std::move(reloaded)) {}
  ~certificate_watcher() { stop(); }
  void start(const std::vector<transport_ptr>& all);
  void stop();

 private:
  void run();

  const std::function<void()> reloaded_;
  std::vector<transport_ptr> watched_;
  std::mutex mutex_;
  std::condition_variable wake_;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace dunlin::net
