#include "broker/operate/history/store.hpp"

#include <cstring>

#include "base/bytes.hpp"
#include "base/crypto.hpp"

namespace dunlin::operate {
namespace {

// In their stored order. Add new ones at the end.
constexpr std::string history_event::*history_texts[] = {
    &history_event::what,      &history_event::reason,     &history_event::detail,
    &history_event::client_id, &history_event::message_id, &history_event::topic,
    &history_event::node,      &history_event::channel_id};

}  // namespace

history_key history_key_of(std::string_view id) {
  history_key key{};
  std::memcpy(key.data(), crypto::sha256(id).data(), key.size());
  return key;
}

std::string encode_history_event(const history_event& e) {
  constexpr size_t text_bytes_max = 1024, usual_bytes = 200;
  std::string out;
  out.reserve(usual_bytes);
  put_number(out, e.at_us);
  put_number(out, e.level);
  put_number(out, e.count);
  for (const auto text : history_texts)
    put_string(out, std::string_view(e.*text).substr(0, text_bytes_max));
  return out;
}

history_event decode_history_event(std::string_view bytes) {
  byte_reader in(bytes);
  history_event e;
  e.at_us = in.number<int64_t>();
  e.level = in.number<history_level>();
  e.count = in.number<uint64_t>();
  for (const auto text : history_texts) e.*text = in.string();
  return e;
}

}  // namespace dunlin::operate
