#include "broker/api/catalog_provider.hpp"

namespace dunlin::api {

task<const catalog::store*> read_catalog(provider& p) {
  const catalog::store* const items = p.catalog->items();
  if (!items) co_return no_catalog();
  co_await p.catalog->on_worker();
  co_return items;
}

task<> change_catalog(provider& p, catalog_editor edit) {
  return change_item(p, {}, std::move(edit));
}

task<> change_item(provider& p, std::string key, catalog_editor edit) {
  if (!p.catalog->items()) co_await fail(no_catalog());
  co_await p.catalog->change(std::move(key), std::move(edit));
}

failure no_catalog() {
  return error_response(409, "this feature is not enabled in the configuration",
                        "users need access.roles, and devices need product.topics "
                        "(docs/security/access-control.md): add them, and reload");
}

failure catalog_is_loading() {
  return try_again("the node is starting, and has not loaded the catalog and the bans yet");
}

failure disk_fault(const absl::Status& s) {
  return error_response(503, std::string(s.message()), "see the node's log for details");
}

}  // namespace dunlin::api
