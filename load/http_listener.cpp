#include "load/http_listener.hpp"

#include "broker/api/http/server.hpp"
#include "broker/config/value.hpp"

namespace dunlin::load {

std::string http_listener::start(const std::string& address, const char* method, const char* path,
                                 handler h) {
  if (!configuration::parse_address(address)) return address + ": write it as IP:PORT";
  api::router routes;
  routes.add(method, path, api::right::none, [h = std::move(h)](const api::request& r) {
    const auto text = h(r.body);
    return api::respond_with(api::text_response(text ? 200 : 400, text.value_or("invalid body\n")));
  });
  proto::Http config;
  config.set_address(address);
  auto started = api::http_server::start(config, std::move(routes));
  if (!started.ok()) return std::string(started.status().message());
  server_ = std::move(*started);
  return {};
}

}  // namespace dunlin::load
