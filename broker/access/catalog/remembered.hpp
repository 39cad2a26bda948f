// What the operator's login service has answered lately, and whether it is worth asking. Pure.
//
//   remembered r;
//   if (const auto* a = r.fresh(key, now_ms)) return *a;
//   if (!r.may_ask(now_ms)) return r.known(key, now_ms);    // null: nobody knows the client
//   ...   r.answered(key, answer, now_ms);   or   r.failed(now_ms);
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "broker/access/catalog/service_reply.hpp"

namespace dunlin::catalog {

class remembered {
 public:
  static constexpr size_t answers_max = 100'000;   // of each kind; over: one of them goes
  static constexpr uint64_t refused_ms = 5'000;    // a refusal is not asked about again
  static constexpr uint64_t known_ms = 3'600'000;  // who came in so lately may do it without
  static constexpr uint32_t faults_in_row = 5;     // then the service is asked less often
  static constexpr uint64_t pause_max_ms = 30'000;

  const login_decision* fresh(const std::string& key, uint64_t now_ms) const {
    const entry* e = find(refused_, key);
    if (!e || now_ms >= e->at_ms + refused_ms) e = find(allowed_, key);
    if (!e) return nullptr;
    const uint64_t good_ms =
        e->what.answer.allow() ? e->what.answer.cache_s() * 1000ull : refused_ms;
    return now_ms < e->at_ms + good_ms ? &e->what : nullptr;
  }
  const login_decision* known(const std::string& key, uint64_t now_ms) const {
    const entry* e = find(allowed_, key);
    return e && now_ms < e->at_ms + known_ms ? &e->what : nullptr;
  }
  void answered(const std::string& key, login_decision a, uint64_t now_ms) {
    faults_ = 0;
    auto& to = a.answer.allow() ? allowed_ : refused_;
    (a.answer.allow() ? refused_ : allowed_).erase(key);
    if (to.size() >= answers_max && !to.contains(key)) to.erase(to.begin());
    to[key] = {std::move(a), now_ms};
  }
  // The service has responded, but with nothing that could replace the cached admission.
  void forget(const std::string& key) {
    faults_ = 0;
    allowed_.erase(key);
  }

  // False: it has failed some times in a row, and the next try is not due.
  bool may_ask(uint64_t now_ms) {
    if (faults_ < faults_in_row) return true;
    if (now_ms < next_try_ms_) return false;
    ++faults_;                           // until it is answered
    next_try_ms_ = now_ms + pause_ms();  // one client tries for all
    return true;
  }
  bool is_paused(uint64_t now_ms) const {
    return faults_ >= faults_in_row && now_ms < next_try_ms_;
  }
  bool fails() const { return faults_ > 0; }
  // Only tries lengthen the pause, not the many open requests that one outage fails together.
  void failed(uint64_t now_ms) {
    if (faults_ < faults_in_row) ++faults_;
    next_try_ms_ = now_ms + pause_ms();
  }

 private:
  struct entry {
    login_decision what;
    uint64_t at_ms = 0;
  };
  using table = std::unordered_map<std::string, entry>;

  static const entry* find(const table& t, const std::string& key) {
    const auto it = t.find(key);
    return it == t.end() ? nullptr : &it->second;
  }
  uint64_t pause_ms() const {
    const uint32_t more = std::min(faults_ - std::min(faults_, faults_in_row), 5u);
    return std::min<uint64_t>(1'000ull << more, pause_max_ms);
  }

  table allowed_, refused_;
  uint32_t faults_ = 0;  // in a row
  uint64_t next_try_ms_ = 0;
};

}  // namespace dunlin::catalog
