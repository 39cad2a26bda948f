#include "rules/rocketmq/signature.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/time/time.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>

namespace dunlin::rules {

rocketmq_signature sign(const rocketmq_credential& who, std::chrono::system_clock::time_point now) {
  rocketmq_signature out{
      absl::FormatTime("%Y%m%dT%H%M%SZ", absl::FromChrono(now), absl::UTCTimeZone()), {}};

  std::array<unsigned char, EVP_MAX_MD_SIZE> mac;
  unsigned int mac_bytes = 0;
  HMAC(EVP_sha1(), who.secret_key.data(), static_cast<int>(who.secret_key.size()),
       reinterpret_cast<const unsigned char*>(out.date_time.data()), out.date_time.size(),
       mac.data(), &mac_bytes);
  out.authorization =
      "MQv2-HMAC-SHA1 Credential=" + who.access_key + ", SignedHeaders=x-mq-date-time, Signature=";
  const absl::string_view bytes(reinterpret_cast<const char*>(mac.data()), mac_bytes);
  out.authorization += absl::AsciiStrToUpper(absl::BytesToHexString(bytes));
  return out;
}

}  // namespace dunlin::rules
