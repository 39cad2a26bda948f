// The one check of a past login against what is in force now: is its method still enabled, does its
// identity still exist, and with which permissions? It serves connections after each change of the
// configuration or the catalog, and wills when they are due. It needs no secret and calls no
// service.
//
//   const LoginRecord r = record_login(node, who, certificate, request);   // at CONNECT
//   const catalog::verdict v = check_login(node, client_id, r, nullptr);   // v.role: null is all
#pragma once

#include <memory>
#include <optional>
#include <string_view>

#include "broker/core/shared_text.hpp"
#include "broker/session/connect/client_role.hpp"

namespace dunlin {

inline constexpr const char* certificate_has_external_name =
    "the user name of its certificate begins with access.external_prefix";

class client;

catalog::LoginRecord::Login method_of_login(const settings& s, const identity& who);
catalog::LoginRecord record_login(const node_context& n, const identity& who,
                                  const std::optional<net::peer_certificate>& certificate,
                                  const connect_request& r);
// Whether a connection has to keep the record. If not, plain_record() can make it again.
bool needs_record(const identity& who, bool has_certificate);
// Of an anonymous client, whose `user` is empty, or of one with a password of access.users.
catalog::LoginRecord plain_record(std::string_view user, std::string_view listener);
// The client is connected.
catalog::LoginRecord record_of_connection(const client& c);
bool parse_record(const core::shared_text& text, catalog::LoginRecord& into);

// What a connection has in memory, and a will does not.
struct held_login {
  access::role_ptr role = {};
  const access::tokens* tokens = nullptr;
  std::shared_ptr<const catalog::User> entry = {};
  bool is_outdated = false;  // the catalog has changed for its user or its client ID
};

// A refusal has a role if the user was replaced, or it or its role was removed: what the name may
// still do. Makes one or two point lookups in the catalog if that may have changed for this login.
// For an external user, `found.entry` replaces that of `held`, even if it is null.
// Without `held`, which is for a will, another password or role is no refusal.
catalog::verdict check_login(const node_context& n, std::string_view client_id,
                             const catalog::LoginRecord& r, const held_login* held);
// The same for the author of a delayed message, whose credential and login method do not matter.
catalog::verdict check_author(const node_context& n, std::string_view client_id,
                              const catalog::LoginRecord& r);
// Whether check_login() of a will may read the catalog.
bool depends_on_catalog(const settings& s, const catalog::LoginRecord& r);

}  // namespace dunlin
