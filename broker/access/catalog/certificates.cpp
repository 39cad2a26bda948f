#include "broker/access/catalog/certificates.hpp"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/hex.hpp"
#include "base/stable_hash.hpp"

namespace dunlin::catalog {
namespace {

constexpr const char* why_locked = "its certificate is locked out";
constexpr const char* why_suspended = "the CA of its certificate is suspended";
constexpr const char* why_unknown_ca = "the CA of its certificate is not registered";

}  // namespace

certificates& certificates::of_this_node() {
  static auto* const registry = new certificates;  // connections may outlive static objects
  return *registry;
}

certificates::packed_serial certificates::pack(const std::string& serial) {
  const std::string bytes = from_hex(serial);
  packed_serial out{};
  out[0] = static_cast<char>(bytes.copy(&out[1], serial_bytes_max));
  return out;
}

std::string certificates::unpack(const packed_serial& s) {
  return absl::BytesToHexString({&s[1], static_cast<unsigned char>(s[0])});
}

void certificates::configure(const proto::CertificateRegistry& limits) {
  const std::lock_guard lock(mutex_);
  limits_ = limits;
}

proto::CertificateRegistry certificates::limits() const {
  const std::shared_lock lock(mutex_);
  return limits_;
}

absl::Status certificates::load(store& items,
                                std::function<void(const std::string&)> end_connection) {
  end_connection_ = std::move(end_connection);
  const std::lock_guard lock(mutex_);
  for (const std::string_view kind : {lockout_kind, authority_kind, certificate_kind})
    if (auto s = for_each(items, kind, [this](const Item& i) { index(i); }); !s.ok()) return s;
  publish_authorities();
  items_ = &items;
  return absl::OkStatus();
}

bool certificates::is_own(std::string_view key) {
  return key.starts_with(authority_kind) || key.starts_with(certificate_kind) ||
         key.starts_with(lockout_kind);
}

// With the lock.
void certificates::index(const Item& item) {
  const bool removed = item.what_case() == Item::WHAT_NOT_SET;
  const std::string name = item.key().substr(item.key().find('/') + 1);
  const size_t slash = name.find('/');
  issuer& i = issuers_[name.substr(0, slash)];
  if (item.key().starts_with(authority_kind)) {
    i.ca = item.authority();
    i.parsed = removed ? nullptr : parse_pem(i.ca.certificate());
    return;
  }
  const auto serial = normalize_serial(name.substr(slash + 1));
  if (!serial) return;
  if (item.key().starts_with(lockout_kind)) {
    if (removed)
      i.locked.erase(pack(*serial));
    else
      i.locked.insert(pack(*serial));
    return;
  }
  devices_ -= i.devices.erase(pack(*serial));
  if (removed) return;
  i.devices[pack(*serial)] = {static_cast<int64_t>(item.not_after_ms()),
                              stable_hash(item.subject().empty() ? name : item.subject())};
  ++devices_;
}

// With the lock. A suspended CA stays: its clients are refused after CONNECT, with a reason.
void certificates::publish_authorities() const {
  std::vector<net::x509_ptr> all;
  for (const auto& [id, i] : issuers_)
    if (i.parsed) all.push_back(i.parsed);
  net::client_authorities::of_this_node().set(all);
}

void certificates::apply(const Item& item) {
  const bool is_authority = item.key().starts_with(authority_kind);
  {
    const std::lock_guard lock(mutex_);
    index(item);
    if (is_authority) publish_authorities();
  }
  const bool removed = item.what_case() == Item::WHAT_NOT_SET;
  const std::string name = item.key().substr(item.key().find('/') + 1);
  if (is_authority && (removed || item.authority().suspended()))
    revoke_uses(name + '/', false, removed ? why_unknown_ca : why_suspended);
  if (item.key().starts_with(lockout_kind) && !removed) revoke_uses(name, true, why_locked);
}

void certificates::revoke_uses(const std::string& prefix, bool is_whole_key, const char* why) {
  std::vector<std::string> client_ids;
  {
    const std::lock_guard lock(uses_mutex_);
    for (auto it = uses_.lower_bound(prefix);
         it != uses_.end() && (is_whole_key ? it->first == prefix : it->first.starts_with(prefix));
         ++it) {
      it->second->revoked = why;
      client_ids.push_back(it->second->client_id);
    }
  }
  for (const std::string& id : client_ids) end_connection_(id);
}

const char* certificates::refusal(const net::peer_certificate& c, int64_t now_ms) const {
  if (c.serial.size() > 2 * serial_bytes_max)
    return "the serial number of its certificate is too long";
  // A resumed TLS session has not checked the dates again.
  if (net::not_after_ms(c.certificate.get()) < now_ms) return "its certificate has expired";
  if (const char* why = revocation(c.ca_id, c.serial)) return why;
  const std::shared_lock lock(mutex_);
  const bool has_expired = issuers_.at(c.ca_id).ca.not_after_ms() < static_cast<double>(now_ms);
  return has_expired ? "the CA of its certificate has expired" : nullptr;
}

const char* certificates::revocation(const std::string& ca_id, const std::string& serial) const {
  const std::shared_lock lock(mutex_);
  const auto it = issuers_.find(ca_id);
  if (it == issuers_.end() || !it->second.parsed) return why_unknown_ca;
  if (it->second.ca.suspended()) return why_suspended;
  return it->second.locked.contains(pack(serial)) ? why_locked : nullptr;
}

bool certificates::is_of_administrator(const std::string& ca_id) const {
  const std::shared_lock lock(mutex_);
  const auto it = issuers_.find(ca_id);
  return it != issuers_.end() && it->second.parsed && it->second.ca.product_key().empty();
}

std::shared_ptr<const certificate_use> certificates::admit(const net::peer_certificate& c,
                                                           const std::string& client_id,
                                                           int64_t now_ms) {
  struct entry : certificate_use {
    certificates* registry = nullptr;
    std::multimap<std::string, certificate_use*>::iterator at;
    ~entry() {
      const std::lock_guard lock(registry->uses_mutex_);
      registry->uses_.erase(at);
    }
  };
  const auto use = std::make_shared<entry>();
  use->client_id = client_id;
  use->registry = this;
  {
    const std::lock_guard lock(uses_mutex_);
    use->at = uses_.emplace(c.ca_id + '/' + c.serial, use.get());
  }
  // After the insertion: a concurrent lock-out either finds this use or is seen here.
  if (const char* why = refusal(c, now_ms)) {
    use->revoked = why;
    return use;
  }
  std::shared_lock lock(mutex_);
  const issuer& i = issuers_.at(c.ca_id);
  if (i.devices.contains(pack(c.serial))) return use;
  const bool has_room = devices_ < limits_.devices_max();
  lock.unlock();
  if (has_room)
    register_device(c, now_ms);
  else
    ++skipped_;
  return use;
}

// Never writes a lock-out, so a node that has not heard of one cannot undo it.
void certificates::register_device(const net::peer_certificate& c, int64_t now_ms) {
  Item item = to_item(c, now_ms);
  const std::string key = item.key();
  {
    const std::lock_guard lock(uses_mutex_);
    if (unstored_.size() >= unstored_max) {
      ++skipped_;
      return;
    }
    if (!unstored_.insert(key).second) return;
  }
  items_.load()->put({std::move(item)}, [this, key](const absl::Status& s) {
    if (!s.ok()) ++skipped_;
    const std::lock_guard lock(uses_mutex_);
    unstored_.erase(key);
  });
}

std::string certificates::chain_serials(const net::peer_certificate& c) const {
  const std::shared_lock lock(mutex_);
  const auto it = issuers_.find(c.ca_id);
  return it != issuers_.end() && it->second.parsed ? c.serial + ',' + it->second.ca.serial()
                                                   : c.serial;
}

std::vector<Authority> certificates::authorities() const {
  std::vector<Authority> all;
  const std::shared_lock lock(mutex_);
  for (const auto& [id, i] : issuers_)
    if (i.parsed) all.emplace_back(i.ca).set_devices(static_cast<double>(i.devices.size()));
  return all;
}

bool certificates::is_locked(const std::string& ca_id, const std::string& serial) const {
  const std::shared_lock lock(mutex_);
  const auto it = issuers_.find(ca_id);
  return it != issuers_.end() && it->second.locked.contains(pack(serial));
}

// A copy of what decides which certificates need renewal, so that the lock can be released.
struct certificates::renewals {
  struct candidate {
    uint64_t subject = 0;
    int64_t not_after_ms = 0;
    packed_serial serial = {};
    auto operator<=>(const candidate&) const = default;
  };
  std::vector<candidate> expiring;
  std::vector<uint64_t> lasting_subjects;

  // The latest certificate of each subject that has no lasting one.
  std::vector<candidate> take_due() {
    std::ranges::sort(expiring, std::greater());
    std::ranges::sort(lasting_subjects);
    expiring.erase(std::ranges::unique(expiring, {}, &candidate::subject).begin(), expiring.end());
    std::erase_if(expiring, [this](const candidate& c) {
      return std::ranges::binary_search(lasting_subjects, c.subject);
    });
    return std::move(expiring);
  }
};

// With the lock.
certificates::renewals certificates::collect_renewals(const issuer& i, int64_t now_ms) const {
  const int64_t soon_ms = now_ms + int64_t{limits_.expiry_warning_s()} * 1000;
  renewals r;
  for (const auto& [serial, d] : i.devices) {
    if (d.not_after_ms >= soon_ms)
      r.lasting_subjects.push_back(d.subject);
    else if (!i.locked.contains(serial))
      r.expiring.push_back({d.subject, d.not_after_ms, serial});
  }
  if (r.expiring.empty()) r.lasting_subjects.clear();
  return r;
}

certificates::expiry_counts certificates::count_expiry(int64_t now_ms) const {
  expiry_counts counts;
  std::map<std::string, renewals> all;
  {
    const std::shared_lock lock(mutex_);
    for (const auto& [id, i] : issuers_) all.emplace(id, collect_renewals(i, now_ms));
  }
  for (auto& [id, r] : all) {
    census& c = counts[id];
    for (const auto& due : r.take_due()) ++(due.not_after_ms < now_ms ? c.expired : c.expiring);
  }
  return counts;
}

certificates::expiry_counts certificates::last_expiry_counts(int64_t now_ms) const {
  constexpr int64_t interval_ms = 60'000;
  const std::lock_guard lock(expiry_mutex_);
  if (next_expiry_.valid() &&
      next_expiry_.wait_for(std::chrono::seconds(0)) != std::future_status::timeout)
    expiry_ = next_expiry_.get();
  if (!next_expiry_.valid() && std::abs(now_ms - expiry_started_ms_) >= interval_ms) {
    expiry_started_ms_ = now_ms;
    // The default policy defers the count if no thread can be started, instead of throwing.
    next_expiry_ = std::async([this, now_ms] { return count_expiry(now_ms); });
  }
  return expiry_;
}

std::vector<certificates::census> certificates::count(int64_t now_ms) const {
  std::shared_lock lock(mutex_);
  const bool is_small = devices_ <= counted_at_once_max;
  lock.unlock();
  expiry_counts counts = is_small ? count_expiry(now_ms) : last_expiry_counts(now_ms);
  std::vector<census> all;
  lock.lock();
  for (const auto& [id, i] : issuers_) {
    if (!i.parsed) continue;
    census& c = all.emplace_back(counts[id]);
    c.ca = i.ca;
    c.registered = std::ssize(i.devices);
    c.locked = std::ssize(i.locked);
  }
  return all;
}

Certificates certificates::list(const query& q, int64_t now_ms) const {
  Certificates page;
  const size_t slash = q.from.find('/');
  const std::string from_id = q.from.substr(0, slash);
  const packed_serial from = pack(normalize_serial(q.from.substr(slash + 1)).value_or(""));
  size_t total = 0, skip = q.skip;
  const std::shared_lock lock(mutex_);
  for (const auto& entry : issuers_) {
    const std::string& id = entry.first;
    const issuer& i = entry.second;
    if (!i.parsed || (!q.ca_id.empty() && id != q.ca_id)) continue;
    std::set<packed_serial> due;
    if (q.expiring)
      for (const auto& c : collect_renewals(i, now_ms).take_due()) due.insert(c.serial);
    const auto visit = [&](const packed_serial& s, const device* d) {
      if (q.expires_before_ms != 0 && (!d || d->not_after_ms >= q.expires_before_ms)) return;
      if ((q.expiring && !due.contains(s)) || (q.locked == false && i.locked.contains(s))) return;
      ++total;
      if (!page.next().empty() || std::tie(id, s) < std::tie(from_id, from)) return;
      if (skip > 0) {
        --skip;
        return;
      }
      if (static_cast<size_t>(page.certificates_size()) == q.most)
        return page.set_next(id + '/' + unpack(s));
      Certificate& c = *page.add_certificates();
      c.set_ca_id(id);
      c.set_ca_serial(i.ca.serial());
      c.set_serial(unpack(s));
      c.set_locked(i.locked.contains(s));
    };
    if (q.locked == true)
      for (const packed_serial& s : i.locked)
        visit(s, i.devices.contains(s) ? &i.devices.at(s) : nullptr);
    else
      for (const auto& [s, d] : i.devices) visit(s, &d);
  }
  page.set_total(static_cast<double>(total));
  return page;
}

}  // namespace dunlin::catalog
