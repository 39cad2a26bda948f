# Makes every alert of k8s/monitoring/alerts.yaml fire once, and none while all is well. tests/e2e/operate/test_monitoring.py writes rules.yaml beside a
# copy of this file and runs `promtool test rules`.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:
- name: everything goes wrong
  interval: 30s
  input_series:
  - {series: 'up{job="monitoring/dunlin", pod="dunlin-0"}', values: 0x60}
  - {series: 'dunlin_configuration_refused{pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_disk_repairs_total{pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_disk_oldest_write_seconds{pod="dunlin-0"}', values: 0+30x60}
  - {series: 'dunlin_data_free_bytes{pod="dunlin-0"}', values: 10x60}
  - {series: 'dunlin_data_size_bytes{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_cluster_nodes{pod="dunlin-0", standing="dead"}', values: 1x60}
  - {series: 'dunlin_peer_connected{pod="dunlin-0", node="dunlin-1"}', values: 0x60}
  - {series: 'dunlin_cluster_nodes_unlinked{pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_cluster_refusals{pod="dunlin-0"}', values: 2x60}
  - {series: 'dunlin_peer_backlog_bytes{pod="dunlin-0", node="dunlin-1"}', values: 0+1000000x60}
  - {series: 'dunlin_forwards_lost_total{pod="dunlin-0"}', values: 0+1x60}
  - {series: 'dunlin_messages_dropped_total{pod="dunlin-0", reason="queue_full"}', values: 0+100x60}
  - {series: 'dunlin_backlog_warning{pod="dunlin-0", kind="session", receiver="a", warning="filling"}', values: 1x60}
  - {series: 'dunlin_backlog_warning{pod="dunlin-0", kind="session", receiver="b", warning="full"}', values: 1x60}
  - {series: 'dunlin_backlog_warning{pod="dunlin-0", kind="queue", receiver="c", warning="expiring"}', values: 1x60}
  - {series: 'dunlin_share_queued_messages{pod="dunlin-0", share="workers"}', values: 5x60}
  - {series: 'dunlin_share_held_messages{pod="dunlin-0", share="workers"}', values: 0x60}
  - {series: 'dunlin_share_connected_members{pod="dunlin-0", share="workers"}', values: 0x60}
  - {series: 'dunlin_overload_state{pod="dunlin-0", state="refusing"}', values: 1x60}
  - {series: 'dunlin_connections{pod="dunlin-0"}', values: 90x60}
  - {series: 'dunlin_connections_max{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_offline_sessions{pod="dunlin-0"}', values: 75x60}
  - {series: 'dunlin_offline_sessions_max{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_overload_memory_bytes{pod="dunlin-0"}', values: 95x60}
  - {series: 'dunlin_overload_memory_high_bytes{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_reactor_busy_seconds_total{pod="dunlin-0", reactor="0"}', values: 0+29x60}
  - {series: 'dunlin_connects_refused_total{pod="dunlin-0", reason="not_authorized"}', values: 0+100x60}
  - {series: 'dunlin_newly_denied{pod="dunlin-0", role="default", client_id="meter", topic="meters/meter"}', values: 1x60}
  - {series: 'dunlin_login_service_fails{pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_rule_oldest_seconds{pod="dunlin-0", rule="report"}', values: 100x60}
  - {series: 'dunlin_rule_refusing{pod="dunlin-0", rule="report"}', values: 1x60}
  - {series: 'dunlin_rule_dropped_total{pod="dunlin-0", rule="report"}', values: 0+1x60}
  - {series: 'dunlin_rule_state{pod="dunlin-0", rule="report", state="misconfigured"}', values: 1x60}
  - {series: 'dunlin_rule_state{pod="dunlin-0", rule="command", state="blocked"}', values: 1x60}
  - {series: 'dunlin_rule_dead_letters_dropped_total{pod="dunlin-0", rule="report"}', values: 0+1x60}
  - {series: 'dunlin_rule_dead_letters_total{pod="dunlin-0", rule="report"}', values: 0+1x60}
  - {series: 'dunlin_amqp_dead_letters_total{pod="dunlin-0"}', values: 0+1x60}
  - {series: 'dunlin_amqp_repeated_returns_total{pod="dunlin-0"}', values: 0+1x60}
  - {series: 'dunlin_tls_certificate_expires_seconds{pod="dunlin-0", listener="tls"}', values: 86400x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 25m
    exp_samples:
    - {labels: '{alertname="DunlinNodeDown"}', value: 1}
    - {labels: '{alertname="DunlinAllNodesDown"}', value: 1}
    - {labels: '{alertname="DunlinConfigurationRefused"}', value: 1}
    - {labels: '{alertname="DunlinDiskFull"}', value: 1}
    - {labels: '{alertname="DunlinDiskStalled"}', value: 1}
    - {labels: '{alertname="DunlinDiskDamaged"}', value: 1}
    - {labels: '{alertname="DunlinNodeMissing"}', value: 1}
    - {labels: '{alertname="DunlinNodesDisconnected"}', value: 1}
    - {labels: '{alertname="DunlinNodesUnlinked"}', value: 1}
    - {labels: '{alertname="DunlinNodeRefused"}', value: 1}
    - {labels: '{alertname="DunlinBacklogGrows"}', value: 1}
    - {labels: '{alertname="DunlinMessagesLost"}', value: 1}
    - {labels: '{alertname="DunlinMessagesDropped"}', value: 1}
    - {labels: '{alertname="DunlinQueueFilling"}', value: 1}
    - {labels: '{alertname="DunlinQueueFull"}', value: 1}
    - {labels: '{alertname="DunlinBacklogExpires"}', value: 1}
    - {labels: '{alertname="DunlinShareWithoutMembers"}', value: 1}
    - {labels: '{alertname="DunlinOverloaded"}', value: 1}
    - {labels: '{alertname="DunlinConnectionsHigh"}', value: 1}
    - {labels: '{alertname="DunlinOfflineSessionsHigh"}', value: 1}
    - {labels: '{alertname="DunlinMemoryHigh"}', value: 1}
    - {labels: '{alertname="DunlinReactorsBusy"}', value: 1}
    - {labels: '{alertname="DunlinConnectsRefused"}', value: 1}
    - {labels: '{alertname="DunlinNewlyDenied"}', value: 1}
    - {labels: '{alertname="DunlinLoginServiceFails"}', value: 1}
    - {labels: '{alertname="DunlinRuleStuck"}', value: 1}
    - {labels: '{alertname="DunlinRuleRefusing"}', value: 1}
    - {labels: '{alertname="DunlinRuleDropping"}', value: 1}
    - {labels: '{alertname="DunlinRuleFails"}', value: 1}
    - {labels: '{alertname="DunlinDeadLetters"}', value: 1}
    - {labels: '{alertname="DunlinAmqpDeadLetters"}', value: 1}
    - {labels: '{alertname="DunlinAmqpMessageKeepsReturning"}', value: 1}
    - {labels: '{alertname="DunlinDeadLettersFull"}', value: 1}
    - {labels: '{alertname="DunlinDeadLettersDropped"}', value: 1}
    - {labels: '{alertname="DunlinCertificateExpires"}', value: 1}
- name: a certificate alerts in its last 14 days or the last quarter of its validity, whichever is shorter
  interval: 1m
  input_series:  # the first three reach their thresholds after 10 minutes
  - {series: 'up{job="dunlin"}', values: 1x20}
  - {series: 'dunlin_tls_certificate_issued_seconds{listener="6 days"}', values: -388200x20}
  - {series: 'dunlin_tls_certificate_expires_seconds{listener="6 days"}', values: 130200x20}
  - {series: 'dunlin_tls_certificate_issued_seconds{key="90 days"}', values: -6565800x20}
  - {series: 'dunlin_tls_certificate_expires_seconds{key="90 days"}', values: 1210200x20}
  - {series: 'dunlin_tls_certificate_expires_seconds{listener="of an older node"}', values: 1210200x20}
  - {series: 'dunlin_tls_certificate_issued_seconds{listener="6 days, new"}', values: 0x20}
  - {series: 'dunlin_tls_certificate_expires_seconds{listener="6 days, new"}', values: 518400x20}
  promql_expr_test:
  - {expr: 'count by (alertname) (ALERTS)', eval_time: 10m, exp_samples: []}
  - {expr: 'count by (alertname) (ALERTS)', eval_time: 11m, exp_samples: [{labels: '{alertname="DunlinCertificateExpires"}', value: 3}]}
- name: a CRL alerts in the last tenth of its validity
  interval: 1m
  input_series:
  - {series: 'up{job="dunlin"}', values: 1x130}
  - {series: 'dunlin_tls_crl_issued_seconds{listener="tls", issuer="CN=ca"}', values: 600x130}
  - {series: 'dunlin_tls_crl_expires_seconds{listener="tls", issuer="CN=ca"}', values: 6600x130}
  promql_expr_test:
  - {expr: 'count by (alertname) (ALERTS)', eval_time: 100m, exp_samples: []}
  - {expr: 'count by (alertname) (ALERTS)', eval_time: 101m, exp_samples: [{labels: '{alertname="DunlinCrlExpires"}', value: 1}]}
  - {expr: 'count by (alertname) (ALERTS)', eval_time: 120m, exp_samples: [{labels: '{alertname="DunlinCrlExpires"}', value: 1}]}
- name: all is well
  interval: 30s
  input_series:
  - {series: 'up{job="monitoring/dunlin", pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_configuration_refused{pod="dunlin-0"}', values: 0x60}
  - {series: 'dunlin_disk_repairs_total{pod="dunlin-0"}', values: 0x60}
  - {series: 'dunlin_disk_oldest_write_seconds{pod="dunlin-0"}', values: 0.2x60}
  - {series: 'dunlin_data_free_bytes{pod="dunlin-0"}', values: 50x60}
  - {series: 'dunlin_data_size_bytes{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_cluster_nodes{pod="dunlin-0", standing="dead"}', values: 0x60}
  - {series: 'dunlin_cluster_nodes{pod="dunlin-0", standing="alive"}', values: 3x60}
  - {series: 'dunlin_peer_connected{pod="dunlin-0", node="dunlin-1"}', values: 1x60}
  - {series: 'dunlin_cluster_refusals{pod="dunlin-0"}', values: 0x40 1 1 0x18}
  - {series: 'dunlin_peer_backlog_bytes{pod="dunlin-0", node="dunlin-1"}', values: 0 1000 0 5000x57}
  - {series: 'dunlin_forwards_lost_total{pod="dunlin-0"}', values: 7x60}
  - {series: 'dunlin_messages_dropped_total{pod="dunlin-0", reason="no_subscriber"}', values: 0+100x60}
  - {series: 'dunlin_share_queued_messages{pod="dunlin-0", share="workers"}', values: 500x30 0x30}
  - {series: 'dunlin_share_held_messages{pod="dunlin-0", share="workers"}', values: 32x30 0x30}
  - {series: 'dunlin_share_connected_members{pod="dunlin-0", share="workers"}', values: 1x30 0x30}
  - {series: 'dunlin_overload_state{pod="dunlin-0", state="normal"}', values: 1x60}
  - {series: 'dunlin_overload_state{pod="dunlin-0", state="refusing"}', values: 0x60}
  - {series: 'dunlin_connections{pod="dunlin-0"}', values: 80x60}
  - {series: 'dunlin_connections_max{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_overload_memory_bytes{pod="dunlin-0"}', values: 50x60}
  - {series: 'dunlin_overload_memory_high_bytes{pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_reactor_busy_seconds_total{pod="dunlin-0", reactor="0"}', values: 0+15x60}
  - {series: 'dunlin_login_service_fails{pod="dunlin-0"}', values: 0x60}
  - {series: 'dunlin_rule_oldest_seconds{pod="dunlin-0", rule="report"}', values: 0.1x60}
  - {series: 'dunlin_rule_refusing{pod="dunlin-0", rule="report"}', values: 0x60}
  - {series: 'dunlin_rule_dropped_total{pod="dunlin-0", rule="report"}', values: 3x60}
  - {series: 'dunlin_rule_state{pod="dunlin-0", rule="report", state="running"}', values: 1x60}
  - {series: 'dunlin_rule_state{pod="dunlin-0", rule="report", state="stopped"}', values: 0x60}
  - {series: 'dunlin_rule_dead_letters_total{pod="dunlin-0", rule="report"}', values: 3x60}
  - {series: 'dunlin_amqp_dead_letters_total{pod="dunlin-0"}', values: 3x60}
  - {series: 'dunlin_amqp_repeated_returns_total{pod="dunlin-0"}', values: 3x60}
  - {series: 'dunlin_tls_certificate_expires_seconds{pod="dunlin-0", listener="tls"}', values: 5000000x60}
  promql_expr_test:
  - {expr: 'count by (alertname) (ALERTS)', eval_time: 25m, exp_samples: []}
- name: a node without Kubernetes, whose check of its memory is off
  interval: 30s
  input_series:
  - {series: 'up{job="dunlin", instance="10.0.0.1:8080"}', values: 0x20}
  - {series: 'up{job="dunlin", instance="10.0.0.2:8080"}', values: 1x20}
  - {series: 'dunlin_overload_memory_bytes{instance="10.0.0.2:8080"}', values: 95x20}
  - {series: 'dunlin_overload_memory_high_bytes{instance="10.0.0.2:8080"}', values: 0x20}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS)
    eval_time: 8m
    exp_samples: [{labels: '{alertname="DunlinNodeDown"}', value: 1}]
  alert_rule_test:
  - alertname: DunlinNodeDown
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: critical, job: dunlin, instance: "10.0.0.1:8080"}
      exp_annotations:
        summary: "10.0.0.1:8080 does not respond."
        runbook: "Look at the end of its log: `journalctl -u dunlin`, or `kubectl logs --previous`. Its clients have gone to other nodes."
- name: the database of dunlin-0 is unwell; those of the others are well or still starting
  interval: 30s
  input_series:
  - {series: 'dunlin_database_lease{job="a", pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_database_failing{job="a", pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_database_heartbeat_microseconds{job="a", pod="dunlin-0"}', values: 900000x60}
  - {series: 'dunlin_database_synchronous_standby{job="a", pod="dunlin-0"}', values: 0x60}
  - {series: 'dunlin_database_oldest_snapshot_transactions{job="a", pod="dunlin-0"}', values: 2000000x60}
  - {series: 'dunlin_database_replay_lag_seconds{job="a", pod="dunlin-0"}', values: 0+5x60}
  - {series: 'dunlin_database_queued_bytes{job="a", pod="dunlin-0"}', values: 90x60}
  - {series: 'dunlin_database_queued_bytes_max{job="a", pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_database_lease{job="b", pod="dunlin-1"}', values: 1x60}
  - {series: 'dunlin_database_failing{job="b", pod="dunlin-1"}', values: 0x60}
  - {series: 'dunlin_database_heartbeat_microseconds{job="b", pod="dunlin-1"}', values: 2000x60}
  - {series: 'dunlin_database_synchronous_standby{job="b", pod="dunlin-1"}', values: 1x60}
  - {series: 'dunlin_database_oldest_snapshot_seconds{job="b", pod="dunlin-1"}', values: 1x60}
  - {series: 'dunlin_database_replay_lag_seconds{job="b", pod="dunlin-1"}', values: 0x35 90x25}
  - {series: 'dunlin_database_queued_bytes{job="b", pod="dunlin-1"}', values: 90x60}
  - {series: 'dunlin_database_queued_bytes_max{job="b", pod="dunlin-1"}', values: 0x60}
  - {series: 'dunlin_database_lease{job="b", pod="dunlin-2"}', values: 0x60}
  - {series: 'dunlin_database_synchronous_standby{job="b", pod="dunlin-2"}', values: 0x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*Database.*"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="DunlinDatabaseUnavailable"}', value: 2}
    - {labels: '{alertname="DunlinDatabaseSlow"}', value: 1}
    - {labels: '{alertname="DunlinDatabaseWithoutStandby"}', value: 1}
    - {labels: '{alertname="DunlinDatabaseReplayLag"}', value: 1}
    - {labels: '{alertname="DunlinDatabaseOldSnapshot"}', value: 1}
    - {labels: '{alertname="DunlinDatabaseFull"}', value: 1}
- name: the command store of one cluster is nearly full
  interval: 30s
  input_series:
  - {series: 'dunlin_commands_bytes{job="a", pod="dunlin-0"}', values: 76x60}
  - {series: 'dunlin_commands_bytes_max{job="a", pod="dunlin-0"}', values: 100x60}
  - {series: 'dunlin_commands_bytes{job="b", pod="dunlin-1"}', values: 74x60}
  - {series: 'dunlin_commands_bytes_max{job="b", pod="dunlin-1"}', values: 100x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*Command.*"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="DunlinCommandStoreFull"}', value: 1}
- name: identities
  interval: 30s
  input_series:
  - {series: 'dunlin_device_certificates{ca="a", name="plant", state="expiring"}', values: 3x60}
  - {series: 'dunlin_ca_expiry_timestamp_seconds{ca="a", name="plant"}', values: 5000000x60}
  - {series: 'dunlin_jwt_keys_refresh_fails{pod="dunlin-0"}', values: 1x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*(Expire|Jwt).*"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="DunlinDeviceCertificatesExpire"}', value: 1}
    - {labels: '{alertname="DunlinCaExpires"}', value: 1}
    - {labels: '{alertname="DunlinJwtKeysNotRefreshed"}', value: 1}
- name: waits and single bottlenecks
  interval: 30s
  input_series:
  - {series: 'dunlin_publishers_waiting{pod="dunlin-0"}', values: 1x60}
  - {series: 'dunlin_publishers_waiting{pod="dunlin-1"}', values: 0x38 500 0x20}
  - {series: 'dunlin_connects_waiting{pod="dunlin-0", stage="session"}', values: 2000x60}
  - {series: 'dunlin_connects_waiting{pod="dunlin-1", stage="session"}', values: 3x60}
  - {series: 'dunlin_connects_abandoned_total{pod="dunlin-0", stage="tls"}', values: 0+100x60}
  - {series: 'dunlin_reactor_busy_seconds_total{pod="dunlin-0", reactor="0"}', values: 0+29x60}
  - {series: 'dunlin_reactor_busy_seconds_total{pod="dunlin-0", reactor="1"}', values: 0+3x60}
  - {series: 'dunlin_database_call_seconds_sum{pod="dunlin-0", lane="messages"}', values: 0+29x60}
  - {series: 'dunlin_database_call_seconds_count{pod="dunlin-0", lane="messages"}', values: 0+100x60}
  - {series: 'dunlin_database_call_seconds_sum{pod="dunlin-1", lane="messages"}', values: 0+29x60}
  - {series: 'dunlin_database_call_seconds_count{pod="dunlin-1", lane="messages"}', values: 0+5000x60}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~".*(Waiting|Hot|Busy)"})
    eval_time: 20m
    exp_samples:
    - {labels: '{alertname="DunlinPublishersWaiting"}', value: 1}
    - {labels: '{alertname="DunlinConnectsWaiting"}', value: 2}
    - {labels: '{alertname="DunlinReactorHot"}', value: 1}
    - {labels: '{alertname="DunlinDatabaseConnectionBusy"}', value: 1}
- name: only a lasting wait for a rule counts
  interval: 30s
  input_series:
  - {series: 'dunlin_gate_waiting_publishers{kind="rule", receiver="blocked"}', values: 1x12 stale}
  - {series: 'dunlin_gate_waiting_publishers{kind="rule", receiver="uneven"}', values: 40 40 40 0 40 40 40 0 40 40 40 0 40 stale}
  - {series: 'dunlin_gate_waiting_publishers{kind="rule", receiver="brief"}', values: 900 stale _ 900 stale _ 900 stale _ 900 stale _ 900 stale}
  - {series: 'dunlin_gate_waiting_publishers{kind="rule", receiver="unused"}', values: 0x20}
  - {series: 'dunlin_gate_waiting_publishers{kind="subscriber", receiver="backend"}', values: 500x20}
  promql_expr_test:
  - expr: count by (receiver) (ALERTS{alertstate="firing", alertname="DunlinPublishersWaitForRule"})
    eval_time: 6m
    exp_samples:
    - {labels: '{receiver="blocked"}', value: 1}
    - {labels: '{receiver="uneven"}', value: 1}
  - expr: ALERTS{alertname="DunlinPublishersWaitForRule"}
    eval_time: 9m
    exp_samples: []
- name: a lost node is missing until it is replaced
  interval: 30s
  input_series:
  - {series: 'dunlin_cluster_nodes{pod="replaced", standing="dead"}', values: 1x60}
  - {series: 'dunlin_cluster_nodes_replaced{pod="replaced"}', values: 0x10 1x49}
  - {series: 'dunlin_cluster_nodes{pod="one-of-three", standing="dead"}', values: 3x60}
  - {series: 'dunlin_cluster_nodes_replaced{pod="one-of-three"}', values: 1x60}
  - {series: 'dunlin_cluster_nodes{pod="suspected", standing="dead"}', values: 1x60}
  - {series: 'dunlin_cluster_nodes{pod="suspected", standing="suspected"}', values: 1x60}
  - {series: 'dunlin_cluster_nodes_replaced{pod="suspected"}', values: 1x60}
  - {series: 'dunlin_cluster_nodes{pod="without-the-metric", standing="dead"}', values: 1x60}
  promql_expr_test:
  - expr: count(ALERTS{alertstate="firing", alertname="DunlinNodeMissing", pod="replaced"})
    eval_time: 4m
    exp_samples: [{labels: '{}', value: 1}]
  - expr: count by (pod, standing) (ALERTS{alertstate="firing", alertname="DunlinNodeMissing"})
    eval_time: 20m
    exp_samples:
    - {labels: '{pod="one-of-three", standing="dead"}', value: 1}
    - {labels: '{pod="suspected", standing="suspected"}', value: 1}
    - {labels: '{pod="without-the-metric", standing="dead"}', value: 1}
