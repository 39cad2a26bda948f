#include "broker/node/config_log.hpp"

#include "base/log.hpp"

namespace dunlin {

void log_reload(const operate::reload_outcome& o) {
  for (const auto& f : o.faults) log::error("reload_fault", {{"fault", f}});
  for (const auto& w : o.warnings) log::warn("configuration", {{"warning", w}});
  for (const auto& c : o.changed)
    log::info("reload_changed",
              {{"key", c.key}, {"from", c.from}, {"to", c.to}, {"in_force", to_string(c.when)}});
  for (const auto& c : o.needs_restart)
    log::warn("reload_needs_restart", {{"key", c.key}, {"from", c.from}, {"to", c.to}});
  if (o.faults.empty())
    log::info("reloaded", {{"file", o.file},
                           {"changed", o.changed.size()},
                           {"need_restart", o.needs_restart.size()}});
  else
    log::error("reload_refused",
               {{"file", o.file},
                {"faults", o.faults.size()},
                {"hint", "nothing was changed; fix the errors and reload again"}});
}

void log_openness(const config& c) {
  if (c.access().roles_size() == 0)
    log::warn("everything_allowed",
              {{"why",
                "there are no access.roles: every client may use any client ID, and publish "
                "and subscribe to everything"}});
  else if (!c.access().enforce())
    log::warn("everything_allowed",
              {{"why", "access.enforce is off: the node only logs what the roles would deny"}});
}

}  // namespace dunlin
