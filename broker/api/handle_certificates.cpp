// The certificate registry: CAs, device certificates and lock-outs.
#include <absl/strings/escaping.h>

#include <algorithm>

#include "base/crypto.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/operate/text_search.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

using catalog::Authority;

constexpr const char* registration_code_key = "registration/code";

catalog::certificates& certificate_registry() { return catalog::certificates::of_this_node(); }

// A request, on a thread that may wait for the catalog.
struct registry_call {
  const request& asked;
  const catalog::store& items;
  catalog_change& outcome;

  void done(response answer) const { outcome.answer = std::move(answer); }
  void store(catalog::Item item, const response& good) const {
    outcome = {good, {std::move(item)}};
  }
  // A product key calls these routes as a backend. It may suspend any CA and lock out any
  // certificate, as it may ban any client ID, but it may undo only what such keys have done.
  bool by_product_key() const { return asked.by.is == role::backend; }
  // Each of these three returns false if it has answered the request.
  bool may_replace(const Authority& ca) const {
    if (!by_product_key() || !ca.product_key().empty()) return true;
    done(error_response(403, "this CA was not registered through the OpenAPI",
                        "an administrator can renew or delete it with `dunlin ca`"));
    return false;
  }
  bool may_change_suspension(const Authority& ca) const {
    if (!by_product_key() || !ca.suspended() || ca.suspended_by_product_key()) return true;
    done(error_response(403, "this CA was not suspended through the OpenAPI",
                        "an administrator can resume it with `dunlin ca resume`"));
    return false;
  }
  bool may_change_lockout(const std::string& key) const {
    if (!by_product_key()) return true;
    const auto lockout = items.find(key);
    if (lockout.ok() && (!*lockout || (*lockout)->by_product_key())) return true;
    done(lockout.ok()
             ? error_response(403, "this certificate was not locked out through the OpenAPI",
                              "an administrator can unlock it with `dunlin certificates unlock`")
             : disk_fault(lockout.status()));
    return false;
  }
  // By its ID or its serial number. Nothing: the request has been answered.
  std::optional<Authority> find_ca(const std::string& name) const {
    std::vector<Authority> found = certificate_registry().authorities();
    const auto serial = catalog::normalize_serial(name);
    std::erase_if(found,
                  [&](const Authority& a) { return a.id() != name && a.serial() != serial; });
    // The OpenAPI knows a CA only by its serial number, which is unique among those that it has
    // registered.
    const auto is_administrators = [](const Authority& a) { return a.product_key().empty(); };
    if (by_product_key() && !std::ranges::all_of(found, is_administrators))
      std::erase_if(found, is_administrators);
    if (found.size() == 1) return found[0];
    done(found.empty()
             ? error_response(404, "there is no CA \"" + clean(name) + '"',
                              "use the ID or serial number that `dunlin ca list` shows")
             : error_response(409, "several CAs have this serial number", "name the CA by its ID"));
    return {};
  }
  // False: the request has been answered.
  bool add_content(catalog::Certificate& c) const {
    const auto item =
        items.find(catalog::key_of_certificate(catalog::certificate_kind, c.ca_id(), c.serial()));
    if (!item.ok())
      done(disk_fault(item.status()));
    else if (*item)
      catalog::describe(**item, c);
    return item.ok();
  }
  // That of the path. Nothing: the request has been answered.
  std::optional<catalog::Certificate> find_certificate(bool may_be_unknown = false) const {
    const auto ca = find_ca(asked.parameters.at("ca"));
    if (!ca) return {};
    const auto serial = catalog::normalize_serial(asked.parameters.at("serial"));
    if (!serial) {
      done(error_response(400, "a serial number must be hexadecimal, up to 23 bytes"));
      return {};
    }
    catalog::Certificate c;
    c.set_ca_id(ca->id());
    c.set_ca_serial(ca->serial());
    c.set_serial(*serial);
    c.set_locked(certificate_registry().is_locked(ca->id(), *serial));
    if (!add_content(c)) return {};
    if (may_be_unknown || c.locked() || !c.certificate().empty()) return c;
    done(error_response(404, "this CA has no registered certificate " + *serial,
                        "a certificate is registered at its first connection; to lock it out "
                        "before that, add ?unregistered=true (--unregistered)"));
    return {};
  }
};

void show_registration_code(const registry_call& c) {
  constexpr size_t code_bytes = 24;  // a common name has at most 64 characters
  const auto found = c.items.find(registration_code_key);
  if (!found.ok()) return c.done(disk_fault(found.status()));
  const std::string fresh = absl::BytesToHexString(crypto::random_bytes(code_bytes));
  catalog::RegistrationCode answer;
  answer.set_code(*found ? (*found)->registration_code() : fresh);
  if (*found) return c.done(json_response(answer));
  catalog::Item item;
  item.set_key(registration_code_key);
  item.set_revoked(false);
  item.set_registration_code(fresh);
  c.store(std::move(item), json_response(answer));
}

void list_authorities(const registry_call& c) {
  catalog::Authorities all;
  for (Authority& a : certificate_registry().authorities()) *all.add_authorities() = std::move(a);
  c.done(json_response(all));
}

void register_authority(const registry_call& c) {
  constexpr const char* how =
      "issue a certificate with this CA whose common name is the registration code (`dunlin ca "
      "code`), and send name, certificate and verification";
  Authority asked;
  if (const auto wrong = from_json(c.asked.body, asked))
    return c.done(error_response(400, *wrong, how));
  const auto code = c.items.find(registration_code_key);
  if (!code.ok()) return c.done(disk_fault(code.status()));
  auto ca = catalog::verify_authority(asked, code->value_or(catalog::Item()).registration_code(),
                                      wall_clock_ms());
  if (!ca.ok()) return c.done(error_response(400, std::string(ca.status().message()), how));
  const auto all = certificate_registry().authorities();
  const auto before = std::ranges::find(all, ca->id(), &Authority::id);
  if (c.by_product_key()) ca->set_product_key(clean(c.asked.by.key));
  const auto has_same_serial = [&](const Authority& a) {
    return a.serial() == ca->serial() && a.id() != ca->id();
  };
  if (c.by_product_key() && std::ranges::any_of(all, has_same_serial))
    return c.done(
        error_response(409, "another CA has the serial number " + ca->serial(),
                       "the OpenAPI names a CA by it: issue the CA certificate again with "
                       "a random serial number, or use `dunlin ca register`"));
  if (before != all.end()) {  // a renewal lifts neither a suspension nor the confinement
    if (!c.may_replace(*before) || !c.may_change_suspension(*before)) return;
    ca->set_suspended(before->suspended());
    ca->set_suspended_by_product_key(before->suspended_by_product_key());
    ca->set_product_key(before->product_key());
  } else if (all.size() >= certificate_registry().limits().authorities_max()) {
    return c.done(error_response(507, "access.certificates.authorities_max is reached",
                                 "delete a CA, or raise the limit"));
  }
  c.store(catalog::to_item(*ca), json_response(*ca, 201));
}

void show_authority(const registry_call& c) {
  if (const auto ca = c.find_ca(c.asked.parameters.at("ca"))) c.done(json_response(*ca));
}

template <bool suspended>
void set_suspended(const registry_call& c) {
  auto ca = c.find_ca(c.asked.parameters.at("ca"));
  if (!ca || !c.may_change_suspension(*ca)) return;
  ca->set_suspended(suspended);
  ca->set_suspended_by_product_key(suspended && c.by_product_key());
  c.store(catalog::to_item(*ca), json_response(*ca));
}

constexpr int batch_is_done = 202;  // never sent: the request runs again

// Its registrations go in batches, and the CA last, so a request that fails can be repeated. Its
// lock-outs stay, in case it is registered again.
void delete_authority(const registry_call& c) {
  constexpr size_t batch = 20'000;
  const auto ca = c.find_ca(c.asked.parameters.at("ca"));
  // A CA that is deleted and registered again is no longer suspended.
  if (!ca || !c.may_replace(*ca) || !c.may_change_suspension(*ca)) return;
  const auto page = certificate_registry().list({.ca_id = ca->id(), .most = batch}, 0);
  for (const auto& one : page.certificates())
    c.outcome.items.emplace_back().set_key(
        catalog::key_of_certificate(catalog::certificate_kind, ca->id(), one.serial()));
  if (!page.next().empty()) return c.done(text_response(batch_is_done, ""));
  c.outcome.items.emplace_back().set_key(std::string(catalog::authority_kind) + ca->id());
  c.done(count_response(1));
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

void list_certificates(const registry_call& c) {
  const std::string &ca_name = c.asked.text("ca"), &part = c.asked.text("contains");
  catalog::certificates::query q{.from = c.asked.text("from"),
                                 .locked = c.asked.boolean("locked"),
                                 .expiring = c.asked.is_true("expiring"),
                                 .skip = c.asked.number("skip"),
                                 .most = c.asked.number("max")};
  if (const uint64_t within_ms = c.asked.number("expiresWithin"))
    q.expires_before_ms = wall_clock_ms() + static_cast<int64_t>(within_ms);
  if (!ca_name.empty()) {
    const auto ca = c.find_ca(ca_name);
    if (!ca) return;
    q.ca_id = ca->id();
  }
  auto page =
      part.empty()
          ? absl::StatusOr<catalog::Certificates>(certificate_registry().list(q, wall_clock_ms()))
          : search_certificates(c.items, q, part, c.asked.is_true("ignoreCase"));
  if (!page.ok()) return c.done(disk_fault(page.status()));
  for (auto& one : *page->mutable_certificates())
    if (!c.add_content(one)) return;
  c.done(json_response(*page));
}

void show_certificate(const registry_call& c) {
  if (const auto found = c.find_certificate()) c.done(json_response(*found));
}

void delete_certificate(const registry_call& c) {
  const auto found = c.find_certificate();
  if (!found) return;
  catalog::Item removal;
  removal.set_key(
      catalog::key_of_certificate(catalog::certificate_kind, found->ca_id(), found->serial()));
  c.store(std::move(removal), count_response(1));
}

template <bool locked>
void set_locked(const registry_call& c) {
  const bool may_be_unknown = locked && c.asked.is_true("unregistered");
  auto found = c.find_certificate(may_be_unknown);
  if (!found) return;
  catalog::Item item;
  item.set_key(catalog::key_of_certificate(catalog::lockout_kind, found->ca_id(), found->serial()));
  if (!c.may_change_lockout(item.key())) return;
  if (locked) item.set_revoked(true);
  item.set_by_product_key(locked && c.by_product_key());
  found->set_locked(locked);
  c.store(std::move(item), json_response(*found));
}

// A GET runs as a change only if it has something to write.
void serve_registry(const catalog_ptr& c, const request& q, const respond& done,
                    void (*run)(const registry_call&)) {
  const auto edit = [q, run](const catalog::store& items) {
    catalog_change outcome;
    run({q, items, outcome});
    return outcome;
  };
  const auto committed = [c, q, done, run](const response& answer) {
    answer.status == batch_is_done ? serve_registry(c, q, done, run) : done(answer);
  };
  if (q.method != "GET" && q.method != "HEAD") return change_catalog(c, committed, edit);
  with_catalog(c, done, [c, edit, done](const catalog::store& items) {
    const catalog_change read = edit(items);
    read.items.empty() ? done(read.answer) : change_catalog(c, done, edit);
  });
}

}  // namespace

void add_certificates(router& to, const catalog_ptr& c) {
  constexpr uint64_t century_ms = 100ull * 365 * 86'400'000;
  const auto serve = [&c](void (*run)(const registry_call&)) -> handler {
    return [c, run](const request& q, const respond& done) { serve_registry(c, q, done, run); };
  };
  router r;
  r.add("GET", "/api/v1/authorities/registration-code", right::administer,
        serve(show_registration_code))
      .describe<catalog::RegistrationCode>("The common name that proves the possession of a CA.");
  r.add("GET", "/api/v1/authorities", right::administer, serve(list_authorities))
      .describe<catalog::Authorities>("The registered CAs.");
  r.add("POST", "/api/v1/authorities", right::administer, serve(register_authority))
      .describe<catalog::Authority>("Registers a CA, or its renewed certificate.", {201})
      .body<catalog::Authority>("name, certificate and verification");
  r.add("GET", "/api/v1/authorities/{ca}", right::administer, serve(show_authority))
      .describe<catalog::Authority>("One CA, by its ID or serial number.");
  r.add("DELETE", "/api/v1/authorities/{ca}", right::administer, serve(delete_authority))
      .describe<Done>("Deletes a CA, and disconnects its devices.");
  r.add("POST", "/api/v1/authorities/{ca}/suspend", right::administer, serve(set_suspended<true>))
      .describe<catalog::Authority>("Suspends a CA, and disconnects its devices.");
  r.add("POST", "/api/v1/authorities/{ca}/resume", right::administer, serve(set_suspended<false>))
      .describe<catalog::Authority>("Lifts the suspension of a CA.");

  r.add("GET", "/api/v1/certificates", right::administer, serve(list_certificates))
      .describe<catalog::Certificates>(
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
  r.add("GET", "/api/v1/certificates/{ca}/{serial}", right::administer, serve(show_certificate))
      .describe<catalog::Certificate>("One device certificate.");
  r.add("DELETE", "/api/v1/certificates/{ca}/{serial}", right::administer,
        serve(delete_certificate))
      .describe<Done>("Deletes a registration. A lock-out stays.");
  r.add("POST", "/api/v1/certificates/{ca}/{serial}/lock", right::administer,
        serve(set_locked<true>))
      .describe<catalog::Certificate>("Locks a certificate out, and disconnects it.")
      .query({param::boolean("unregistered").about("Also accepts an unregistered serial number.")});
  r.add("POST", "/api/v1/certificates/{ca}/{serial}/unlock", right::administer,
        serve(set_locked<false>))
      .describe<catalog::Certificate>("Lifts a lock-out.")
      .query({});

  to.add_all(std::move(r), [c](const request&) -> std::optional<response> {
    if (c->items()) return {};
    return error_response(409, "this node has no certificate registry",
                          "set tls.registry of a listener, and reload");
  });
}

}  // namespace dunlin::api
