#include "broker/product/signed_call.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <set>

#include "base/crypto.hpp"
#include "broker/access/product_keys.hpp"

namespace dunlin::product {
namespace {

constexpr std::string_view scheme = "ACS3-HMAC-SHA256";

std::string hex(const std::string& bytes) { return absl::BytesToHexString(bytes); }

std::string_view find(const parameters& in, std::string_view name) {
  const auto it = std::ranges::find(in, name, &parameters::value_type::first);
  return it == in.end() ? std::string_view() : std::string_view(it->second);
}

std::string header(const api::request& r, const std::string& name) {
  const auto it = r.headers.find(name);
  return it == r.headers.end() ? std::string() : it->second;
}

// "a=1&b=2", sorted by name and encoded.
std::string canonical(parameters all) {
  std::ranges::stable_sort(all, {}, &parameters::value_type::first);
  std::string out;
  for (const auto& [name, value] : all)
    out += (out.empty() ? "" : "&") + api::percent_encode(name) + '=' + api::percent_encode(value);
  return out;
}

// "Credential=LTAI5t,SignedHeaders=host;x-acs-date,Signature=0a1b", maybe with spaces.
void read_authorization(std::string_view text, call& c) {
  for (const absl::string_view raw :
       absl::StrSplit(absl::string_view(text.data(), text.size()), ',')) {
    const auto part = absl::StripAsciiWhitespace(raw);
    const std::pair<absl::string_view, absl::string_view> both =
        absl::StrSplit(part, absl::MaxSplits('=', 1));
    if (both.first == "Credential") c.key = std::string(both.second);
    if (both.first == "Signature") c.signature = std::string(both.second);
    if (both.first == "SignedHeaders") c.signed_headers = absl::StrSplit(both.second, ';');
  }
}

std::string text_to_sign_3(const call& c, const api::request& r) {
  std::string headers, names;
  for (const std::string& name : c.signed_headers) {
    headers += name + ':' + header(r, name) + '\n';
    names += (names.empty() ? "" : ";") + name;
  }
  const std::string request = r.method + "\n/\n" + canonical(c.query) + '\n' + headers + '\n' +
                              names + '\n' + hex(crypto::sha256(r.body));
  return std::string(scheme) + '\n' + hex(crypto::sha256(request));
}

std::string text_to_sign_1(const call& c, const api::request& r) {
  parameters all = c.query;
  all.insert(all.end(), c.form.begin(), c.form.end());
  std::erase_if(all, [](const auto& p) { return p.first == "Signature"; });
  return r.method + "&%2F&" + api::percent_encode(canonical(std::move(all)));
}

std::optional<int64_t> parse_date(const std::string& text) {
  std::tm t{};
  const char* end = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%SZ", &t);
  if (end == nullptr || *end != '\0') return {};
  return static_cast<int64_t>(::timegm(&t)) * 1000;
}

// A header that is not signed could turn the call into another one.
std::optional<std::string> unsigned_header(const call& c) {
  for (const char* name : {"host", "x-acs-action", "x-acs-version", "x-acs-date",
                           "x-acs-signature-nonce", "x-acs-content-sha256"})
    if (std::ranges::find(c.signed_headers, name) == c.signed_headers.end()) return name;
  return {};
}

fault mismatch(const std::string& text) {
  // The SDKs look for this beginning, and compare the text with their own.
  return {
      400, "SignatureDoesNotMatch",
      "Specified signature is not matched with our calculation. server string to sign is:" + text};
}

}  // namespace

std::string_view call::operator[](std::string_view name) const {
  const auto in_query = find(query, name);
  return in_query.empty() ? find(form, name) : in_query;
}

bool call::has(std::string_view name) const { return !(*this)[name].empty(); }

std::optional<call> read_call(const api::request& r) {
  call c;
  auto query = api::parse_form(r.raw_query);
  if (!query) return {};
  c.query = std::move(*query);
  if (header(r, "content-type").starts_with("application/x-www-form-urlencoded")) {
    auto form = api::parse_form(r.body);
    if (!form) return {};
    c.form = std::move(*form);
  }
  const std::string authorization = header(r, "authorization");
  if (authorization.starts_with(scheme)) {
    c.action = header(r, "x-acs-action");
    c.version = header(r, "x-acs-version");
    c.nonce = header(r, "x-acs-signature-nonce");
    c.date = header(r, "x-acs-date");
    read_authorization(std::string_view(authorization).substr(scheme.size()), c);
  } else {
    c.action = c["Action"];
    c.version = c["Version"];
    c.nonce = c["SignatureNonce"];
    c.date = c["Timestamp"];
    c.key = c["AccessKeyId"];
    c.signature = c["Signature"];
  }
  return c;
}

std::optional<fault> check(const call& c, const api::request& r, std::string_view secret,
                           int64_t now_ms) {
  const bool is_3 = header(r, "authorization").starts_with(scheme);
  if (c.key.empty() || c.signature.empty())
    return fault{400, "MissingSignature", "the request has no signature of an access key"};
  if (c.nonce.empty() || c.date.empty())
    return fault{400, "IncompleteSignature", "the request has no date or no nonce"};
  if (is_3)
    if (const auto name = unsigned_header(c))
      return fault{400, "IncompleteSignature", "the header " + *name + " is not signed"};
  // The text to sign has each header as often as it is named.
  if (std::set(c.signed_headers.begin(), c.signed_headers.end()).size() < c.signed_headers.size())
    return fault{400, "IncompleteSignature", "SignedHeaders names a header twice"};
  const auto date = parse_date(c.date);
  if (!date || std::abs(*date - now_ms) > clock_difference_ms_max)
    return fault{
        400, "InvalidTimeStamp.Expired",
        "the date \"" + c.date + "\" differs by more than 15 minutes from the node's clock"};
  if (secret.empty())
    return fault{404, "InvalidAccessKeyId.NotFound",
                 "product.keys of the node has no key \"" + c.key + '"'};
  if (is_3 && header(r, "x-acs-content-sha256") != hex(crypto::sha256(r.body)))
    return fault{400, "SignatureDoesNotMatch", "x-acs-content-sha256 is not the hash of the body"};
  const std::string text = is_3 ? text_to_sign_3(c, r) : text_to_sign_1(c, r);
  const std::string right =
      is_3 ? hex(crypto::hmac_sha256(secret, text)) : access::sign(std::string(secret) + '&', text);
  if (!crypto::equal(right, c.signature)) return mismatch(text);
  return {};
}

}  // namespace dunlin::product
