#include "broker/session/subscriber/group_loans.hpp"

#include <map>
#include <utility>

#include "broker/routing/queues/group_queues.hpp"
#include "broker/session/client_host.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/shared_return.hpp"

namespace dunlin {
namespace {

using member_reports = std::map<uint32_t, member_report>;  // by core::share_of

void send_reports(session_base& s, member_reports&& all) {
  for (auto& [share, report] : all) {
    const auto shard = s.node().queues->shard_of(share);
    if (!shard) continue;
    report.member = &s.status();
    caf::anon_send(s.node().shards[*shard],
                   queue_task{[of = share, r = std::move(report)](group_queues& queues) {
                     queues.take(of, r);
                   }});
  }
}

bool has_queues(const session_base& s) { return s.node().queues && !s.node().queues->is_empty(); }

}  // namespace

void report_finished(session_base& s, core::tally& t) {
  if (!has_queues(s)) return;
  member_reports reports;
  std::erase_if(t.finished, [&](core::finished& f) {
    const bool is_loan = core::is_loan(f.share);
    if (is_loan || (f.share && f.msg->qos() == 2))
      reports[core::group_share(f.share)].finished.push_back(is_loan ? std::move(f) : f);
    return is_loan;
  });
  send_reports(s, std::move(reports));
}

void return_loans(session_base& s, std::vector<core::delivery>& messages) {
  if (!has_queues(s)) return;
  member_reports reports;
  std::erase_if(messages, [&](core::delivery& d) {
    if (!core::is_loan(d.share)) return false;
    reports[core::group_share(d.share)].returned.push_back(std::move(d.msg));
    return true;
  });
  send_reports(s, std::move(reports));
}

void answer_queue(client_host& s, const return_unsent& request) {
  const uint32_t share = core::share_of(request.group.view(), request.filter.view());
  core::outgoing& to_client = s.state().to_client;
  // A session that is not stored is about to end, and then returns everything in order.
  if (!s.connection() && s.status().is_stored()) {
    const uint64_t delay_ms = s.node().in_force().topics.shared_return_after_ms;
    if (request.is_overdue && s.state().offline_ms(s.home().now_ms()) >= delay_ms) {
      core::tally t;
      auto all = to_client.take_shared(t, core::loan_of(share));
      return_loans(s, all);
      s.deliveries().count(t);
    }
    return_unsent_loans(s, share);
  }
  member_report::holding h{.all = waiting_on_disk(s).of_share(share),
                           .window = to_client.client().window};
  h.is_paged = h.all.messages > 0;
  to_client.for_each_from(0, [&](const core::delivery& d, core::outgoing::stage, bool) {
    if (d.share != share || !d.msg) return true;
    h.all += {1, d.msg->footprint()};
    if (d.qos == 2) h.at_qos2 += {1, d.msg->footprint()};
    return true;
  });
  send_reports(s, {{share, {.holds = h}}});
}

void hand_over(session_base& s, std::shared_ptr<backlog_part> part) {
  if (!part) return;
  const shard_actor& home = s.node().shards[part->group.home_shard(s.node())];
  caf::anon_send(home, queue_task{[part = std::move(part)](group_queues& q) { q.add(part); }});
}

}  // namespace dunlin
