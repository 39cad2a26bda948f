// dunlin ca, dunlin certificates.
#include <fstream>
#include <iostream>
#include <iterator>
#include <memory>

#include "base/read_at_most.hpp"
#include "broker/cli/catalog_commands.hpp"
#include "proto/catalog.pb.h"

namespace dunlin::commands {
namespace {

const std::string authorities_route = "/api/v1/authorities",
                  certificates_route = "/api/v1/certificates";

struct registry_arguments {
  std::string ca, serial, name, certificate_file, verification_file;
  bool locked = false, expiring = false, unregistered = false;
  uint32_t within_s = 0;
};

std::string authorities_text(const catalog::Authorities& all) {
  std::vector<row> rows{{"name", "id", "serial", "state", "expires", "devices"}};
  for (const auto& a : all.authorities())
    rows.push_back({printable(a.name()), a.id(), a.serial(), a.suspended() ? "suspended" : "active",
                    utc(a.not_after_ms()), number(a.devices())});
  return table(rows);
}

int change_registry(const node_command& c, const char* method, const std::string& path,
                    const char* said) {
  const auto reply = ask(c, method, path);
  if (!reply) return failed;
  if (reply->status != 200) return refused(*reply);
  std::cout << (c.json ? reply->body : std::string(said) + '\n');
  return ok;
}

int register_ca(const node_command& c, const registry_arguments& given) {
  catalog::Authority a;
  a.set_name(api::clean(given.name));
  for (const auto& [file, text] : {std::pair(given.certificate_file, a.mutable_certificate()),
                                   {given.verification_file, a.mutable_verification()}}) {
    std::ifstream in(file);
    const auto content = read_at_most(in, 1 << 20);
    const bool is_read = content && in.is_open() && !in.bad();
    *text = api::clean(content.value_or(""));
    if (is_read && text->find("PRIVATE KEY") == std::string::npos) continue;
    std::cerr << printable(file)
              << (is_read ? ": contains a private key, which must not be sent\n"
                          : ": cannot be read, or is larger than 1 MiB\n");
    return wrong_configuration;
  }
  const auto reply = ask(c, "POST", authorities_route, api::to_request_json(a));
  catalog::Authorities one;
  if (!understood(reply, *one.add_authorities(), 201)) return failed;
  std::cout << (c.json ? reply->body : authorities_text(one));
  return ok;
}

int list_device_certificates(const node_command& c, const registry_arguments& given) {
  std::string query = "?max=1000&ca=" + api::percent_encode(given.ca), next;
  if (given.locked) query += "&locked=true";
  if (given.expiring) query += "&expiring=true";
  if (given.within_s != 0) query += "&expiresWithin=" + std::to_string(given.within_s) + "s";
  std::vector<row> rows{{"ca", "serial", "name", "state", "expires"}};
  catalog::Certificates all;  // --json prints one document
  do {
    const auto reply =
        ask(c, "GET", certificates_route + query + "&from=" + api::percent_encode(next));
    catalog::Certificates page;
    if (!understood(reply, page)) return failed;
    for (const auto& one : page.certificates())
      rows.push_back({one.ca_id(), one.serial(), printable(one.name()),
                      one.locked() ? "locked" : "active",
                      one.certificate().empty() ? "not registered" : utc(one.not_after_ms())});
    if (c.json)
      all.MergeFrom(page);
    else
      std::cout << table(rows);
    rows.clear();
    next = page.next();
  } while (!next.empty());
  all.clear_next();
  if (c.json) std::cout << api::to_json(all);
  return ok;
}

struct registry_change {
  const char *command, *help, *method, *ending, *said;
};

void add_ca_commands(command_line& c, const std::shared_ptr<registry_arguments>& a) {
  CLI::App& group =
      c.group("ca", "register, list, suspend or delete the CAs of device certificates");
  c.ask(group, "code", "print the common name that a verification certificate must have",
        [](const node_command& n) {
          return show<catalog::RegistrationCode>(n, authorities_route + "/registration-code",
                                                 [](const auto& r) { return r.code() + '\n'; });
        });
  CLI::App& add_one = c.ask(group, "register", "register a CA, or its renewed certificate",
                            [a](const node_command& n) { return register_ca(n, *a); });
  add_one.add_option("name", a->name, "a name for the CA")->required();
  add_one.add_option("certificate", a->certificate_file, "the CA's certificate (PEM)")
      ->required()
      ->check(CLI::ExistingFile);
  add_one
      .add_option("verification", a->verification_file,
                  "a certificate that the CA has issued for `dunlin ca code` (PEM)")
      ->required()
      ->check(CLI::ExistingFile);
  c.ask(group, "list", "list the registered CAs",
        [](const node_command& n) { return show(n, authorities_route, authorities_text); });
  for (const registry_change& x :
       {registry_change{"suspend", "disconnect and refuse the devices of a CA", "POST", "/suspend",
                        "suspended"},
        {"resume", "lift the suspension of a CA", "POST", "/resume", "resumed"},
        {"delete", "delete a CA and its registrations, and disconnect its devices", "DELETE", "",
         "deleted"}})
    c.ask(group, x.command, x.help,
          [a, x](const node_command& n) {
            return change_registry(n, x.method,
                                   authorities_route + '/' + api::percent_encode(a->ca) + x.ending,
                                   x.said);
          })
        .add_option("authority", a->ca, "the CA's ID or serial number")
        ->required();
}

}  // namespace

void add_certificate_commands(command_line& c) {
  const auto a = std::make_shared<registry_arguments>();
  add_ca_commands(c, a);
  CLI::App& group = c.group("certificates", "list device certificates, or lock them out");
  CLI::App& listing = c.ask(group, "list", "list device certificates",
                            [a](const node_command& n) { return list_device_certificates(n, *a); });
  listing.add_option("--authority", a->ca, "only those of the CA with this ID or serial number");
  listing.add_flag("--locked", a->locked, "only those that are locked out");
  listing.add_flag("--expiring", a->expiring,
                   "only those that have expired or expire soon, and are not renewed");
  add_seconds(listing, "--expires-within", a->within_s,
              "only those that expire within this time, such as 90d");
  for (const registry_change& x :
       {registry_change{"lock", "lock a certificate out, and disconnect its device", "POST",
                        "/lock", "locked out"},
        {"unlock", "lift the lock-out of a certificate", "POST", "/unlock", "unlocked"},
        {"delete", "delete a registration; the device can still connect", "DELETE", "",
         "deleted"}}) {
    CLI::App& one = c.ask(group, x.command, x.help, [a, x](const node_command& n) {
      const std::string path = certificates_route + '/' + api::percent_encode(a->ca) + '/' +
                               api::percent_encode(a->serial) + x.ending;
      return change_registry(n, x.method, path + (a->unregistered ? "?unregistered=true" : ""),
                             x.said);
    });
    one.add_option("authority", a->ca, "the CA's ID or serial number")->required();
    one.add_option("serial", a->serial, "the certificate's serial number, in hexadecimal")
        ->required();
    if (std::string_view(x.command) == "lock")
      one.add_flag("--unregistered", a->unregistered,
                   "even if the certificate has never connected");
  }
}

}  // namespace dunlin::commands
