#include "rules/inbound/verdict.hpp"

#include <algorithm>
#include <utility>

#include "rules/inbound/command_properties.hpp"
#include "rules/mapping.hpp"
#include "rules/record.hpp"
#include "rules/retry.hpp"

namespace dunlin::rules {
namespace {

// The record has the queue's topic, the body, and all properties, tag and keys as user properties.
dead_letter letter_of(const queue_message& m, const proto::Rule& r, std::string reason,
                      int64_t now_ms) {
  device_message d;
  d.topic = r.queue();
  d.payload = m.body;
  d.client_id = m.message_id;
  d.qos = 1;
  d.born_ms = m.born_ms;
  // Kafka's headers may be longer than a record's properties.
  const auto cut = [](std::string_view text) { return text.substr(0, UINT16_MAX); };
  for (const auto& [name, value] : m.properties)
    d.user_properties.emplace_back(cut(name), cut(value));
  if (!m.tag.empty()) d.user_properties.emplace_back("TAGS", m.tag);
  for (const auto& key : m.keys) d.user_properties.emplace_back("KEYS", key);
  dead_letter letter{now_ms, 0, std::move(reason), {}};
  append_record(d, letter.record);
  return letter;
}

// Longer with each attempt, so that the node can recover.
std::chrono::milliseconds delay_of(const queue_message& m, const proto::Rule& r) {
  return retry_wait(r, m.attempt, std::chrono::seconds(1));
}

}  // namespace

void undelivered::discard(std::optional<failed_command> receipt, queue_message m) {
  if (receipt) receipts.push_back(std::move(*receipt));
  discarded.push_back(std::move(m));
}

void undelivered::add_expired(queue_message m, const proto::Rule& r) {
  ++expired;
  auto receipt = receipt_for(m, r, failed_command::kind::expired, "");
  discard(std::move(receipt), std::move(m));
}

void undelivered::add_dead(std::optional<failed_command> receipt, queue_message m,
                           const proto::Rule& r, std::string reason, int64_t now_ms) {
  auto letter = letter_of(m, r, std::move(reason), now_ms);
  dead.push_back({std::move(m), std::move(letter), std::move(receipt)});
}

std::vector<failed_command> undelivered::take_receipts(dead_letter_count kept,
                                                       const proto::Rule& r) {
  std::vector<failed_command> all = std::exchange(receipts, {});
  for (dead_delivery& d : dead) {
    const bool fits = kept.has_room(r) || d.message.is_letter;
    if (fits) kept.add(d.letter);
    if (!d.receipt) continue;
    if (!fits && d.message.attempt > 1 && d.message.attempt != inbound_attempts_max) continue;
    all.push_back(std::move(*d.receipt));
    d.receipt.reset();
  }
  return all;
}

std::vector<queue_message> undelivered::take_returning(const proto::Rule& r, int64_t now_ms) {
  std::vector<queue_message> back;
  for (queue_message& m : std::exchange(discarded, {})) {
    if (m.attempt >= inbound_attempts_max)
      add_dead(std::nullopt, std::move(m), r,
               "it has expired or no device receives it, and a rule does not accept the receipts",
               now_ms);
    else
      back.push_back(std::move(m));
  }
  for (dead_delivery& d : std::exchange(dead, {})) {
    if (d.message.attempt >= inbound_attempts_max)
      dead.push_back(std::move(d));
    else
      back.push_back(std::move(d.message));
  }
  return back;
}

void check_body(queue_message& m, const proto::Rule& r) {
  if (const auto mark = std::ranges::find(m.properties, unreadable_property, &property::first);
      mark != m.properties.end())
    m.unreadable = mark->second;
  else if (!m.unreadable.empty() && !r.topic().empty())
    m.properties.emplace_back(unreadable_property, m.unreadable);
}

sorted_batch sort_out(std::vector<queue_message> messages, const proto::Rule& r, int64_t now_ms) {
  sorted_batch b;
  for (auto& m : messages) {
    if (expired(m, now_ms)) {
      b.failed.add_expired(std::move(m), r);
      continue;
    }
    check_body(m, r);
    auto mapped =
        m.unreadable.empty() ? from_queue(m, r.topic(), now_ms) : unmappable{m.unreadable};
    if (auto* fault = std::get_if<unmappable>(&mapped)) {
      auto receipt = receipt_for(m, r, failed_command::kind::invalid, fault->reason);
      b.failed.add_dead(std::move(receipt), std::move(m), r, std::move(fault->reason), now_ms);
    } else {
      b.inject.push_back(std::move(std::get<inbound_message>(mapped)));
      // A message for one client is never retained.
      const inbound_message& made = b.inject.back();
      m.retained = made.retain && !second_topic(made.topic).starts_with("/p2p/");
      // The broker counts its lifetime from now at the latest, and judge() must agree.
      if (made.expiry_s && (m.born_ms <= 0 || m.born_ms > now_ms)) m.born_ms = now_ms;
      b.injected.push_back(std::move(m));
    }
  }
  return b;
}

verdict judge(std::vector<queue_message> injected, const std::vector<injection>& results,
              const proto::Rule& r, int64_t now_ms) {
  verdict v;
  for (size_t i = 0; i < injected.size(); ++i) {
    auto& m = injected[i];
    // A message without a result is delivered again.
    auto result = i < results.size() ? results[i] : injection::refused;
    if (result == injection::no_receiver && expired(m, now_ms)) {  // it has waited in the broker
      v.failed.add_expired(std::move(m), r);
      continue;
    }
    if (result == injection::no_receiver && m.retained) result = injection::met;  // it is stored
    switch (result) {
      case injection::met:
        ++v.met;
        v.ack.push_back(std::move(m));
        break;
      case injection::partial:  // a retry would repeat it for those that have it
        ++v.met;
        ++v.refused;
        v.ack.push_back(std::move(m));
        break;
      case injection::rejected: {
        ++v.refused;
        auto receipt = receipt_for(m, r, failed_command::kind::dropped, "refused");
        v.failed.add_dead(std::move(receipt), std::move(m), r,
                          "every receiver has refused it: its queue or spool is "
                          "full, or the message is too large",
                          now_ms);
        break;
      }
      case injection::no_receiver: {
        ++v.no_receiver;
        auto receipt = receipt_for(m, r, failed_command::kind::dropped, "no_receiver");
        if (r.unroutable() == proto::Rule::ACK) {
          v.failed.discard(std::move(receipt), std::move(m));
        } else {
          v.failed.add_dead(std::move(receipt), std::move(m), r, "no device receives it", now_ms);
        }
        break;
      }
      case injection::invalid: {  // retries would only hold up the acknowledgements behind it
        constexpr const char* why =
            "its topic is not valid, or it exceeds "
            "limits.packet_bytes_max or limits.topic_bytes_max";
        auto receipt = receipt_for(m, r, failed_command::kind::invalid, why);
        v.failed.add_dead(std::move(receipt), std::move(m), r, why, now_ms);
        break;
      }
      case injection::refused:  // it has no receipt, since some receivers may have it
        ++v.refused;
        if (m.attempt >= inbound_attempts_max) {
          v.failed.add_dead(std::nullopt, std::move(m), r,
                            "refused " + std::to_string(inbound_attempts_max) + " times", now_ms);
        } else {
          auto delay = delay_of(m, r);
          v.nack.push_back({std::move(m), delay});
        }
    }
  }
  return v;
}

std::vector<nack_delivery> give_back(std::vector<queue_message> injected, const proto::Rule& r) {
  std::vector<nack_delivery> all;
  for (auto& m : injected) {
    auto delay = delay_of(m, r);
    all.push_back({std::move(m), delay});
  }
  return all;
}

}  // namespace dunlin::rules
