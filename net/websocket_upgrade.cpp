#include "net/websocket_upgrade.hpp"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <boost/asio/buffer.hpp>
#include <boost/beast/core/string.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/rfc7230.hpp>

#include "base/crypto.hpp"

namespace dunlin::net {
namespace {

namespace beast = boost::beast;
namespace http = boost::beast::http;
using request = http::request<http::empty_body>;

std::string_view view(beast::string_view s) { return {s.data(), s.size()}; }

upgrade_answer refuse(websocket_refusal why, std::string_view status, std::string_view text,
                      std::string_view more_headers = {}) {
  std::string r = "HTTP/1.1 " + std::string(status) +
                  "\r\nServer: dunlin\r\nContent-Type: text/plain; charset=utf-8\r\n"
                  "Connection: close\r\nContent-Length: " +
                  std::to_string(text.size() + 1) + "\r\n";
  r.append(more_headers).append("\r\n").append(text).append("\n");
  return {why, std::move(r)};
}

bool has_token(beast::string_view list, beast::string_view token) {
  return http::token_list{list}.exists(token);
}

// RFC 6455 4.2.2: base64 of the SHA-1 of the key and this text.
std::string accept_of(std::string_view key) {
  const std::string text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
  unsigned char digest[SHA_DIGEST_LENGTH];
  EVP_Digest(text.data(), text.size(), digest, nullptr, EVP_sha1(), nullptr);
  return crypto::to_base64({reinterpret_cast<const char*>(digest), sizeof digest});
}

bool good_key(std::string_view key) {  // 16 bytes in base64
  if (key.size() != 24 || key.substr(22) != "==") return false;
  return key.substr(0, 22).find_first_not_of(
             "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/") ==
         std::string_view::npos;
}

// The subprotocol for the answer: the first that the client names and that carries MQTT.
std::string_view chosen_subprotocol(const request& r) {
  const auto offered = r.equal_range(http::field::sec_websocket_protocol);
  for (auto it = offered.first; it != offered.second; ++it)
    for (const auto& token : http::token_list{it->value()}) {
      if (beast::iequals(token, "mqtt")) return "mqtt";
      if (beast::iequals(token, "mqttv3.1")) return "mqttv3.1";
    }
  return {};
}

// Many clients ask for "/" unless they are told otherwise. They get it where the operator has chosen
// no path.
bool is_path(std::string_view target, std::string_view path) {
  target = target.substr(0, target.find('?'));
  return target == path || (target == "/" && path == "/mqtt");
}

upgrade_answer answer(const request& r, const upgrade_rules& rules) {
  const std::string url = "this is an MQTT listener over WebSocket; use ws://HOST:PORT" +
                          std::string(rules.path) + " (wss:// with TLS) and an MQTT client";
  if (!has_token(r[http::field::upgrade], "websocket"))
    return refuse(websocket_refusal::not_websocket, "426 Upgrade Required", url,
                  "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");
  if (r.method() != http::verb::get || r.version() != 11 ||
      !has_token(r[http::field::connection], "upgrade"))
    return refuse(websocket_refusal::malformed, "400 Bad Request",
                  "a WebSocket begins with GET, HTTP/1.1 and Connection: Upgrade");
  if (!is_path(view(r.target()), rules.path))
    return refuse(websocket_refusal::path, "404 Not Found", "no such path; " + url);
  if (view(r[http::field::sec_websocket_version]) != "13")
    return refuse(websocket_refusal::version, "426 Upgrade Required",
                  "only WebSocket version 13 is supported",
                  "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n");
  const std::string_view key = view(r[http::field::sec_websocket_key]);
  if (!good_key(key))
    return refuse(websocket_refusal::malformed, "400 Bad Request",
                  "Sec-WebSocket-Key is not 16 bytes in base64");
  const std::string_view subprotocol = chosen_subprotocol(r);
  const bool offers_any = r.count(http::field::sec_websocket_protocol) > 0;
  if (subprotocol.empty() && (offers_any || rules.subprotocol_required))
    return refuse(websocket_refusal::subprotocol, "400 Bad Request",
                  "the client must offer Sec-WebSocket-Protocol: mqtt");
  std::string response =
      "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
      "Sec-WebSocket-Accept: ";
  response.append(accept_of(key));
  if (!subprotocol.empty()) response.append("\r\nSec-WebSocket-Protocol: ").append(subprotocol);
  response.append("\r\n\r\n");
  return {websocket_refusal::none, std::move(response)};
}

}  // namespace

upgrade_answer answer_upgrade(std::string_view head, const upgrade_rules& rules) {
  http::request_parser<http::empty_body> parser;
  parser.header_limit(websocket_head_bytes_max);
  parser.skip(true);  // what follows the head are frames, no body
  beast::error_code ec;
  parser.put(boost::asio::const_buffer(head.data(), head.size()), ec);
  if (ec || !parser.is_header_done())
    return refuse(
        websocket_refusal::malformed, "400 Bad Request",
        "this is not HTTP: " + (ec ? ec.message() : std::string("the request head is malformed")));
  return answer(parser.get(), rules);
}

upgrade_answer refuse_too_large() {
  return refuse(websocket_refusal::too_large, "431 Request Header Fields Too Large",
                "the request head is over " + std::to_string(websocket_head_bytes_max) + " bytes");
}

}  // namespace dunlin::net
