#include "broker/operate/metrics/cluster_metrics.hpp"

#include <algorithm>

#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin {

using metrics::metric_type;
using operate::member_facts;
using operate::peer_facts;

std::string render_cluster(const operate::cluster_facts& c) {
  metrics::text_writer w;
  w.family("dunlin_cluster_nodes", metric_type::gauge,
           "Nodes of the cluster as seen from this node, including itself.");
  for (const char* standing : {"alive", "suspected", "dead", "left"}) {
    const auto n = std::count_if(c.others.begin(), c.others.end(),
                                 [&](const member_facts& m) { return m.standing == standing; });
    w.sample({{"standing", standing}}, static_cast<int64_t>(n + (c.self.standing == standing)));
  }
  // A node that left or was expelled needs no link, unless something waits for it.
  const auto each = [&](const char* name, const char* help, const auto& sample) {
    w.family(name, metric_type::gauge, help);
    for (const member_facts& m : c.others)
      if (m.link && ((m.standing != "left" && !m.expelled) || m.link->backlog_messages > 0))
        sample(m.name, *m.link);
  };
  each("dunlin_peer_connected", "1 while the peer is connected to this node in both directions.",
       [&](const std::string& node, const peer_facts& p) {
         w.sample({{"node", node}}, int64_t{p.dialled && p.accepted});
       });
  each("dunlin_peer_backlog_bytes", "Bytes for the peer that it has not acknowledged yet.",
       [&](const std::string& node, const peer_facts& p) {
         w.sample({{"node", node}}, static_cast<int64_t>(p.backlog_bytes));
       });
  each("dunlin_peer_round_trip_seconds", "Round-trip time of the last ping to the peer.",
       [&](const std::string& node, const peer_facts& p) {
         w.sample({{"node", node}}, p.round_trip_ms / 1000);
       });
  each("dunlin_peer_interests",
       "Topics, filters and clients that the peer has announced to this node.",
       [&](const std::string& node, const peer_facts& p) {
         w.sample({{"node", node}, {"kind", "topics"}}, static_cast<int64_t>(p.topics));
         w.sample({{"node", node}, {"kind", "clients"}}, static_cast<int64_t>(p.clients));
       });
  w.family("dunlin_cluster_refusals", metric_type::gauge,
           "Seeds and registered nodes that refuse this node, for example for its database.");
  w.sample({}, static_cast<int64_t>(c.refusals.size()));
  w.family("dunlin_cluster_nodes_unlinked", metric_type::gauge,
           "Nodes that use the database, but have no link to this node.");
  w.sample({}, static_cast<int64_t>(c.unlinked.size()));
  return w.take();
}

}  // namespace dunlin
