#include "broker/node/role_history.hpp"

#include <fstream>
#include <iterator>
#include <utility>

#include "base/bytes.hpp"
#include "base/wall_clock.hpp"
#include "broker/config/to_settings.hpp"
#include "broker/guard/ban_writer.hpp"

namespace dunlin {
namespace {

// What the roles are made of. It has no secret.
std::string serialize_roles(const config& c) {
  config part;
  *part.mutable_access()->mutable_roles() = c.access().roles();
  part.mutable_access()->set_enforce(c.access().enforce());
  for (const auto& u : c.access().users()) {
    if (!u.has_role()) continue;
    auto& user = *part.mutable_access()->add_users();
    user.set_name(u.name());
    user.set_role(u.role());
  }
  *part.mutable_product()->mutable_topics() = c.product().topics();
  part.mutable_product()->set_device_role(c.product().device_role());
  if (c.product().keys_size() > 0) part.mutable_product()->add_keys();
  return part.SerializeAsString();
}

}  // namespace

void role_history::load(const std::string& data_dir, postgresql::database* db) {
  if (!db) {
    file_ = data_dir + "/roles";
    std::ifstream in(file_, std::ios::binary);
    stored_.assign(std::istreambuf_iterator<char>(in), {});
    return;
  }
  shared_.emplace(*db, shared_items::family::roles,
                  [this](std::vector<std::string> values, const std::function<void(bool)>& done) {
                    stored_ = std::move(values.back());
                    done(true);
                  });
  db->observe_work([this](const postgresql::due_work& due) {
    if (!is_loaded()) shared_->follow(due.items);
  });
}

std::vector<access::role_version> role_history::add(const config& c) {
  constexpr size_t former_max = 4;
  const int64_t now_ms = wall_clock_ms();
  const std::string present = serialize_roles(c);
  std::vector<std::pair<int64_t, std::string_view>> former;
  for (byte_reader in(stored_); in.whole() && !in.rest().empty();) {
    const auto replaced_ms = in.number<int64_t>();  // 0: it was in force until now
    const std::string_view roles = in.string();
    const access::role_version v{nullptr, nullptr, replaced_ms == 0 ? now_ms : replaced_ms};
    if (in.whole() && v.is_recent(now_ms) && roles != present)
      former.emplace_back(v.replaced_ms, roles);
  }
  // The oldest stays, since the others may be attempts to repair a mistake.
  if (former.size() > former_max) former.erase(former.begin() + 1);
  std::vector<access::role_version> all;
  std::string now;
  former.emplace_back(0, present);
  for (const auto& [replaced_ms, roles] : former) {
    put_number(now, replaced_ms);
    put_string(now, roles);
    config part;
    if (replaced_ms == 0 || !part.ParseFromString(std::string(roles))) continue;
    const auto table = to_roles(part);
    all.push_back({table, to_product_keys(part, table.get()), replaced_ms});
  }
  if (std::exchange(stored_, now) == now) return all;
  if (shared_)
    shared_->put({{.name = "roles", .value = now}}, [] {});
  else
    guard::replace_file(file_, now).IgnoreError();  // the node serves without it
  return all;
}

}  // namespace dunlin
