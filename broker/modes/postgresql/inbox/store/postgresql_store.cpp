#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>

#include "base/stable_hash.hpp"
#include "base/wall_clock.hpp"
#include "broker/modes/postgresql/client/sql_constants.hpp"
#include "broker/modes/postgresql/inbox/store/absence_calls.hpp"
#include "broker/modes/postgresql/inbox/store/columns.hpp"
#include "broker/modes/postgresql/inbox/store/containing_store.hpp"
#include "broker/modes/postgresql/inbox/store/dividing_store.hpp"
#include "broker/modes/postgresql/inbox/store/limit_parameters.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_results.hpp"
#include "broker/modes/postgresql/inbox/store/suspension_calls.hpp"

namespace dunlin::inbox {
namespace {

using postgresql::array;
using postgresql::bytea;
using postgresql::named;
using postgresql::parameters;
using postgresql::row;
using postgresql::rows;
using postgresql::sql_constant;

constexpr int32_t sweep_max = 1000, delayed_max = 64;
constexpr int32_t retained_page_rows = 5000, retained_page_bytes = 4 << 20;

static_assert(sql_constant("outcome_created") == static_cast<int32_t>(claim_outcome::created));
static_assert(sql_constant("outcome_outdated") == static_cast<int32_t>(claim_outcome::outdated));
static_assert(sql_constant("outcome_resumed") == static_cast<int32_t>(claim_outcome::resumed));
static_assert(sql_constant("outcome_will_first") ==
              static_cast<int32_t>(claim_outcome::will_first));
static_assert(sql_constant("outcome_busy") == static_cast<int32_t>(claim_outcome::busy));
static_assert(sql_constant("outcome_failed") == static_cast<int32_t>(claim_outcome::failed));
static_assert(sql_constant("outcome_deferred") == static_cast<int32_t>(claim_outcome::deferred));
static_assert(sql_constant("outcome_foreign") == static_cast<int32_t>(claim_outcome::foreign));
static_assert(sql_constant("flag_out_of_step") == out_of_step);
static_assert(sql_constant("flag_awaits_purge") == awaits_purge);
static_assert(sql_constant("flag_sent_is_estimate") == sent_is_estimate);
static_assert(sql_constant("flag_will_is_soft") == will_is_soft);
static_assert(sql_constant("flag_has_left_group") == has_left_group);

// A call has no reply if the node stops, if it has failed, or if it was a trial.
template <class Result, class F>
postgresql::completion<Result> on_success(const attempt& how, F f) {
  auto done = [how, f = std::move(f)](const absl::StatusOr<Result>& result) {
    if (result.ok() && how.mode != postgresql::call_mode::trial) return f(*result);
    if (how.ended && !absl::IsCancelled(result.status())) how.ended(result.status());
  };
  postgresql::completion<Result> c(std::move(done), how.mode);
  c.too_slow = how.too_slow;
  return c;
}

// Whether store.postgresql.bytes_max cannot affect any queue, so that an append need not add up the
// size of all queues. room_of_queues() has the rule.
bool has_ample_room(const postgresql::database& db, const queue_limits& l) {
  constexpr uint64_t growth_bytes_max = uint64_t{4} << 30;  // since the last heartbeat
  uint64_t bytes_max = l.bytes_max;
  for (const group_capacity& g : l.groups) bytes_max = std::max(bytes_max, g.most.bytes);
  return bytes_max <= l.total_bytes_max / 16 && db.has_lease() &&
         db.health().queued_bytes + l.incoming_bytes + growth_bytes_max <= l.total_bytes_max / 2;
}

class postgresql_store : public shared_store {
 public:
  explicit postgresql_store(postgresql::database& db) : db_(db) {}
  postgresql_store with(attempt how) const {
    postgresql_store copy = *this;
    copy.how_ = std::move(how);
    copy.how_.too_slow = how_.too_slow;
    return copy;
  }
  void set_too_slow(std::function<void()> f) { how_.too_slow = std::move(f); }

  bool has_lease() const override { return db_.has_lease(); }
  bool is_full() const override { return db_.is_full(); }
  uint64_t queued_bytes() const override { return db_.health().queued_bytes; }
  int64_t wall_clock_offset_ms() const override {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return wall_clock_ms() - std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
  }
  void observe(reply<cluster_view> on_beat) override { db_.observe(std::move(on_beat)); }
  void set_will_grace(int32_t seconds) override { *will_grace_s_ = seconds; }
  void beat_now() override { db_.beat_now(); }
  void set_routes_seen(int64_t version) override { db_.set_routes_seen(version); }

  void claim(std::vector<claim_request> all, reply<std::vector<claim_result>> done) override;
  void load(std::vector<key> ids, reply<std::vector<session_row>> done) override;
  void release(std::vector<release_request> all, reply<release_result> done) override;
  void sweep(reply<sweep_result> done) override;
  void subscribe(std::vector<subscription_change> changes, reply<int64_t> done) override;
  void prune_routes(reply<int64_t> done) override;
  void load_routes(int64_t after_version, reply<route_update> done) override;
  void match(match_request r, reply<match_result> done) override;
  void append(std::shared_ptr<const append_request> r, reply<append_result> done) override;
  void set_aside(const std::vector<withheld_chunk>& all, reply<bool> done) override;
  void return_aside(const std::vector<return_request>& all,
                    reply<std::vector<return_result>> done) override;
  void find_suspensions(const suspension_row& after, int32_t most,
                        reply<std::optional<std::vector<suspension_row>>> done) override {
    call_find_suspensions(session_reader(), after, most, std::move(done));
  }
  void mark_suspensions(const std::vector<suspension_row>& all, reply<bool> done) override {
    call_mark_suspensions(db_.sessions(), all, std::move(done));
  }
  void poll(poll_request r, reply<poll_result> done) override;
  void take(std::vector<take_request> all, queue_limits limits,
            reply<std::vector<take_result>> done) override;
  void find_absent_members(std::vector<key> groups,
                           reply<std::vector<absent_member>> done) override {
    call_find_absent_members(session_reader(), groups, std::move(done));
  }
  void return_held(const absent_member& m, reply<int64_t> done) override {
    call_return_held(db_.sessions(), m, std::move(done));
  }
  void settle_drops(std::vector<owner_drops> all, bool sweeps, reply<settled_drops> done) override;
  void note_deletion(const key& id) override;
  void keep(std::vector<retained_row> retained, std::vector<delayed_row> delayed,
            reply<bool> done) override;
  void load_retained(int64_t after_version, reply<retained_page> done) override;
  void claim_delayed(std::vector<int64_t> published, bool more,
                     reply<std::vector<int64_t>> done) override;
  void load_delayed(std::vector<int64_t> ids, reply<std::vector<std::string>> done) override;
  void find_long_queues(std::vector<key> ids, queue_limits l,
                        reply<std::vector<queue_progress>> done) override;
  void find_lagging_queues(std::vector<key> ids, queue_limits l,
                           reply<std::vector<lagging_queue>> done) override;
  void find_room_of_groups(std::vector<key> ids, queue_limits l,
                           reply<std::vector<group_room>> done) override;

 private:
  postgresql::lane& match_reader() { return db_.reader(0); }
  postgresql::lane& session_reader() { return db_.reader(1); }

  template <class T, class Decode>
  postgresql::lane::write_callback decoded_write(reply<T> done, const Decode& decode) const {
    return on_success<std::string>(how_,
                                   [done = std::move(done), decode](const std::string& bytes) {
                                     result_reader in(bytes);
                                     done(decode(in));
                                   });
  }
  template <class T, class Decode>
  postgresql::lane::read_callback decoded_read(reply<T> done, const Decode& decode) const {
    return on_success<rows>(
        how_, [done = std::move(done), decode](const rows& all) { done(decode(all)); });
  }

  postgresql::database& db_;
  attempt how_;
  std::shared_ptr<std::atomic<int32_t>> will_grace_s_ =
      std::make_shared<std::atomic<int32_t>>(default_will_grace_s);
  // Of the last load_routes(). The lane may outlive the store.
  struct loaded_routes {
    std::atomic<int64_t> version{-1}, server{0};
  };
  const std::shared_ptr<loaded_routes> loaded_ = std::make_shared<loaded_routes>();
};

void postgresql_store::claim(std::vector<claim_request> all,
                             reply<std::vector<claim_result>> done) {
  using request = claim_request;
  const auto hash_of = [](const request& r) { return stable_hash(r.client_id); };
  parameters p(named("ids", column<key>(all, &request::id)),
               named("client_ids", column<bytea>(all, &request::client_id)),
               named("users", column<bytea>(all, &request::user_name)),
               named("clean", column<bool>(all, &request::clean_start)),
               named("same_user_only", column<bool>(all, &request::same_user_only)),
               named("expiries", column<int64_t>(all, &request::expiry_s)),
               named("wills", column<bytea, true>(all, &request::will)),
               named("will_delays", column<int64_t>(all, &request::will_delay_s)),
               named("presences", column<bytea, true>(all, &request::presence)),
               named("known_claims", column<int64_t>(all, &request::known_claim)),
               named("client_hashes", column<int64_t>(all, hash_of)),
               named("reports_foreign", column<bool>(all, &request::reports_foreign)),
               named("replaceable_users", column<bytea>(all, &request::replaceable_user)),
               named("resumed_filters", column<bytea, true>(all, &request::resumed_filters)),
               named("drops_p2p", column<bool>(all, &request::drops_p2p)));
  std::vector<key> ids;
  ids.reserve(all.size());
  for (const request& r : all) ids.push_back(r.id);
  const auto decode = [ids = std::move(ids)](result_reader& in) {
    std::vector<claim_result> results;
    results.reserve(ids.size());
    for (const key& id : ids) {
      if (in.at_end())
        results.push_back({.outcome = claim_outcome::deferred, .granted = {.id = id}});
      else
        results.push_back(
            {static_cast<claim_outcome>(in.int32()), in.int32(), {id, in.int64(), in.int64()}});
      if (results.back().outcome != claim_outcome::foreign) continue;
      results.back().user_name = in.text();
      results.back().filters = in.text();
    }
    return results;
  };
  db_.sessions().write("claim", std::move(p), decoded_write(std::move(done), decode));
}

void postgresql_store::load(std::vector<key> ids, reply<std::vector<session_row>> done) {
  const auto decode = [](const rows& all) {
    std::vector<session_row> sessions;
    for (const row r : all) sessions.push_back(to_session_row(r));
    return sessions;
  };
  session_reader().read("load_sessions", parameters(named("ids", column(ids))),
                        decoded_read(std::move(done), decode));
}

void postgresql_store::release(std::vector<release_request> all, reply<release_result> done) {
  using request = release_request;
  array<int64_t> routed_queues;
  array<int32_t> routed_packets;
  for (const request& r : all)
    for (const uint16_t id : r.routed) {
      routed_queues.push_back(r.of.queue);
      routed_packets.push_back(id);
    }
  array<int64_t> finished_froms, finished_tos;
  for (const request& r : all)
    for (const auto& [from, to] : r.finished) {
      finished_froms.push_back(static_cast<int64_t>(from));
      finished_tos.push_back(static_cast<int64_t>(to));
    }
  std::vector<key> ids;
  ids.reserve(all.size());
  for (const request& r : all) ids.push_back(r.of.id);
  std::vector<key> over_limit;
  for (const request& r : all)
    if (r.is_over_limit) over_limit.push_back(r.of.id);
  parameters p(
      named("ids", column(ids)),
      named("claims", column<int64_t>(all, [](const request& r) { return r.of.claim; })),
      named("had_client", column<bool>(all, &request::had_client)),
      named("keeps_will", column<bool>(all, &request::keeps_will)),
      named("expiries", column<int64_t>(all, &request::expiry_s)),
      named("flag_sets", column<int32_t>(all, &request::flags)),
      named("acks", column<int64_t>(all, [](const request& r) { return r.at.acked; })),
      named("releases", column<int64_t>(all, [](const request& r) { return r.at.released; })),
      named("sents", column<int64_t>(all, [](const request& r) { return r.at.sent; })),
      named("routed_queues", std::move(routed_queues)),
      named("routed_packets", std::move(routed_packets)),
      named("will_grace_s", will_grace_s_->load()),
      named("finished_counts",
            column<int32_t>(all, [](const request& r) { return r.finished.size(); })),
      named("finished_froms", std::move(finished_froms)),
      named("finished_tos", std::move(finished_tos)),
      named("resumes", column<bytea, true>(all, &request::resume)),
      named("will_waits_s", column<int64_t>(all, &request::will_waited_s)),
      named("over_limit", column(over_limit)));
  const auto decode = [ids = std::move(ids)](result_reader& in) {
    release_result r;
    for (auto i = static_cast<size_t>(in.int32()); i < ids.size(); ++i)
      r.deferred.push_back(ids[i]);
    while (!in.at_end()) r.waiting_nodes.push_back(in.int32());
    return r;
  };
  db_.sessions().write("release", std::move(p), decoded_write(std::move(done), decode));
}

void postgresql_store::sweep(reply<sweep_result> done) {
  const auto decode = [](result_reader& in) {
    sweep_result r{.more = in.int32() >= sweep_max};
    while (!in.at_end()) r.claimed.push_back({in.uuid(), in.int64(), in.int64()});
    return r;
  };
  db_.sessions().write(
      "sweep", parameters(named("grace_s", will_grace_s_->load()), named("most", sweep_max)),
      decoded_write(std::move(done), decode));
}

void postgresql_store::subscribe(std::vector<subscription_change> changes, reply<int64_t> done) {
  db_.sessions().write(
      "subscribe", subscribe_parameters(changes),
      decoded_write(std::move(done), [](result_reader& in) { return in.int64(); }));
}

void postgresql_store::prune_routes(reply<int64_t> done) {
  db_.sessions().write("prune_routes", {}, decoded_write(std::move(done), [](result_reader& in) {
                         return in.int64();
                       }));
}

void postgresql_store::load_routes(int64_t after_version, reply<route_update> done) {
  const auto decode = [loaded = loaded_](const rows& all) {
    route_update u{.version = all[0][0].int64(), .replaces = all[0][4].boolean()};
    loaded->version = u.version;
    loaded->server = all[0][5].int64();
    for (const row r : all) {
      if (!r[1].is_null())
        u.added.push_back(
            {std::string(r[1].bytes()), std::string(r[2].bytes()), std::string(r[3].bytes())});
    }
    return u;
  };
  db_.load_routes(after_version,
                  [done = std::move(done), decode](const rows& all) { done(decode(all)); });
}

void postgresql_store::match(match_request r, reply<match_result> done) {
  using filter = std::pair<key, key>;
  const auto decode = [filters = r.filters.size(), clients = r.clients.size()](const rows& all) {
    match_result result(filters + clients);
    for (const row found : all) {
      const int32_t at = found[0].int32();
      const size_t index = static_cast<size_t>(std::abs(at) - 1) + (at < 0 ? filters : 0);
      result[index].push_back({found[1].uuid(), found[2].int64(),
                               decode_subscription(found[3].int32(), found[4].int32()),
                               std::string(found[5].bytes())});
    }
    return result;
  };
  match_reader().read_unconfirmed(
      "match_subscriptions",
      parameters(named("keys", column<key>(r.filters, &filter::first)),
                 named("afters", column<key>(r.filters, &filter::second)),
                 named("page", static_cast<int32_t>(r.page)), named("clients", column(r.clients)),
                 named("server", loaded_->server.load())),
      decoded_read(std::move(done), decode));
}

void postgresql_store::append(std::shared_ptr<const append_request> r, reply<append_result> done) {
  using change = queue_change;
  const auto of_progress = [&](auto progress::*member) {
    return column<int64_t>(r->queues, [member](const change& c) { return c.done.*member; });
  };
  const auto size_of = [&](const change& c) {
    return c.pack.size() + (c.body != 0 ? r->bodies[c.body - 1].size() : 0);
  };
  const uint64_t total_bytes_max = has_ample_room(db_, r->limits) ? 0 : r->limits.total_bytes_max;
  parameters p(named("ids", column<key>(r->queues, &change::id)),
               named("queues", column<int64_t>(r->queues, &change::queue)),
               named("counts", column<int32_t>(r->queues, &change::count)),
               named("exempts", column<int32_t>(r->queues, &change::exempt)),
               named("packs", column<bytea>(r->queues, &change::pack)),
               named("sizes", column<int32_t>(r->queues, size_of)),
               named("body_numbers", column<int32_t>(r->queues, &change::body)),
               named("bodies", column<bytea>(r->bodies, std::identity())),
               named("expiries", column<int64_t>(r->queues, &change::expires_ms)),
               named("acked_from", of_progress(&progress::acked_from)),
               named("acks", of_progress(&progress::acked)),
               named("releases", of_progress(&progress::released)),
               named("freed_messages", of_progress(&progress::freed_messages)),
               named("freed_bytes", of_progress(&progress::freed_bytes)),
               named("group_ids", column<key>(r->groups, &change::id)),
               named("group_queues", column<int64_t>(r->groups, &change::queue)),
               named("group_packs", column<bytea>(r->groups, &change::pack)),
               named("group_expiries", column<int64_t>(r->groups, &change::expires_ms)),
               named("affinities", nullable_column(r->groups, &change::affinity)),
               named("last_members", column<key>(r->groups, &change::last_member)),
               named("receipt_queues", column<int64_t>(r->receipts, &receipt_change::queue)),
               named("receipt_packets", column<int32_t>(r->receipts, &receipt_change::packet_id)),
               named("receipt_throughs", nullable_column(r->receipts, &receipt_change::through)),
               named("read_mail", column(r->read_mail)), named("skips_locked", r->skips_locked),
               named("paces", of_progress(&progress::pace)));
  p.add(postgresql::named_row("limits", limits_row(r->limits, total_bytes_max)));
  db_.messages().write("append", std::move(p), decoded_write(std::move(done), to_append_result));
}

void postgresql_store::set_aside(const std::vector<withheld_chunk>& all, reply<bool> done) {
  parameters p(named("queues", column<int64_t>(all, &withheld_chunk::queue)),
               named("firsts", column<int64_t>(all, &withheld_chunk::first)),
               named("counts", column<int32_t>(all, &withheld_chunk::count)),
               named("packs", column<bytea>(all, &withheld_chunk::messages)),
               named("expiries", column<int64_t>(all, &withheld_chunk::expires_ms)));
  const auto confirm = [done = std::move(done)](const absl::StatusOr<std::string>& result) {
    if (result.ok()) done(true);
  };
  db_.sessions().write("set_aside", std::move(p), {confirm, postgresql::call_mode::postpone});
}

void postgresql_store::return_aside(const std::vector<return_request>& all,
                                    reply<std::vector<return_result>> done) {
  using request = return_request;
  const auto decode = [](result_reader& in) {
    std::vector<return_result> results;
    while (!in.at_end())
      results.push_back({.cut = static_cast<uint64_t>(in.int64()),
                         .next = static_cast<uint64_t>(in.int64()),
                         .has_more = in.int64() != 0});
    return results;
  };
  parameters p(named("ids", column<key>(all, [](const request& r) { return r.of.id; })),
               named("claims", column<int64_t>(all, [](const request& r) { return r.of.claim; })),
               named("acks", column<int64_t>(all, &request::acked)),
               named("positions", column<int64_t>(all, &request::position)),
               named("unsents", column<int64_t>(all, &request::unsent)));
  db_.sessions().write("return_aside", std::move(p), decoded_write(std::move(done), decode));
}

void postgresql_store::poll(poll_request r, reply<poll_result> done) {
  using fetch = fetch_request;
  session_reader().read_unconfirmed(
      "poll",
      parameters(named("n", db_.node_id()), named("read_mail", column(r.read_mail)),
                 named("mail_max", r.with_mail ? poll_mail_max : 0),
                 named("queues", column<int64_t>(r.fetches, &fetch::queue)),
                 named("afters", column<int64_t>(r.fetches, &fetch::from)),
                 named("page_counts", column<int32_t>(r.fetches, &fetch::pages)),
                 named("page_messages", page_messages), named("page_bytes", page_bytes),
                 named("poll_bytes", poll_bytes), named("groups", column(r.groups)),
                 named("known_version", loaded_->version.load()),
                 named("server", loaded_->server.load())),
      decoded_read(std::move(done), &to_poll_result));
}

void postgresql_store::take(std::vector<take_request> all, queue_limits limits,
                            reply<std::vector<take_result>> done) {
  using request = take_request;
  parameters p(
      named("groups", column<key>(all, &request::group)),
      named("members", column<key>(all, [](const request& r) { return r.member.id; })),
      named("claims", column<int64_t>(all, [](const request& r) { return r.member.claim; })),
      named("counts", column<int32_t>(all, &request::count)),
      named("member_options", column<bytea>(all, &request::options)));
  p.add(limit_parameters(limits));
  const auto decode = [](result_reader& in) {
    std::vector<take_result> results;
    while (!in.at_end()) {
      results.push_back(
          {static_cast<uint32_t>(in.int32()), static_cast<uint64_t>(in.int64()), in.int32() != 0});
      for (int32_t left = in.int32(); left > 0; --left) results.back().copies.push_back(in.text());
    }
    return results;
  };
  db_.sessions().write("take", std::move(p), decoded_write(std::move(done), decode));
}

void postgresql_store::settle_drops(std::vector<owner_drops> all, bool sweeps,
                                    reply<settled_drops> done) {
  array<postgresql::text> reasons;
  for (const owner_drops& d : all) reasons.push_back(d.last_reason);
  parameters p(named("ids", column<key>(all, &owner_drops::id)),
               named("queues", column<int64_t>(all, &owner_drops::queue)),
               named("counts", column<int64_t>(all, &owner_drops::count)),
               named("reasons", std::move(reasons)), named("most", sweeps ? sweep_max : 0));
  db_.kept().write("settle_drops", std::move(p), decoded_write(std::move(done), to_settled_drops));
}

void postgresql_store::note_deletion(const key& id) {
  db_.sessions().write("note_deletion", parameters(named("session_id", id)),
                       [](const absl::StatusOr<std::string>&) {});
}

void postgresql_store::keep(std::vector<retained_row> retained, std::vector<delayed_row> delayed,
                            reply<bool> done) {
  parameters p(named("keys", column<key>(retained, &retained_row::id)),
               named("stamps", column<int64_t>(retained, &retained_row::stamp)),
               named("expiries", column<int64_t>(retained, &retained_row::expires_ms)),
               named("messages", column<bytea>(retained, &retained_row::message)),
               named("delays", column<int64_t>(delayed, &delayed_row::delay_s)),
               named("delayed_messages", column<bytea>(delayed, &delayed_row::message)));
  db_.kept().write("keep_messages", std::move(p),
                   decoded_write(std::move(done), [](result_reader&) { return true; }));
}

void postgresql_store::load_retained(int64_t after_version, reply<retained_page> done) {
  const auto decode = [after_version](const rows& all) {
    retained_page page;
    for (const row r : all) {
      page.version = r[0].int64();
      if (!r[2].is_null())
        page.rows.push_back({.stamp = unsigned_of(r[1]), .message = std::string(r[2].bytes())});
    }
    int64_t bytes = 0;
    for (const retained_row& row : page.rows) bytes += std::ssize(row.message);
    page.is_last = page.version - after_version < retained_page_rows && bytes < retained_page_bytes;
    return page;
  };
  db_.kept().read(
      "load_retained",
      parameters(named("n", db_.node_id()), named("after", after_version),
                 named("page_rows", retained_page_rows), named("page_bytes", retained_page_bytes)),
      decoded_read(std::move(done), decode));
}

void postgresql_store::claim_delayed(std::vector<int64_t> published, bool more,
                                     reply<std::vector<int64_t>> done) {
  const auto decode = [](result_reader& in) {
    std::vector<int64_t> ids;
    while (!in.at_end()) ids.push_back(in.int64());
    return ids;
  };
  db_.kept().write(
      "claim_delayed",
      parameters(named("published", column(published)), named("most", more ? delayed_max : 0)),
      decoded_write(std::move(done), decode));
}

void postgresql_store::load_delayed(std::vector<int64_t> ids,
                                    reply<std::vector<std::string>> done) {
  const auto decode = [](const rows& all) {
    std::vector<std::string> messages;
    for (const row r : all) messages.emplace_back(r[0].bytes());
    return messages;
  };
  db_.kept().read("load_delayed", parameters(named("ids", column(ids))),
                  decoded_read(std::move(done), decode));
}

void postgresql_store::find_long_queues(std::vector<key> ids, queue_limits l,
                                        reply<std::vector<queue_progress>> done) {
  parameters p(named("ids", column(ids)), named("messages_max", as_limit(l.messages_max)),
               named("bytes_max", as_limit(l.bytes_max)), named("drops_oldest", l.drops_oldest));
  p.add(capacity_parameters(l));
  session_reader().read("find_long_queues", std::move(p),
                        decoded_read(std::move(done), &to_long_queues));
}

void postgresql_store::find_lagging_queues(std::vector<key> ids, queue_limits l,
                                           reply<std::vector<lagging_queue>> done) {
  parameters p(named("ids", column(ids)));
  p.add(limit_parameters(l)).add(capacity_parameters(l));
  match_reader().read_unconfirmed("find_lagging_queues", std::move(p),
                                  decoded_read(std::move(done), &to_lagging_queues));
}

void postgresql_store::find_room_of_groups(std::vector<key> ids, queue_limits l,
                                           reply<std::vector<group_room>> done) {
  parameters p(named("ids", column(ids)), named("messages_max", as_limit(l.messages_max)),
               named("bytes_max", as_limit(l.bytes_max)),
               named("total_bytes_max", as_limit(l.total_bytes_max)),
               named("space_max", as_limit(l.space_max)), named("counts_spools", l.counts_spools));
  p.add(capacity_parameters(l));
  match_reader().read_unconfirmed("find_room_of_groups", std::move(p),
                                  decoded_read(std::move(done), &to_group_rooms));
}

}  // namespace

std::unique_ptr<shared_store> make_postgresql_store(postgresql::database& db,
                                                    failure_handler on_failure) {
  return std::make_unique<dividing_store<containing_store<postgresql_store>>>(
      db, std::move(on_failure));
}

}  // namespace dunlin::inbox
