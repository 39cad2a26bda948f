// The certificate registry: an index in memory of the catalog's CAs, device certificates and
// lock-outs, so that a handshake reads no disk. It also knows which connection uses which
// certificate, so that a lock-out reaches that connection without a search.
//
//   auto& r = certificates::of_this_node();
//   r.load(items, end_connection);         // once; then r.apply(item) for each change
//   if (const char* why = r.refusal(peer, now_ms)) refuse(why);
//   const auto use = r.admit(peer, client_id, now_ms);   // held as long as the connection
//
// Any thread.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <string>
#include <vector>

#include "broker/access/catalog/catalog.hpp"
#include "broker/access/catalog/x509.hpp"

namespace dunlin::catalog {

// A connection's use of a certificate.
struct certificate_use {
  std::string client_id = {};
  std::atomic<const char*> revoked = nullptr;  // why the connection has to end
};

class certificates {
 public:
  static constexpr size_t unstored_max = 100'000;  // over: registered at a later connection

  struct query {
    std::string ca_id = {};  // empty: all
    std::string from = {};   // page::next
    std::optional<bool> locked = {};
    bool expiring = false;          // those that census::expiring and census::expired count
    int64_t expires_before_ms = 0;  // 0: any
    size_t skip = 0, most = 100;
  };
  // Expiring and expired leave out certificates that are locked out, or renewed: a later one of the
  // same CA has the same subject.
  struct census {
    Authority ca = {};
    int64_t registered = 0, locked = 0, expiring = 0, expired = 0;
  };

  static certificates& of_this_node();

  void configure(const proto::CertificateRegistry& limits);
  proto::CertificateRegistry limits() const;
  // Blocks. `end_connection` gets the client ID of each use that has been revoked.
  absl::Status load(store& items, std::function<void(const std::string&)> end_connection);
  static bool is_own(std::string_view key);
  void apply(const Item& item);

  // Null: the client may connect.
  const char* refusal(const net::peer_certificate& c, int64_t now_ms) const;
  // Null: its CA is registered and not suspended, and the certificate is not locked out.
  const char* revocation(const std::string& ca_id, const std::string& serial) const;
  // False for a CA that a product key has registered, and for an unknown one.
  bool is_of_administrator(const std::string& ca_id) const;
  // Registers the certificate if it is new, without waiting for the disk.
  std::shared_ptr<const certificate_use> admit(const net::peer_certificate& c,
                                               const std::string& client_id, int64_t now_ms);

  // "DEVICE,CA", or only the first if the CA has been deleted.
  std::string chain_serials(const net::peer_certificate& c) const;
  std::vector<Authority> authorities() const;
  // With IDs, serials and `locked` only: the rest is in the catalog.
  Certificates list(const query& q, int64_t now_ms) const;
  bool is_locked(const std::string& ca_id, const std::string& serial) const;
  // Returns quickly. With more than counted_at_once_max certificates, `expiring` and `expired` are
  // those of the last background count, which a call starts at most once a minute.
  static constexpr size_t counted_at_once_max = 10'000;
  std::vector<census> count(int64_t now_ms) const;
  uint64_t skipped() const { return skipped_; }

 private:
  using packed_serial = std::array<char, serial_bytes_max + 1>;  // its length, then its bytes
  struct device {
    int64_t not_after_ms = 0;
    uint64_t subject = 0;  // a hash
  };
  struct issuer {
    Authority ca = {};          // without an ID: not registered
    net::x509_ptr parsed = {};  // of ca
    std::map<packed_serial, device> devices = {};
    std::set<packed_serial> locked = {};
  };
  static packed_serial pack(const std::string& serial);
  static std::string unpack(const packed_serial& s);
  void index(const Item& item);
  void publish_authorities() const;
  void revoke_uses(const std::string& prefix, bool is_whole_key, const char* why);
  void register_device(const net::peer_certificate& c, int64_t now_ms);
  struct renewals;
  renewals collect_renewals(const issuer& i, int64_t now_ms) const;
  using expiry_counts = std::map<std::string, census>;  // by the CA's ID
  expiry_counts count_expiry(int64_t now_ms) const;
  expiry_counts last_expiry_counts(int64_t now_ms) const;

  mutable std::shared_mutex mutex_;  // of the next three
  std::map<std::string, issuer> issuers_;
  size_t devices_ = 0;
  proto::CertificateRegistry limits_;
  std::atomic<store*> items_{nullptr};
  std::function<void(const std::string&)> end_connection_;
  std::mutex uses_mutex_;  // of the next two; never held while mutex_ is taken
  std::multimap<std::string, certificate_use*> uses_;  // by "CA-ID/SERIAL"
  std::set<std::string> unstored_;                     // keys of registrations under way
  std::atomic<uint64_t> skipped_{0};
  mutable std::mutex expiry_mutex_;  // of the next three
  mutable expiry_counts expiry_;
  mutable int64_t expiry_started_ms_ = 0;
  mutable std::future<expiry_counts> next_expiry_;
};

}  // namespace dunlin::catalog
