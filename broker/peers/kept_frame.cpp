#include "broker/peers/kept_frame.hpp"

#include <algorithm>
#include <numeric>

#include "base/bytes.hpp"
#include "broker/core/forwarded.hpp"
#include "broker/core/incoming.hpp"
#include "broker/core/session_copy.hpp"

namespace dunlin {
namespace {

constexpr uint8_t kept_frame_version = 1;
constexpr uint64_t then_ms = 1;  // any time: only the difference counts

bool age_published(std::string_view body, uint64_t by_ms, bool follows, std::string& out) {
  for (core::forwarded m; !body.empty(); core::append_forwarded(*m.msg, m, then_ms + by_ms, out)) {
    if (!core::take_forwarded(body, then_ms, m)) return false;
    // If its session has ended with the process, it should not follow the client hours later.
    m.sole_receiver = m.sole_receiver && follows;
  }
  return true;
}

bool age_queued(std::string_view body, uint64_t by_ms, std::string& out) {
  for (core::copied m; !body.empty(); core::append_copied(m, then_ms + by_ms, out))
    if (!core::take_copied(body, then_ms, m)) return false;
  return true;
}

}  // namespace

uint32_t kept_frame::messages() const {
  const auto& counts = header.messages().count();
  return std::accumulate(counts.begin(), counts.end(), uint32_t{0});
}

std::string to_record(const kept_frame& f) {
  std::string record;
  put_number(record, kept_frame_version);
  put_number(record, f.made_ms);
  put_number(record, f.receiver);
  put_string(record, f.header.SerializeAsString());
  record += f.body;
  return record;
}

std::optional<kept_frame> from_record(std::string_view record, int64_t now_ms, uint64_t receiver,
                                      bool follows) {
  byte_reader in{record};
  if (in.number<uint8_t>() != kept_frame_version) return {};
  const int64_t made_ms = std::min(in.number<int64_t>(), now_ms);
  const uint64_t age_ms = static_cast<uint64_t>(now_ms) - static_cast<uint64_t>(made_ms);
  const bool same_process = in.number<uint64_t>() == receiver;
  const std::string_view header = in.string();
  kept_frame f{{}, {}, now_ms, receiver};
  if (!in.whole() || !f.header.ParseFromArray(header.data(), static_cast<int>(header.size())))
    return {};
  if (f.header.has_messages()) f.header.mutable_messages()->set_part(no_part);
  if (f.header.has_messages() && follows) f.header.mutable_messages()->set_late(true);
  const bool whole = f.header.has_messages()
                         ? age_published(in.rest(), age_ms, same_process || follows, f.body)
                         : age_queued(in.rest(), age_ms, f.body);
  if (!whole) return {};
  return f;
}

proto::Answers answers_to(const kept_frame& f, bool taken) {
  const proto::Messages& all = f.header.messages();
  std::string_view body = f.body;
  proto::Answers a;
  core::forwarded m;
  for (int i = 0; i < all.batch_size(); ++i) {
    a.add_part(all.part());
    a.add_batch(all.batch(i));
    for (uint32_t n = all.count(i); !taken && n > 0 && core::take_forwarded(body, then_ms, m);
         --n) {
      if (m.slot == core::incoming::no_slot) continue;
      auto& refusal = *a.add_refusal();
      refusal.set_answer(static_cast<uint32_t>(i));
      refusal.set_slot(m.slot);
      refusal.set_code(static_cast<uint32_t>(mqtt::reason::quota_exceeded));
    }
  }
  return a;
}

}  // namespace dunlin
