#include "load/rule_log.hpp"

#include <algorithm>
#include <boost/json/parse.hpp>

#include "base/crypto.hpp"
#include "load/clock.hpp"
#include "load/message.hpp"

namespace dunlin::load {
namespace {

const boost::json::value* member(const boost::json::value& of, const char* name) {
  return of.is_object() ? of.get_object().if_contains(name) : nullptr;
}

std::string_view text_member(const boost::json::value& of, const char* name) {
  const auto* found = member(of, name);
  if (found == nullptr || !found->is_string()) return {};
  return {found->get_string().data(), found->get_string().size()};
}

}  // namespace

rule_log::rule_log(const options& o, run_state& state)
    : options_(o), state_(state), publishers_(size_t(o.workers) * o.publishers) {}

void rule_log::note(std::string_view payload) {
  const auto s = read_stamp(payload);
  if (!s || s->run - state_.run_id >= options_.workers || s->publisher >= options_.publishers) {
    ++foreign_;
    return;
  }
  const uint32_t from = s->run - state_.run_id;
  if (!publishers_[size_t(from) * options_.publishers + s->publisher].got(s->sequence)) return;
  state_.from_rule.fetch_add(1, std::memory_order_release);
  wrong_size_ += payload.size() != options_.payload_bytes;
  const uint64_t sent = s->time_ns + state_.clock_offsets.at(from);
  if (state_.now >= phase::publish && state_.times.counts(sent))
    latency_.add(std::max(now_ns(), sent) - sent);
}

bool rule_log::note_batch(std::string_view json) {
  boost::system::error_code error;
  const boost::json::value batch = boost::json::parse({json.data(), json.size()}, error);
  const auto* messages = member(batch, "messages");
  if (messages == nullptr || !messages->is_array()) return member(batch, "events") != nullptr;
  for (const boost::json::value& m : messages->get_array()) {
    if (const std::string_view encoded = text_member(m, "payloadBase64"); !encoded.empty()) {
      note(crypto::from_base64(encoded).value_or(""));
    } else {
      note(text_member(m, "payload"));
    }
  }
  return true;
}

}  // namespace dunlin::load
