// The certificate registry: CAs, device certificates and lock-outs.
#include <absl/strings/escaping.h>

#include <algorithm>

#include "base/crypto.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/routes.hpp"
#include "broker/operate/text_search.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

using catalog::Authority;

constexpr const char* registration_code_key = "registration/code";

catalog::certificates& certificate_registry() { return catalog::certificates::of_this_node(); }

// A product key calls these routes as a backend. It may suspend any CA and lock out any
// certificate, as it may ban any client ID, but it may undo only what such keys have done.
bool by_product_key(const request& r) { return r.by.is == role::backend; }

std::optional<failure> protect_suspension(const request& r, const Authority& ca) {
  if (!by_product_key(r) || !ca.suspended() || ca.suspended_by_product_key()) return {};
  return error_response(403, "this CA was not suspended through the OpenAPI",
                        "an administrator can resume it with `dunlin ca resume`");
}

// Against a renewal or a deletion: a CA that is deleted and registered again is not suspended.
std::optional<failure> protect_authority(const request& r, const Authority& ca) {
  if (!by_product_key(r) || !ca.product_key().empty()) return protect_suspension(r, ca);
  return error_response(403, "this CA was not registered through the OpenAPI",
                        "an administrator can renew or delete it with `dunlin ca`");
}

std::optional<failure> protect_lockout(const request& r, const catalog::store& items,
                                       const std::string& key) {
  if (!by_product_key(r)) return {};
  const auto lockout = items.find(key);
  if (!lockout.ok()) return disk_fault(lockout.status());
  if (!*lockout || (*lockout)->by_product_key()) return {};
  return error_response(403, "this certificate was not locked out through the OpenAPI",
                        "an administrator can unlock it with `dunlin certificates unlock`");
}

// By its ID or its serial number.
result<Authority> find_ca(const request& r, const std::string& name) {
  std::vector<Authority> found = certificate_registry().authorities();
  const auto serial = catalog::normalize_serial(name);
  std::erase_if(found, [&](const Authority& a) { return a.id() != name && a.serial() != serial; });
  // The OpenAPI knows a CA only by its serial number, which is unique among those that it has
  // registered.
  const auto is_administrators = [](const Authority& a) { return a.product_key().empty(); };
  if (by_product_key(r) && !std::ranges::all_of(found, is_administrators))
    std::erase_if(found, is_administrators);
  if (found.empty())
    return error_response(404, "there is no CA \"" + clean(name) + '"',
                          "use the ID or serial number that `dunlin ca list` shows");
  if (found.size() > 1)
    return error_response(409, "several CAs have this serial number", "name the CA by its ID");
  return found[0];
}

std::optional<failure> add_content(const catalog::store& items, catalog::Certificate& c) {
  const auto item =
      items.find(catalog::key_of_certificate(catalog::certificate_kind, c.ca_id(), c.serial()));
  if (!item.ok()) return disk_fault(item.status());
  if (*item) catalog::describe(**item, c);
  return {};
}

// That of the path.
result<catalog::Certificate> find_certificate(const request& r, const catalog::store& items,
                                              bool may_be_unknown = false) {
  const result<Authority> ca = find_ca(r, r.parameters.at("ca"));
  if (!ca) return ca.error();
  const auto serial = catalog::normalize_serial(r.parameters.at("serial"));
  if (!serial) return error_response(400, "a serial number must be hexadecimal, up to 23 bytes");
  catalog::Certificate c;
  c.set_ca_id(ca->id());
  c.set_ca_serial(ca->serial());
  c.set_serial(*serial);
  c.set_locked(certificate_registry().is_locked(ca->id(), *serial));
  if (const auto fault = add_content(items, c)) return *fault;
  if (may_be_unknown || c.locked() || !c.certificate().empty()) return c;
  return error_response(404, "this CA has no registered certificate " + *serial,
                        "a certificate is registered at its first connection; to lock it out "
                        "before that, add ?unregistered=true (--unregistered)");
}

// Runs as a change only if there is no code yet.
task<catalog::RegistrationCode> show_registration_code(provider& p, request) {
  constexpr size_t code_bytes = 24;  // a common name has at most 64 characters
  catalog::RegistrationCode out;
  const auto find_or_create = [&](const catalog::store& items) -> result<catalog_change> {
    const auto found = items.find(registration_code_key);
    if (!found.ok()) return disk_fault(found.status());
    out.set_code(*found ? (*found)->registration_code()
                        : absl::BytesToHexString(crypto::random_bytes(code_bytes)));
    if (*found) return catalog_change();
    catalog::Item item;
    item.set_key(registration_code_key);
    item.set_revoked(false);
    item.set_registration_code(out.code());
    return catalog_change{.items = {std::move(item)}};
  };
  const result<catalog_change> needed = find_or_create(*co_await read_catalog(p));
  if (!needed) co_return needed.error();
  if (!needed->items.empty()) co_await change_catalog(p, find_or_create);
  co_return out;
}

task<catalog::Authorities> list_authorities(provider& p, request) {
  co_await read_catalog(p);
  catalog::Authorities all;
  for (Authority& a : certificate_registry().authorities()) *all.add_authorities() = std::move(a);
  co_return all;
}

// The CA of the request's body, as the catalog is to store it.
result<Authority> admit_authority(const request& r, const catalog::store& items) {
  constexpr const char* how =
      "issue a certificate with this CA whose common name is the registration code (`dunlin ca "
      "code`), and send name, certificate and verification";
  Authority asked;
  if (const auto wrong = from_json(r.body, asked)) return error_response(400, *wrong, how);
  const auto code = items.find(registration_code_key);
  if (!code.ok()) return disk_fault(code.status());
  auto ca = catalog::verify_authority(asked, code->value_or(catalog::Item()).registration_code(),
                                      wall_clock_ms());
  if (!ca.ok()) return error_response(400, std::string(ca.status().message()), how);
  const auto all = certificate_registry().authorities();
  const auto before = std::ranges::find(all, ca->id(), &Authority::id);
  if (by_product_key(r)) ca->set_product_key(clean(r.by.key));
  const auto has_same_serial = [&](const Authority& a) {
    return a.serial() == ca->serial() && a.id() != ca->id();
  };
  if (by_product_key(r) && std::ranges::any_of(all, has_same_serial))
    return error_response(409, "another CA has the serial number " + ca->serial(),
                          "the OpenAPI names a CA by it: issue the CA certificate again with "
                          "a random serial number, or use `dunlin ca register`");
  if (before != all.end()) {  // a renewal lifts neither a suspension nor the confinement
    if (const auto refusal = protect_authority(r, *before)) return *refusal;
    ca->set_suspended(before->suspended());
    ca->set_suspended_by_product_key(before->suspended_by_product_key());
    ca->set_product_key(before->product_key());
  } else if (all.size() >= certificate_registry().limits().authorities_max()) {
    return error_response(507, "access.certificates.authorities_max is reached",
                          "delete a CA, or raise the limit");
  }
  return *std::move(ca);
}

task<Authority> register_authority(provider& p, request r) {
  result<Authority> ca;
  co_await change_catalog(p, [&](const catalog::store& items) -> result<catalog_change> {
    ca = admit_authority(r, items);
    if (!ca) return ca.error();
    return catalog_change{.items = {catalog::to_item(*ca)}};
  });
  co_return ca;
}

task<Authority> show_authority(provider& p, request r) {
  co_await read_catalog(p);
  co_return find_ca(r, r.parameters.at("ca"));
}

template <bool suspended>
task<Authority> set_suspended(provider& p, request r) {
  result<Authority> ca;
  co_await change_catalog(p, [&](const catalog::store&) -> result<catalog_change> {
    ca = find_ca(r, r.parameters.at("ca"));
    if (!ca) return ca.error();
    if (const auto refusal = protect_suspension(r, *ca)) return *refusal;
    ca->set_suspended(suspended);
    ca->set_suspended_by_product_key(suspended && by_product_key(r));
    return catalog_change{.items = {catalog::to_item(*ca)}};
  });
  co_return ca;
}

// Its registrations go in batches, and the CA last, so a request that fails can be repeated. Its
// lock-outs stay, in case it is registered again.
task<Done> delete_authority(provider& p, request r) {
  constexpr size_t batch = 20'000;
  bool is_last = false;
  const auto delete_batch = [&](const catalog::store&) -> result<catalog_change> {
    const result<Authority> ca = find_ca(r, r.parameters.at("ca"));
    if (!ca) return ca.error();
    if (const auto refusal = protect_authority(r, *ca)) return *refusal;
    const auto page = certificate_registry().list({.ca_id = ca->id(), .most = batch}, 0);
    catalog_change change;
    for (const auto& one : page.certificates())
      change.items.emplace_back().set_key(
          catalog::key_of_certificate(catalog::certificate_kind, ca->id(), one.serial()));
    is_last = page.next().empty();
    if (is_last)
      change.items.emplace_back().set_key(std::string(catalog::authority_kind) + ca->id());
    return change;
  };
  while (!is_last) co_await change_catalog(p, delete_batch);
  co_return counted(1);
}

// Those of the next certificates whose serial number or subject contains `part`.
absl::StatusOr<catalog::Certificates> search_certificates(const catalog::store& items,
                                                          catalog::certificates::query q,
                                                          const std::string& part,
                                                          bool ignores_case) {
  constexpr size_t scanned_max = 10'000;
  const size_t most = q.most;
  q.most = scanned_max;
  const catalog::Certificates all = certificate_registry().list(q, wall_clock_ms());
  catalog::Certificates page;
  page.set_total(all.total());
  page.set_next(all.next());
  q.most = 0;
  for (const auto& one : all.certificates()) {
    if (static_cast<size_t>(page.certificates_size()) == most) {
      page.set_next(certificate_registry().list(q, wall_clock_ms()).next());
      break;
    }
    ++q.most;
    const auto item = items.find(
        catalog::key_of_certificate(catalog::certificate_kind, one.ca_id(), one.serial()));
    if (!item.ok()) return item.status();
    if (operate::has_part(one.serial(), part, ignores_case) ||
        (*item && operate::has_part((*item)->subject(), part, ignores_case)))
      *page.add_certificates() = one;
  }
  return page;
}

task<catalog::Certificates> list_certificates(provider& p, request r) {
  const catalog::store* items = co_await read_catalog(p);
  const std::string &ca_name = r.text("ca"), &part = r.text("contains");
  catalog::certificates::query q{.from = r.text("from"),
                                 .locked = r.boolean("locked"),
                                 .expiring = r.is_true("expiring"),
                                 .skip = r.number("skip"),
                                 .most = r.number("max")};
  if (const uint64_t within_ms = r.number("expiresWithin"))
    q.expires_before_ms = wall_clock_ms() + static_cast<int64_t>(within_ms);
  if (!ca_name.empty()) {
    const result<Authority> ca = find_ca(r, ca_name);
    if (!ca) co_return ca.error();
    q.ca_id = ca->id();
  }
  auto page =
      part.empty()
          ? absl::StatusOr<catalog::Certificates>(certificate_registry().list(q, wall_clock_ms()))
          : search_certificates(*items, q, part, r.is_true("ignoreCase"));
  if (!page.ok()) co_return disk_fault(page.status());
  for (auto& one : *page->mutable_certificates())
    if (const auto fault = add_content(*items, one)) co_return *fault;
  co_return *std::move(page);
}

task<catalog::Certificate> show_certificate(provider& p, request r) {
  const catalog::store* items = co_await read_catalog(p);
  co_return find_certificate(r, *items);
}

task<Done> delete_certificate(provider& p, request r) {
  co_await change_catalog(p, [&](const catalog::store& items) -> result<catalog_change> {
    const auto found = find_certificate(r, items);
    if (!found) return found.error();
    catalog_change change;
    change.items.emplace_back().set_key(
        catalog::key_of_certificate(catalog::certificate_kind, found->ca_id(), found->serial()));
    return change;
  });
  co_return counted(1);
}

template <bool locked>
task<catalog::Certificate> set_locked(provider& p, request r) {
  const bool may_be_unknown = locked && r.is_true("unregistered");
  result<catalog::Certificate> found;
  co_await change_catalog(p, [&](const catalog::store& items) -> result<catalog_change> {
    found = find_certificate(r, items, may_be_unknown);
    if (!found) return found.error();
    catalog::Item item;
    item.set_key(
        catalog::key_of_certificate(catalog::lockout_kind, found->ca_id(), found->serial()));
    if (const auto refusal = protect_lockout(r, items, item.key())) return *refusal;
    if (locked) item.set_revoked(true);
    item.set_by_product_key(locked && by_product_key(r));
    found->set_locked(locked);
    return catalog_change{.items = {std::move(item)}};
  });
  co_return found;
}

}  // namespace

void add_certificates(router& to, provider& p) {
  constexpr uint64_t century_ms = 100ull * 365 * 86'400'000;
  router r;
  r.add("GET", "/api/v1/authorities/registration-code", right::administer,
        with(p, show_registration_code))
      .describe("The common name that proves the possession of a CA.");
  r.add("GET", "/api/v1/authorities", right::administer, with(p, list_authorities))
      .describe("The registered CAs.");
  r.add("POST", "/api/v1/authorities", right::administer, with(p, register_authority))
      .describe("Registers a CA, or its renewed certificate.", {201})
      .unparsed_body<catalog::Authority>("name, certificate and verification");
  r.add("GET", "/api/v1/authorities/{ca}", right::administer, with(p, show_authority))
      .describe("One CA, by its ID or serial number.");
  r.add("DELETE", "/api/v1/authorities/{ca}", right::administer, with(p, delete_authority))
      .describe("Deletes a CA, and disconnects its devices.");
  r.add("POST", "/api/v1/authorities/{ca}/suspend", right::administer, with(p, set_suspended<true>))
      .describe("Suspends a CA, and disconnects its devices.");
  r.add("POST", "/api/v1/authorities/{ca}/resume", right::administer, with(p, set_suspended<false>))
      .describe("Lifts the suspension of a CA.");

  r.add("GET", "/api/v1/certificates", right::administer, with(p, list_certificates))
      .describe(
          "Device certificates. contains searches subjects and serial numbers, and does not affect "
          "total.")
      .query({param::text("ca").about("The ID or serial number of the issuing CA."),
              param::text("contains").about("A part of the subject or serial number."),
              param::boolean("locked").about("Whether the certificate is locked out."),
              param::boolean("expiring").about("Only those that are due for renewal."),
              param::duration_ms("expiresWithin", 0, 1, century_ms)
                  .about("Only those that expire within this time, such as 30d."),
              param::cursor(),
              param::number("skip", 0, 0, UINT32_MAX).about("The number of certificates to omit."),
              param::page_size(), param::ignore_case()});
  r.add("GET", "/api/v1/certificates/{ca}/{serial}", right::administer, with(p, show_certificate))
      .describe("One device certificate.");
  r.add("DELETE", "/api/v1/certificates/{ca}/{serial}", right::administer,
        with(p, delete_certificate))
      .describe("Deletes a registration. A lock-out stays.");
  r.add("POST", "/api/v1/certificates/{ca}/{serial}/lock", right::administer,
        with(p, set_locked<true>))
      .describe("Locks a certificate out, and disconnects it.")
      .query({param::boolean("unregistered").about("Also accepts an unregistered serial number.")});
  r.add("POST", "/api/v1/certificates/{ca}/{serial}/unlock", right::administer,
        with(p, set_locked<false>))
      .describe("Lifts a lock-out.")
      .query({});

  to.add_all(std::move(r), [&p](const request&) -> std::optional<failure> {
    if (p.catalog->items()) return {};
    return error_response(409, "this node has no certificate registry",
                          "set tls.registry of a listener, and reload");
  });
}

}  // namespace dunlin::api
