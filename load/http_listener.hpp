// An HTTP server with one route, on a thread of its own. Used for --metrics and --verify-webhook.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace dunlin::api {
class http_server;
}

namespace dunlin::load {

class http_listener {
 public:
  // Returns the response's text, or nothing for status 400.
  using handler = std::function<std::optional<std::string>(const std::string& body)>;

  // Returns what is wrong.
  std::string start(const std::string& address, const char* method, const char* path, handler h);
  void stop() { server_.reset(); }

 private:
  std::shared_ptr<api::http_server> server_;
};

}  // namespace dunlin::load
