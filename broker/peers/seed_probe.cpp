#include "broker/peers/seed_probe.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "cluster/cluster_label.hpp"

namespace dunlin {
namespace {

constexpr uint64_t probe_every_ms = 1'000, probe_deciding_every_ms = 100;
// How long a decision waits for a seed that refuses the connection, if the database is empty: a
// seed listens only after it has found its own database empty, which it checks twice a second.
constexpr uint64_t probe_absent_ms = 1'000;
// The same for a silent seed, and for the heartbeat of one that serves.
constexpr uint64_t probe_silent_ms = 1'700;
// Nodes exit when their database has lost its data. Their objection lasts until they are back.
constexpr uint64_t objection_lasts_ms = 10'000;

}  // namespace

void seed_probe::watch() {
  if (!std::exchange(watches_, true)) tick();
}

void seed_probe::stop() {
  timer_.cancel();
  objections_.clear();
}

void seed_probe::tick() {
  begin();
  reactor_.timers().set(timer_, reactor_.now_ms() + probe_every_ms);
}

void seed_probe::ask_all() {
  asked_ms_ = reactor_.now_ms();
  if (lookups_ == 0)
    for (const std::string& seed : config_.seeds()) look_up(seed);
  for (const roster::row& r : nodes_.registered())
    if (!r.address.empty()) ask(r.address, /*is_seed=*/false);
}

void seed_probe::begin() {
  deciding_since_ms_ = reactor_.now_ms();
  absl::erase_if(contacts_, [this](const auto& entry) {
    return !entry.second.is_asked && reactor_.now_ms() >= entry.second.said_until_ms;
  });
  for (auto& [address, c] : contacts_) c.is_fresh = false;
  ask_all();
}

void seed_probe::look_up(const std::string& seed) {
  ++lookups_;
  resolve_(seed, [this, seed](const std::vector<std::string>& addresses) {
    --lookups_;
    // A failed lookup does not show that a node has gone.
    if (!addresses.empty()) addresses_[seed] = addresses;
    for (const std::string& address : std::vector(addresses_[seed])) ask(address, true);
  });
}

void seed_probe::ask(const std::string& address, bool is_seed) {
  contact& asked = contacts_[address];
  asked.is_seed |= is_seed;
  if (asked.is_fresh || std::exchange(asked.is_asked, true)) return;
  dial_(reactor_, address, [this, address](net::connection_ptr connection, int error) {
    contacts_[address].is_gone = !connection && error == ECONNREFUSED;
    contacts_[address].is_asked = connection != nullptr;
    if (!connection) return;
    cluster::read_challenge(
        self_, std::move(connection),
        [this, address](const net::connection_ptr&, const proto::Hello& theirs, const auto&) {
          contact& c = contacts_[address];
          c.is_asked = false;
          c.is_fresh = true;
          if (!theirs.has_cluster()) return;
          c.said = theirs;
          c.said_until_ms = reactor_.now_ms() + objection_lasts_ms;
        });
  });
}

// Null: none. A seed with another name or secret objects later, in the handshake.
const char* seed_probe::objection_of(const contact& c, const std::string& database_id) const {
  const proto::Hello& h = c.said;
  if (reactor_.now_ms() >= c.said_until_ms || h.stage() == proto::Hello::EMPTY_DATABASE ||
      !cluster::has_name_and_database(h.cluster(), config_.name()) ||
      (h.node().name() == self_.node.name() && h.node().incarnation() == self_.node.incarnation()))
    return nullptr;
  if (database_id.empty())
    return h.stage() == proto::Hello::AWAITS_RESTORE ? awaits_restore_text : other_database_text;
  if (h.stage() != proto::Hello::JOINED || c.is_gone) return nullptr;
  // Another cluster may have got the address of a registered node.
  if (h.cluster() != cluster::label_with_database(config_.name(), database_id))
    return c.is_seed ? other_database_text : nullptr;
  if (!h.has_process()) return too_old_text;
  return nodes_.confirms(h) ? nullptr : copy_text;
}

seed_probe::verdict seed_probe::tally(const std::string& database_id) const {
  verdict v;
  bool has_heard = false, may_serve = lookups_ > 0;
  for (const auto& [address, c] : contacts_) {
    if (const char* why = objection_of(c, database_id)) v.objections.push_back({address, why});
    const bool has_said = reactor_.now_ms() < c.said_until_ms;
    has_heard |= has_said;
    may_serve |= has_said ? !cluster::is_early(c.said) : !c.is_gone;
  }
  const auto waiting = std::ranges::stable_partition(
      v.objections, [](const objection& o) { return o.why != &awaits_restore_text[0]; });
  v.awaits_restore = !waiting.empty() && waiting.size() == v.objections.size();
  v.nobody_serves = database_id.empty() && has_heard && !may_serve;
  return v;
}

std::optional<seed_probe::verdict> seed_probe::decide(const std::string& database_id) {
  timer_.cancel();
  watches_ = true;
  const uint64_t waited_ms = reactor_.now_ms() - deciding_since_ms_;
  const bool is_due =
      lookups_ > 0 || std::ranges::any_of(contacts_, [](auto& c) { return c.second.is_asked; });
  const bool is_absent = std::ranges::any_of(config_.seeds(), [this](const std::string& seed) {
    const auto has_spoken = [this](const std::string& a) { return contacts_[a].is_fresh; };
    return addresses_[seed].empty() || !std::ranges::all_of(addresses_[seed], has_spoken);
  });
  const bool awaits_absent = database_id.empty() && is_absent && waited_ms < probe_absent_ms;
  verdict v = tally(database_id);
  // An objection waits too: the seed may have just begun to use this database, or be about to beat.
  if ((is_due || awaits_absent || !v.objections.empty()) && waited_ms < probe_silent_ms) {
    if (awaits_absent && reactor_.now_ms() >= asked_ms_ + probe_deciding_every_ms) ask_all();
    return std::nullopt;
  }
  if (std::ranges::none_of(objections_, &objection::is_too_old))
    for (const objection& o : v.objections)
      if (o.is_too_old()) log_too_old(contacts_[o.address].said.node().name());
  objections_ = v.objections;
  return v;
}

}  // namespace dunlin
