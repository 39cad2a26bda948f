// Makes the settings of a running node from its configuration: sections are taken as they are, or
// compiled where a packet needs a faster form (users, bans, topics).
//
// Used by serve.cpp, at the start and after a reload:  node.put(to_settings(loaded->values));
#pragma once

#include "broker/config/config.hpp"
#include "broker/config/config_diff.hpp"
#include "broker/config/settings/settings.hpp"

namespace dunlin {

// `c` must be one that load_config() has accepted.
settings to_settings(const config& c);
// The same for a reload, with the former roles.
settings reloaded_settings(const config& c, const operate::changes& changed,
                           const settings& before);
// A part of them, with what the files of the secrets have now. Null: there are no keys and topics.
std::shared_ptr<const access::product_keys> to_product_keys(const config& c,
                                                            const access::role_table* roles);

// Whether access.external_grants is in force, by default or because it is written.
bool uses_external_grants(const config& c);

}  // namespace dunlin
