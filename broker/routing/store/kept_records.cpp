#include "broker/routing/store/kept_records.hpp"

#include <string>
#include <utility>

#include "broker/routing/store/records.hpp"

namespace dunlin::store {
namespace {

constexpr uint8_t version = 1;
enum kind : char { retained = 'r', delayed = 'd', will = 'w', orphan = 'o' };

std::string key_of(kind k, std::string_view rest) {
  std::string key(1, k);
  key += rest;
  return key;
}
std::string key_of(kind k, uint64_t number) {
  std::string key(1, k);
  put_key_number(key, number);
  return key;
}

change put(std::string key, std::string value) {
  return {kept_family, std::move(key), std::move(value)};
}
change remove(std::string key) {
  return {.in = kept_family, .key = std::move(key), .removes = true};
}

std::string will_value(std::string_view client_id, const core::will& w, int64_t clock_ms) {
  std::string value;
  put_number(value, version);
  put_string(value, client_id);
  put_number(value, w.delay_s);
  put_number(value, static_cast<uint8_t>(w.expiry_s.has_value()));
  put_number(value, w.expiry_s.value_or(0));
  append_message(*w.msg, clock_ms, value);
  put_string(value, w.author.view());  // the records of version 0.3 end before it
  return value;
}

}  // namespace

change put_retained(const mqtt::message& m, int64_t clock_ms) {
  std::string value;
  put_number(value, version);
  append_message(m, clock_ms, value);
  return put(key_of(retained, m.topic()), std::move(value));
}
change forget_retained(std::string_view topic) { return remove(key_of(retained, topic)); }

change put_delayed(uint64_t number, uint64_t due_ms, const core::publisher& from,
                   const mqtt::message& m, int64_t clock_ms) {
  std::string value;
  put_number(value, version);
  put_number(value, static_cast<int64_t>(due_ms) + clock_ms);
  put_number(value, static_cast<uint8_t>(from.what));
  put_string(value, from.client_id.view());
  append_message(m, clock_ms, value);
  if (!from.user_name.empty() || !from.author.empty()) put_string(value, from.user_name.view());
  if (!from.author.empty()) put_string(value, from.author.view());
  return put(key_of(delayed, number), std::move(value));
}
change remove_delayed(uint64_t number) { return remove(key_of(delayed, number)); }

change put_will(std::string_view client_id, const core::will& w, int64_t clock_ms) {
  return put(key_of(will, client_id), will_value(client_id, w, clock_ms));
}
change remove_will(std::string_view client_id) { return remove(key_of(will, client_id)); }
bool is_orphan(const kept_will& w) { return w.key[0] == orphan; }
bool is_orphan(const change& c) { return c.in == kept_family && c.key[0] == orphan; }
void make_orphan(uint64_t number, kept_will& w, int64_t clock_ms, std::vector<change>& out) {
  if (is_orphan(w)) return;
  out.push_back(remove(std::exchange(w.key, key_of(orphan, number))));
  out.push_back(put_orphan(w, clock_ms));
}
change put_orphan(const kept_will& w, int64_t clock_ms) {
  std::string value = will_value(w.client_id, w.what, clock_ms);
  put_number(value, w.due_ms);
  put_number(value, static_cast<uint8_t>(w.was_lost));
  return put(w.key, std::move(value));
}
change remove_orphan(const kept_will& w) { return remove(w.key); }

bool read_kept(std::string_view key, std::string_view value, int64_t clock_ms,
               kept_messages& into) {
  byte_reader in{value};
  if (key.empty() || in.number<uint8_t>() != version) return false;
  mqtt::message_ptr msg;
  if (key[0] == retained) {
    msg = take_message(in, clock_ms);
    into.retained.push_back(msg);
  } else if (key[0] == delayed && key.size() == 9) {
    delayed_message d{.number = key_number(key), .due_ms = in.number<int64_t>()};
    d.from.what = static_cast<core::publisher::kind>(in.number<uint8_t>());
    d.from.client_id = core::shared_text(in.string());
    d.msg = msg = take_message(in, clock_ms);
    if (!in.rest().empty()) d.from.user_name = core::shared_text(in.string());
    if (!in.rest().empty()) d.from.author = core::shared_text(in.string());
    into.delayed.push_back(std::move(d));
  } else if (key[0] == will || key[0] == orphan) {
    kept_will w;
    w.client_id = in.string();
    w.key = key;
    w.what.delay_s = in.number<uint32_t>();
    const bool expires = in.number<uint8_t>();
    const auto expiry_s = in.number<uint32_t>();
    if (expires) w.what.expiry_s = expiry_s;
    w.what.msg = msg = take_message(in, clock_ms);
    if (!in.rest().empty()) w.what.author = core::shared_text(in.string());
    if (!in.rest().empty()) {
      w.due_ms = in.number<int64_t>();
      w.was_lost = in.number<uint8_t>() != 0;
    }
    into.wills.push_back(std::move(w));
  }
  return msg && in.whole();
}

}  // namespace dunlin::store
