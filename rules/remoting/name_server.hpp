// The entries of rocketmq.name_servers, and the namespace of topics and groups. Pure.
//
//   parse_name_server("mq1:9876")                            // {"mq1:9876", ""}
//   parse_name_server("http://MQ_INST_1_a.mq.example:80")    // {"MQ_INST_1_a.mq.example:80",
//                                                            //  "MQ_INST_1_a"}
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/host_port.hpp"
#include "proto/config.pb.h"

namespace dunlin::rules::remoting {

struct name_server {
  std::string address;   // host:port
  std::string instance;  // of Alibaba Cloud, which is the namespace; empty: none
};

// The console of Alibaba Cloud prints http:// before an endpoint, although it speaks no HTTP.
inline std::optional<name_server> parse_name_server(std::string_view text) {
  if (constexpr std::string_view scheme = "http://"; text.starts_with(scheme))
    text.remove_prefix(scheme.size());
  const auto parts = split_host_port(text);
  if (!parts || parts->host.empty()) return std::nullopt;
  const auto in_host = [ipv6 = text.starts_with('[')](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' ||
           c == '-' || c == '_' || (ipv6 && c == ':');
  };
  uint16_t port = 0;
  const std::string_view digits = parts->port;
  const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), port);
  if (read.ptr != digits.data() + digits.size() || port == 0 ||
      !std::ranges::all_of(parts->host, in_host))
    return std::nullopt;
  const size_t dot = parts->host.find('.');
  const bool hosted = parts->host.starts_with("MQ_INST_") && dot != std::string_view::npos;
  return name_server{std::string(text), std::string(parts->host.substr(0, hosted ? dot : 0))};
}

inline std::string namespace_of(const proto::Rocketmq& options) {
  std::string name = options.namespace_();
  for (const auto& entry : options.name_servers())
    if (const auto server = parse_name_server(entry); server && name.empty())
      name = server->instance;
  return name;
}

// The name of a topic or group on the wire.
inline std::string in_namespace(const std::string& name_space, const std::string& name) {
  return name_space.empty() || name.starts_with(name_space + '%') ? name : name_space + '%' + name;
}

}  // namespace dunlin::rules::remoting
