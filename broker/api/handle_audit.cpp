// The audit log of this node, or of the cluster: what the nodes have in memory and the database.
#include <functional>
#include <map>

#include "broker/api/gather.hpp"
#include "broker/api/routes.hpp"

namespace dunlin::api {
namespace {

// `all` has the pages of several sources, which overlap, and `next` if one of them has more.
Audit audit_page(const audit_query& what, Audit all) {
  std::map<std::string, AuditEntry, std::greater<>> by_id;
  for (const AuditEntry& e : all.changes())
    if (what.matches(e)) by_id.emplace(e.id(), e);
  all.clear_changes();
  const bool has_more = all.has_next() || by_id.size() > what.most;
  for (const auto& [id, entry] : by_id) {
    if (static_cast<size_t>(all.changes_size()) == what.most) break;
    *all.add_changes() = entry;
    if (has_more) all.set_next(id);
  }
  return all;
}

task<Audit> list_audit(provider& p, request r) {
  const bool of_cluster = r.is_true("cluster");
  // By default, one node's log is not paged.
  const size_t most = of_cluster || r.query.contains("max") ? r.number("max") : SIZE_MAX;
  const audit_query what{r.text("kind"), r.text("contains"), r.text("from"), most,
                         r.is_true("ignoreCase")};
  if (!of_cluster || r.from_node) co_return audit_page(what, p.changes.show());
  const gathered<Audit> others = co_await gather<Audit>(p, r);
  Audit all = p.changes.show();
  for (const auto& [node, there] : others.responses) all.MergeFrom(there);
  for (const std::string& node : others.missing()) all.add_not_heard(node);
  if (p.database) {
    audit_query one_more = what;
    ++one_more.most;
    all.MergeFrom(co_await p.database->audit(one_more));
  }
  co_return audit_page(what, std::move(all));
}

}  // namespace

void add_audit(router& r, provider& p) {
  r.add("GET", "/api/v1/audit", right::operate, with(p, list_audit))
      .describe(
          "The audit log: changes, secret reads and issued tokens; with cluster=true those of all "
          "nodes.")
      .query({param::whole_cluster(),
              param::text("kind").about("One of change, secret_read, token."),
              param::text("contains").about("Only entries that contain this text."),
              param::page_size(), param::cursor(), param::ignore_case()});
}

}  // namespace dunlin::api
