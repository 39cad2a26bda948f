// What other_nodes learns from the database of the postgresql mode: which nodes are registered, and
// which have been expelled. A node that leaves expels itself. Only nodes that write to this
// database become members, so no other one can report an expulsion or take this node's name.
#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "broker/peers/other_nodes.hpp"
#include "broker/peers/too_old.hpp"
#include "cluster/cluster_label.hpp"
#include "cluster/frame.hpp"

namespace dunlin {

void other_nodes::use_database(database_link d) {
  first().post([this, d = std::move(d)] {
    self_.cluster = cluster::label_with_database(options_.config.name(), d.id);
    self_.process = d.process;
    database_ = d;
    roster_.join_as(d.process);
  });
}

void other_nodes::set_registered(std::vector<roster::row> nodes) {
  first().post([this, nodes = std::move(nodes)] {
    roster_.read(nodes, now_ms());
    absl::btree_set<std::string> names;
    registered_.clear();
    for (const roster::row& r : roster_.registered()) {
      if (r.process == self_.process) continue;
      names.insert(r.name);
      if (!r.address.empty()) registered_.push_back(r.address);
    }
    settle_unconfirmed();
    knows_all_registered_ =
        std::ranges::all_of(names, [this](const auto& name) { return others_.contains(name); });
    note_expelled(names);
  });
}

proto::Hello other_nodes::begin_hello() const {
  proto::Hello h;
  if (database_ && !database_->has_lease())
    if (const auto beat = roster_.beat_of(self_.process)) h.set_last_beat(*beat);
  return h;
}

// A member has been confirmed before, here or by the node that told of it.
bool other_nodes::is_confirmed(const proto::Hello& h) const {
  if (!database_ || roster_.confirms(h)) return true;
  const auto member = others_.find(h.node().name());
  return member != others_.end() && member->second.actor &&
         member->second.process.incarnation() == h.node().incarnation();
}

void other_nodes::confirm(const proto::Hello& h, std::function<void(bool)> done) {
  constexpr uint64_t heartbeat_within_ms = 3'000;  // less than a greeting may take
  if (is_confirmed(h)) return done(true);
  unconfirmed_.push_back({h, now_ms() + heartbeat_within_ms, std::move(done)});
  database_->read_nodes();
}

void other_nodes::settle_unconfirmed() {
  for (unconfirmed& u : std::exchange(unconfirmed_, {})) {
    const bool is_in_database = is_confirmed(u.hello);
    if (is_in_database || now_ms() >= u.until_ms)
      u.done(is_in_database);
    else
      unconfirmed_.push_back(std::move(u));
  }
}

void other_nodes::admit(net::connection_ptr c, const proto::Hello& theirs, proto::Hello ours) {
  // A node without a lease cannot look. But the caller links only after it has found the last
  // heartbeat of this node in its own database.
  if (database_ && !database_->has_lease() && theirs.has_process())
    return join(std::move(c), theirs, std::move(ours));
  confirm(theirs, [this, c, theirs, ours](bool is_in_database) mutable {
    if (c->closed()) return;
    if (is_in_database) return join(std::move(c), theirs, std::move(ours));
    const std::string& name = theirs.node().name();
    if (theirs.has_process()) {
      ours.set_refusal("one of the two nodes uses a copy of the other one's database");
      log::error("node_refused", {{"node", name}, {"address", c->peer()}, {"why", ours.refusal()}});
    } else {
      ours.set_refusal("node " + name + " " + too_old_text);
      log_too_old(name);
    }
    // A link would not dial again soon after a refusal, and the database may only be slow.
    if (theirs.introduction()) cluster::append_frame(ours, {}, c->out());
    c->close();
  });
}

// Only with a fresh list: during a database outage, the last list lacks nodes that joined later.
void other_nodes::note_expelled(const absl::btree_set<std::string>& registered) {
  for (auto& [name, other] : others_) {
    const bool expelled = !other.may_be_alive && !registered.contains(name);
    if (std::exchange(other.expelled, expelled) != expelled)
      caf::anon_send(other.actor,
                     peer_standing{.process = other.process, .alive = false, .expelled = expelled});
  }
}

// A new node may have taken over the address, and be reachable only as a seed.
bool other_nodes::is_expelled_seed(const std::string& address) const {
  if (!knows_all_registered_) return false;
  bool found = false;
  for (const auto& [name, other] : others_) {
    if (other.process.address() != address) continue;
    if (!other.expelled) return false;
    found = true;
  }
  return found;
}

void other_nodes::report(const std::string& node, report_expulsion e) {
  first().post([this, node, e] {
    const auto found = others_.find(node);
    if (found == others_.end()) return;
    found->second.last_expulsion = e;
    caf::anon_send(found->second.actor, e);
  });
}

}  // namespace dunlin
