// Checks a login that takes longer than a reactor has: slow passwords of the configuration, JSON
// Web Tokens, and users and devices of the catalog.
//
// Every refusal does the same work, so that nobody can find out which names exist.
//
//   catalog::login l{.client_id = "lamp1", .user_name = "ann", .password = "secret"};
//   const catalog::verdict v = check(l, sources_of_this_node());   // blocks: on a worker
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "broker/access/catalog/catalog.hpp"
#include "broker/access/product_keys.hpp"
#include "broker/access/roles.hpp"
#include "broker/access/users.hpp"
#include "broker/access/web_tokens.hpp"
#include "broker/mqtt/reason.hpp"

namespace dunlin::catalog {

// What the client has sent, and what the configuration said then.
struct login {
  std::string client_id, user_name, password;
  std::string address = {}, listener = {};
  bool anonymous = false;  // a name that nobody knows may connect
  std::shared_ptr<const access::user_table> users = {};
  std::shared_ptr<const access::role_table> roles = {};
  std::shared_ptr<const access::product_keys> product = {};
  bool by_certificate = false;          // user_name is that of a verified certificate
  std::function<bool()> has_left = {};  // the client, so nobody needs the verdict; may be empty
  std::string external_prefix = {};     // of the users of tokens and of the service
};

// What a login has relied on besides its user and role. The node records it, and compares it with
// what is in force after each change (broker/session/connect/login_check.hpp).
struct evidence {
  bool by_certificate = false;  // a certificate has named the user
  bool by_jwt = false;
  std::string issuer = {};       // of the JWT
  uint64_t key_fingerprint = 0;  // of the key that has signed the JWT
  uint64_t version = 0;          // of the credential in the catalog; 0: none
  double created_ms = 0;         // of that item: only a removal changes it
  // The permissions of a catalog user, without its credential, so that a reload reads no disk. For
  // an external user with access.external_grants: its grants, even if there are none. For a device:
  // its own role, and the permissions of its client ID as grants; null if it has neither.
  std::shared_ptr<const User> entry = {};
};

struct verdict {
  mqtt::reason code = mqtt::reason::success;
  std::string why = {};
  std::string user = {};
  bool is_checked = false;      // the client has shown that it is this user
  bool is_elsewhere = false;    // the user is not in the configuration
  access::role_ptr role = {};   // that the login gives; null: that of the user
  bool ask_service = false;     // nobody here knows the user
  bool ask_keys = false;        // the token's key is unknown, and key_source::ask() may find it
  uint64_t disconnect_ms = 0;   // when the connection has to end, since 1970; 0: never
  std::string_view cause = {};  // of a refusal; static text for the operator, not for the client
  bool in_catalog = false;      // the user, custom identity or device is an item of the catalog
  evidence found = {};
  bool ends_previous_secret = false;  // a device has used its new one (device_secrets.hpp)
  // Of a refused past login: it still exists, with another password or role. So its will stays.
  bool is_changed = false;
};

// The operator's own service (access.http).
class service {
 public:
  virtual ~service() = default;
  // Any thread. `done` is called once, on any thread and within a bounded time.
  virtual void ask(const login& l, std::function<void(verdict)> done) = 0;
  virtual bool fails() = 0;  // the last question got no answer that the node could use
};

// The keys of access.jwt. ask() looks for newer keys, and checks the login's token with them.
class key_source : public service {
 public:
  virtual std::shared_ptr<const access::web_tokens> current() = 0;  // null: none has arrived yet
  // Why a client that has logged in with such a token has to go; null: it may stay.
  virtual const char* withdrawal(std::string_view issuer, uint64_t key_fingerprint) = 0;
};

// Who knows users besides the configuration.
struct sources {
  const store* items = nullptr;                    // null: the catalog is empty
  std::shared_ptr<key_source> tokens = {};         // null: no access.jwt
  std::shared_ptr<catalog::service> service = {};  // null: no access.http
  bool any() const { return items || tokens || service; }
};

verdict check(const login& l, const sources& s);
verdict check_token(const login& l, const access::web_tokens* keys);
// What a user of this form may do here.
verdict let_in(const User& u, const login& l);
// The same for a device with this evidence::entry. Needs `l.product`.
verdict let_device_in(std::shared_ptr<const User> entry, const login& l);
// The same for a user of a JWT or of the authentication service. Its `topics` confine it even if
// the node enforces no roles.
verdict let_external_user_in(const User& u, const login& l);
// The same if the `topics` come from an acl of EMQX. The role "default" decides about the client ID.
verdict let_in_with_acl(User u, const login& l);
// `role` with the grants of `u`. Null, which allows everything, stays null.
access::role_ptr with_grants(access::role_ptr role, const User& u);
// What a user or device that has logged in earlier may do now. Needs no password. Reads the disk.
verdict find_present_role(const login& l, const store& items, bool is_device);
// Refuses a client of the product if the name is that of a user in the catalog. Reads the disk.
verdict check_id_is_free(std::string_view owner_of_id, const store& items);
inline constexpr std::string_view id_of_a_user = "the client ID belongs to a user";
inline constexpr std::string_view cause_hashed_secret =
    "a signature cannot be checked, because only a hash of the user's password is stored; set "
    "access.hash_passwords: false, and set the password again";
// For product.reserve_credential_ids. Reads the disk.
verdict check_id_has_no_credential(std::string_view client_id, const store& items);

// Changes when the item is replaced, but not with its grants.
uint64_t credential_version(const Item& i);
inline constexpr int grants_max = 1000;  // of one user; over: the API answers 507
// A user who has topics instead of a role gets a role of this name.
std::string own_role(std::string_view user_name);
// What is wrong with a user or device that somebody wants to put into the catalog; empty: nothing.
std::string fault_of(const User& u);
std::string fault_of(const Device& d);
std::string fault_of_rights(const User& u);  // its role, topics and grants alone

// Those of this process, for the handshake. Any thread.
bool has_sources();
sources sources_of_this_node();
bool service_fails();
std::string_view state_of_jwt_keys();  // as Node.jwt_keys in proto/api.proto
void set_items_of_this_node(const store* items);
void set_others_of_this_node(std::shared_ptr<key_source> tokens, std::shared_ptr<service> service);

}  // namespace dunlin::catalog
