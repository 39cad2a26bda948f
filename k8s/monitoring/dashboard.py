#!/usr/bin/env python3
"""Writes dashboard.json for Grafana from the table below: k8s/monitoring/dashboard.py > k8s/monitoring/dashboard.json"""
import json

PODS = 'namespace="$namespace", pod=~"$pod"'


def rate(metric, by="pod", more=""):
    return f"sum by ({by}) (rate({metric}{{{PODS}{more}}}[$__rate_interval]))"


def now(metric, by="pod", more=""):
    return f"sum by ({by}) ({metric}{{{PODS}{more}}})"


def highest(metric: str) -> str:
    return f"max({metric}{{{PODS}}})"


def p99(metric, by="pod"):
    return f"histogram_quantile(0.99, sum by ({by}, le) (rate({metric}_bucket{{{PODS}}}[$__rate_interval])))"


# A row has a title and panels. A panel has a title, a unit of Grafana, and one or two queries with the names of their lines.
ROWS = [
    ("Overview", [
        ("Live nodes", "none", [(f'min(dunlin_cluster_nodes{{{PODS}, standing="alive"}})', "nodes")]),
        ("Connections", "short", [(now("dunlin_connections"), "{{pod}}")]),
        ("Messages from clients", "ops", [(rate("dunlin_messages_received_total"), "{{pod}}")]),
        ("Messages to clients", "ops", [(rate("dunlin_messages_sent_total"), "{{pod}}")]),
        ("Dropped messages", "ops", [(rate("dunlin_messages_dropped_total", "reason"), "{{reason}}")]),
        ("Refused connections", "ops", [(rate("dunlin_connects_refused_total", "reason"), "{{reason}}")]),
        ("New connections", "ops", [(rate("dunlin_connections_total"), "{{pod}}")]),
        ("Disconnects", "ops", [(rate("dunlin_disconnects_total", "reason"), "{{reason}}")]),
    ]),
    ("Latency (p99)", [
        ("From a publisher to a subscriber", "s", [(p99("dunlin_publish_deliver_seconds"), "{{pod}}")]),
        ("From PUBLISH to PUBACK", "s", [(p99("dunlin_publish_accept_seconds"), "{{pod}}")]),
        ("From a rule to its backend", "s", [(p99("dunlin_rule_send_seconds", "rule"), "{{rule}}")]),
        ("Disk sync", "s", [(p99("dunlin_disk_sync_seconds"), "{{pod}}")]),
    ]),
    ("Nodes", [
        ("CPU time", "percentunit", [(rate("process_cpu_seconds_total"), "{{pod}}")]),
        ("Busy reactors", "percentunit", [(rate("dunlin_reactor_busy_seconds_total", "pod, reactor"), "{{pod}}: {{reactor}}")]),
        ("Memory", "bytes", [(now("process_resident_memory_bytes"), "{{pod}}"),
                             (now("dunlin_overload_memory_high_bytes"), "{{pod}}: rejects connections")]),
        ("Queued messages", "short", [(now("dunlin_messages_queued"), "{{pod}}")]),
        ("Sessions", "short", [(now("dunlin_sessions"), "{{pod}}")]),
        ("Subscriptions", "short", [(now("dunlin_subscriptions"), "{{pod}}")]),
        ("Retained messages", "short", [(now("dunlin_retained_messages"), "{{pod}}")]),
        ("Back-pressure on publishers", "ops", [(rate("dunlin_publishers_held_total"), "{{pod}}")]),
        ("Waiting publishers", "short", [(now("dunlin_publishers_waiting"), "{{pod}}")]),
        ("Waiting CONNECTs", "short", [(now("dunlin_connects_waiting", "stage"), "{{stage}}")]),
    ]),
    ("Links between the nodes", [
        ("Connected", "none", [(now("dunlin_peer_connected", "pod, node"), "{{pod}} with {{node}}")]),
        ("Round trip", "s", [(now("dunlin_peer_round_trip_seconds", "pod, node"), "{{pod}} to {{node}}")]),
        ("Backlog", "bytes", [(now("dunlin_peer_backlog_bytes", "pod, node"), "{{pod}} for {{node}}")]),
        ("Traffic", "Bps", [(rate("dunlin_peer_bytes_sent_total"), "{{pod}}")]),
        ("Messages for other nodes", "ops", [(rate("dunlin_forwarded_total"), "{{pod}}")]),
        ("Lost and dropped between nodes", "ops", [(rate("dunlin_forwards_lost_total"), "{{pod}}: lost"),
                                               (rate("dunlin_forwards_dropped_total"), "{{pod}}: dropped")]),
    ]),
    ("Database (store.sessions: postgresql)", [
        ("Lease", "none", [(now("dunlin_database_lease"), "{{pod}}")]),
        ("Calls, p99", "s", [(p99("dunlin_database_call_seconds", "lane"), "{{lane}}")]),
        ("Retried calls", "ops", [(rate("dunlin_database_retries_total"), "{{pod}}")]),
        ("Synchronous standby", "none",
         [(highest("dunlin_database_synchronous_standby"), "configured")]),
        ("Replay lag", "s", [(highest("dunlin_database_replay_lag_seconds"), "slowest standby")]),
        ("Oldest snapshot", "short",
         [(highest("dunlin_database_oldest_snapshot_transactions"), "transactions")]),
        ("Size of messages", "bytes", [(highest("dunlin_database_queued_bytes"), "queued"),
                                       (highest("dunlin_database_queued_bytes_max"), "limit")]),
        ("Offline sessions", "short", [(highest("dunlin_database_offline_sessions"), "sessions")]),
        ("Stored messages", "short", [(highest("dunlin_database_queued_messages"), "queued"),
                                      (highest("dunlin_database_delayed_messages"), "delayed")]),
    ]),
    ("Rules", [
        ("Accepted", "ops", [(rate("dunlin_rule_taken_total", "rule"), "{{rule}}")]),
        ("Forwarded", "ops", [(rate("dunlin_rule_sent_total", "rule"), "{{rule}}")]),
        ("Lag", "short", [(now("dunlin_rule_lag", "rule"), "{{rule}}")]),
        ("Age of the oldest message", "s", [(f"max by (rule) (dunlin_rule_oldest_seconds{{{PODS}}})", "{{rule}}")]),
        ("Spool on disk", "bytes", [(now("dunlin_rule_spool_bytes", "rule"), "{{rule}}")]),
        ("Dead letters", "short", [(now("dunlin_rule_dead_letters_total", "rule"), "{{rule}}")]),
    ]),
]
SOURCE = {"type": "prometheus", "uid": "$source"}
WIDTH, HEIGHT, EACH_LINE = 6, 7, 4


def panels():
    y = 0
    for title, members in ROWS:
        yield {"type": "row", "title": title, "collapsed": False, "panels": [], "gridPos": {"x": 0, "y": y, "w": 24, "h": 1}}
        y += 1
        for i, (name, unit, queries) in enumerate(members):
            yield {
                "type": "timeseries", "title": name, "datasource": SOURCE,
                "gridPos": {"x": i % EACH_LINE * WIDTH, "y": y + i // EACH_LINE * HEIGHT, "w": WIDTH, "h": HEIGHT},
                "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []},
                "targets": [{"refId": "AB"[n], "expr": query, "legendFormat": line, "datasource": SOURCE}
                            for n, (query, line) in enumerate(queries)],
            }
        y += -(-len(members) // EACH_LINE) * HEIGHT


def variable(name, query, **more):
    return {"name": name, "type": "query", "datasource": SOURCE, "query": query, "refresh": 2, **more}


dashboard = {
    "title": "Dunlin", "uid": "dunlin", "schemaVersion": 39, "refresh": "10s", "time": {"from": "now-30m", "to": "now"},
    "templating": {"list": [
        {"name": "source", "type": "datasource", "query": "prometheus"},
        variable("namespace", "label_values(dunlin_info, namespace)"),
        variable("pod", 'label_values(dunlin_info{namespace="$namespace"}, pod)', multi=True, includeAll=True, allValue=".*"),
    ]},
    "panels": [{"id": i, **panel} for i, panel in enumerate(panels(), 1)],
}
print(json.dumps(dashboard, indent=1))
