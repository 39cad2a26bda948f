// Who an AMQP client is, and where it may publish.
//
// The user name is base64("0:INSTANCE:KEY") and the password signs the client's `signKey`, however
// old that is: the SDK sends the one of its first start for months.
//
//   auto who = log_in(event, settings);   // null: refuse it
//   if (who && who->may_publish("home/lamp1/cmd")) ...
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/access/catalog/catalog.hpp"
#include "broker/access/rights.hpp"
#include "broker/config/settings/settings.hpp"
#include "broker/product/amqp/protocol.hpp"

namespace dunlin::amqp {

struct backend {
  std::string name;            // the key's ID, or the user
  bool is_user = false;        // else it has a key
  access::role_ptr role = {};  // null: it may do everything
  bool may_publish(std::string_view topic) const;
  bool may_read(std::string_view filter) const;
};

// With `items` it also finds users of the catalog, and may wait for the disk.
std::optional<backend> log_in(const event::log_in& l, const settings& s,
                              const catalog::store* items = nullptr);

}  // namespace dunlin::amqp
