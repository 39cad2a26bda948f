// The audit log of this node, or of the cluster: what the nodes have in memory and the database.
#include <functional>
#include <map>

#include "broker/api/ask_all.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/parameters.hpp"
#include "broker/api/routes.hpp"

namespace dunlin::api {
namespace {

// `all` has the pages of several sources, which overlap, and `next` if one of them has more.
response audit_page(const audit_query& what, Audit all) {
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
  return json_response(all);
}

void list_audit(const std::shared_ptr<const node_provider>& p, const request& r,
                const respond& done) {
  parameters q(r);
  const bool of_cluster = q.truth("cluster").value_or(false);
  const audit_query what{q.text("kind"), q.text("contains"), q.text("from"),
                         q.number("max", of_cluster ? 100 : SIZE_MAX, 1, 1000)};
  if (q.wrong()) return done(error_response(400, *q.wrong()));
  if (!of_cluster || r.from_node) return done(audit_page(what, p->changes->show()));
  ask_others(p, r, done, [p, what, done](const others_answers& others) {
    Audit all = p->changes->show();
    for (size_t i = 0; i < others.answers.size(); ++i) {
      Audit there;
      if (from_answer(others.answers[i].body, there)) all.add_not_heard(clean(others.heard[i]));
      identify_entries(others.heard[i], there);
      all.MergeFrom(there);
    }
    for (const std::string& node : others.missing()) all.add_not_heard(clean(node));
    if (!p->stored_audit) return done(audit_page(what, std::move(all)));
    audit_query one_more = what;
    ++one_more.most;
    p->stored_audit(
        one_more, [what, all = std::move(all), done](const absl::StatusOr<Audit>& stored) mutable {
          if (stored.ok())
            all.MergeFrom(*stored);
          else
            all.set_database_error(clean(std::string(stored.status().message())));
          done(audit_page(what, std::move(all)));
        });
  });
}

}  // namespace

void add_audit(router& r, const std::shared_ptr<const node_provider>& p) {
  r.add("GET", "/api/v1/audit", right::operate,
        [p](const request& q, const respond& done) { list_audit(p, q, done); });
}

}  // namespace dunlin::api
