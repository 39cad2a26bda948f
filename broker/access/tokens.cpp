#include "broker/access/tokens.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/crypto.hpp"

namespace dunlin::access {

namespace {

constexpr size_t mac_bytes = 32;

// Not the secret itself, which signs client IDs as well.
std::string mac_of(std::string_view payload, std::string_view secret) {
  return crypto::hmac_sha256(crypto::hmac_sha256(secret, "token"), payload);
}

// Takes the text before `end` off the front; all of it when there is no `end`.
std::string_view take_field(std::string_view& text, char end) {
  const auto part = text.substr(0, text.find(end));
  text.remove_prefix(std::min(text.size(), part.size() + 1));
  return part;
}

}  // namespace

// The parts are separated by zeros, which no topic has.
std::string make_token(const token& t, std::string_view secret) {
  std::string payload = std::to_string(t.end_s);
  payload.append(1, '\0').append(t.subscribe ? "R" : "").append(t.publish ? "W" : "");
  payload.append(1, '\0').append(crypto::to_base64(crypto::random_bytes(9)));
  for (const auto& filter : t.filters) payload.append(1, '\0').append(filter);
  return crypto::to_base64(mac_of(payload, secret) + payload);
}

std::optional<token> read_token(std::string_view text, std::string_view secret) {
  const auto bytes = crypto::from_base64(text);
  if (secret.empty() || !bytes || bytes->size() <= mac_bytes) return {};
  std::string_view rest = std::string_view(*bytes).substr(mac_bytes);
  if (!crypto::equal(std::string_view(*bytes).substr(0, mac_bytes), mac_of(rest, secret)))
    return {};
  token t;
  const auto end = take_field(rest, '\0'), actions = take_field(rest, '\0');
  std::from_chars(end.data(), end.data() + end.size(), t.end_s);
  t.subscribe = actions.find('R') != std::string_view::npos;
  t.publish = actions.find('W') != std::string_view::npos;
  t.id = take_field(rest, '\0');
  while (!rest.empty()) t.filters.emplace_back(take_field(rest, '\0'));
  return t;
}

tokens::fault tokens::log_in(std::string_view password, std::string_view secret, uint64_t now_ms) {
  if (password.empty()) return forged;
  while (!password.empty()) {
    const auto type = take_field(password, '|'), text = take_field(password, '|');
    if (const fault f = add(type, text, secret, now_ms); f != fine) return f;
  }
  return fine;
}

tokens::fault tokens::add(std::string_view type, std::string_view text, std::string_view secret,
                          uint64_t now_ms) {
  auto t = read_token(text, secret);
  if (!t || (type != "R" && type != "W" && type != "RW")) return forged;
  if (t->end_s * 1000 <= now_ms) return expired;
  const bool reads = type != "W", writes = type != "R";
  if ((reads && !t->subscribe) || (writes && !t->publish)) return other_action;
  t->subscribe = reads;
  t->publish = writes;
  std::erase_if(all_, [&](const one& o) { return o.type == type; });
  all_.push_back({std::string(type), std::move(*t)});
  return fine;
}

role_ptr tokens::role() const {
  role_lines lines{
      .name = "token", .any_client_id = true, .ends_connection = true, .p2p_by_wildcard = true};
  for (const one& o : all_)
    for (const auto& filter : o.what.filters)
      lines.rights.push_back(
          {.filter = filter, .publish = o.what.publish, .subscribe = o.what.subscribe});
  return std::make_shared<const access::role>(std::move(lines));
}

}  // namespace dunlin::access
