# Made from alerts.yaml by rule.sh.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: dunlin
  labels: {release: kube-prometheus-stack}    # the name under which the chart was installed
spec:
  groups:
  - name: dunlin
    rules:
    - alert: DunlinNodeDown
      expr: up{job=~".*dunlin.*"} == 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} does not respond."
        runbook: "Look at the end of its log: `journalctl -u dunlin`, or `kubectl logs --previous`. Its clients have gone to other nodes."
    - alert: DunlinAllNodesDown
      expr: absent(up{job=~".*dunlin.*"} == 1)
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "No Dunlin node responds."
        runbook: "On Kubernetes, look at `kubectl get pods,events`; elsewhere at `systemctl status dunlin`. No client is connected."
    - alert: DunlinConfigurationRefused
      expr: dunlin_configuration_refused == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} has refused its configuration file, and would not start with it."
        runbook: "`dunlin check` lists the errors, and so does the log (reload_fault). Fix them before the node restarts."
    - alert: DunlinDiskFull
      expr: dunlin_data_free_bytes < 0.15 * dunlin_data_size_bytes
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} has {{ $value | humanize1024 }}B left for its data."
        runbook: "`dunlin rules`, `dunlin queue list` and `dunlin store stats` show what uses the space. Drain it, or enlarge the volume."
    - alert: DunlinDiskStalled
      expr: dunlin_disk_oldest_write_seconds > 10
      labels: {severity: critical}
      annotations:
        summary: "The disk of {{ or $labels.pod $labels.instance }} has not finished a write in {{ $value | humanizeDuration }}."
        runbook: "Acknowledgements wait for it. Check the volume of node.data_dir, and the kernel log."
    - alert: DunlinDiskDamaged
      expr: dunlin_disk_repairs_total > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} has found corrupt files since it started."
        runbook: "The log names them (database_damaged), and the clients that miss messages (messages_unreadable). Check the disk; a restart ends this alert."
    - alert: DunlinDatabaseUnavailable
      expr: dunlin_database_lease == 0 or dunlin_database_failing == 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} cannot use the database. CONNECTs and acknowledgements wait."
        runbook: "`dunlin status` shows the error and what to do. The node recovers without a restart."
    - alert: DunlinDatabaseSlow
      expr: avg_over_time(dunlin_database_heartbeat_microseconds[5m]) > 500000
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "A commit of {{ or $labels.pod $labels.instance }} takes more than 500 ms."
        runbook: "Check CPU, disk latency and replication lag of the primary and its standbys."
    - alert: DunlinDatabaseConnectionBusy
      # Batching keeps a connection busy at moderate load too, but its calls are then short.
      expr: >-
        rate(dunlin_database_call_seconds_sum[5m]) > 0.9
        and rate(dunlin_database_call_seconds_sum[5m]) / rate(dunlin_database_call_seconds_count[5m]) > 0.05
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The database connection `{{ $labels.lane }}` of {{ or $labels.pod $labels.instance }} is saturated."
        runbook: "If the primary has idle cores, add nodes. Otherwise check its CPU and disks."
    - alert: DunlinDatabaseWithoutStandby
      expr: min by (namespace, job) (dunlin_database_synchronous_standby and dunlin_database_lease == 1) == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "The database has no synchronous standby. Acknowledged messages are on one disk only."
        runbook: "Add standbys, and name them in synchronous_standby_names."
    - alert: DunlinDatabaseReplayLag
      expr: max by (namespace, job) (dunlin_database_replay_lag_seconds) > 30
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "A standby is {{ $value | humanizeDuration }} behind in replaying the WAL. A failover has to wait for that."
        runbook: "Find it in pg_stat_replication. Check its startup process, its disk and its queries."
    - alert: DunlinDatabaseOldSnapshot
      expr: >-
        max by (namespace, job) (dunlin_database_oldest_snapshot_seconds) > 300
        or max by (namespace, job) (dunlin_database_oldest_snapshot_transactions) > 1e6
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "An old snapshot blocks vacuum in the database, which slows every queue."
        runbook: "Find it in pg_stat_activity or pg_replication_slots, and end it."
    - alert: DunlinDatabaseFull
      expr: max by (namespace, job) (dunlin_database_queued_bytes / (dunlin_database_queued_bytes_max > 0)) > 0.85
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "Queued messages use {{ $value | humanizePercentage }} of store.postgresql.bytes_max."
        runbook: "At 100 % messages for persistent sessions are rejected. End sessions with long queues, or raise the limit."
    - alert: DunlinCommandStoreFull
      expr: max by (namespace, job) (dunlin_commands_bytes / dunlin_commands_bytes_max) >= 0.75
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "Stored commands use {{ $value | humanizePercentage }} of commands.bytes_max."
        runbook: "At 100 % new commands are rejected, and inbound rules with commands wait. Raise the limit, and reload."
    - alert: DunlinNodeMissing
      expr: >-
        (dunlin_cluster_nodes{standing="dead"} - ignoring (standing) group_left () dunlin_cluster_nodes_replaced
        or dunlin_cluster_nodes{standing=~"dead|suspected"}) > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} cannot reach {{ $value }} nodes of the cluster ({{ $labels.standing }})."
        runbook: "`dunlin cluster status` names them. Start or replace them, or check for a network partition. `dunlin cluster remove` evicts one permanently."
    - alert: DunlinNodesDisconnected
      expr: dunlin_peer_connected == 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} has no connection with {{ $labels.node }}."
        runbook: "Compare `dunlin cluster status` at both nodes, and look for node_refused in their logs: another secret, certificate or version."
    - alert: DunlinNodesUnlinked
      expr: dunlin_cluster_nodes_unlinked > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ $value }} nodes use the database, but have no link to {{ or $labels.pod $labels.instance }}."
        runbook: "Clean sessions miss their messages. `dunlin cluster status` shows their addresses: correct cluster.advertise or the firewall."
    - alert: DunlinNodeRefused
      expr: dunlin_cluster_refusals > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "{{ $value }} nodes refuse {{ or $labels.pod $labels.instance }}."
        runbook: "`dunlin cluster status` says why. Compare store.postgresql.url and the cluster's name, secret and TLS on both sides."
    - alert: DunlinBacklogGrows
      expr: dunlin_peer_backlog_bytes > 16e6 and deriv(dunlin_peer_backlog_bytes[2m]) > 0
      for: 30s
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize1024 }}B from {{ or $labels.pod $labels.instance }} wait for {{ $labels.node }}."
        runbook: "{{ $labels.node }} is down, or cannot keep up with its messages. docs/operate/cluster-without-database.md says when messages are lost."
    - alert: DunlinMessagesLost
      expr: increase(dunlin_forwards_lost_total[5m]) > 0
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} has lost {{ $value | humanize }} messages for another node."
        runbook: "A node was down for too long, or its backlog was full. Find it with DunlinNodeMissing; devices may have to send again."
    - alert: DunlinMessagesDropped
      expr: sum by (namespace, pod, instance, reason) (rate(dunlin_messages_dropped_total{reason!~"no_subscriber|session_ended"}[5m])) > 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} drops {{ $value | humanize }} messages per second ({{ $labels.reason }})."
        runbook: "`dunlin slow --by dropped` names the subscribers that do not keep up, and `dunlin status` the rules that drop."
    - alert: DunlinQueueFilling
      expr: max by (namespace, job, receiver) (dunlin_backlog_warning{warning="filling"}) == 1
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "The queue of {{ $labels.receiver }} has used half of its room, or will be full within an hour."
        runbook: "`dunlin status` shows how long it lasts. Start the receiver or make it faster, remove it, or give it more room."
    - alert: DunlinQueueFull
      expr: max by (namespace, job, receiver) (dunlin_backlog_warning{warning="full"}) == 1
      for: 30s
      labels: {severity: critical}
      annotations:
        summary: "The queue of {{ $labels.receiver }} is full, and drops or refuses messages."
        runbook: "Start the receiver or make it faster, remove it, or give it more room."
    - alert: DunlinBacklogExpires
      expr: max by (namespace, job, kind, receiver) (dunlin_backlog_warning{warning="expiring"}) == 1
      labels: {severity: warning}
      annotations:
        summary: "The messages of the {{ $labels.kind }} {{ $labels.receiver }} have waited for half of the time after which they are deleted."
        runbook: "`dunlin status` shows the deadline. Start the receiver before it."
    - alert: DunlinShareWithoutMembers
      expr: >-
        max by (namespace, job, share) (dunlin_share_queued_messages + dunlin_share_held_messages) > 0
        and max by (namespace, job, share) (dunlin_share_connected_members) == 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} messages wait in the shared subscription {{ $labels.share }}, which has no connected member."
        runbook: "Start its workers. If they are gone for good, delete the messages with `dunlin shares remove`."
    - alert: DunlinOverloaded
      expr: dunlin_overload_state{state!="normal"} == 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} is overloaded ({{ $labels.state }}) and rejects new clients."
        runbook: "Add nodes, or give them more memory or CPU. docs/security/rate-limits.md explains the states."
    - alert: DunlinConnectionsHigh
      expr: dunlin_connections / dunlin_connections_max > 0.85
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} is at {{ $value | humanizePercentage }} of its connection limit."
        runbook: "At 100 % it refuses new clients. Raise the limit on open files or limits.connections_max, or add nodes."
    - alert: DunlinOfflineSessionsHigh
      expr: max by (namespace, job) (dunlin_offline_sessions / (dunlin_offline_sessions_max > 0)) >= 0.75
      for: 1m
      labels: {severity: warning}
      annotations:
        summary: "Offline sessions are at {{ $value | humanizePercentage }} of their limit."
        runbook: "At 100 % sessions end. Raise limits.offline_sessions_max, or lower limits.session_expiry_max_s."
    - alert: DunlinMemoryHigh
      expr: dunlin_overload_memory_bytes > 0.9 * dunlin_overload_memory_high_bytes and dunlin_overload_memory_high_bytes > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} uses {{ $value | humanize1024 }}B. At 10 % more, it rejects new clients."
        runbook: "Look at queued and retained messages in the dashboard. Add nodes for more clients, or memory for more messages."
    - alert: DunlinReactorsBusy
      expr: avg by (namespace, pod, instance) (rate(dunlin_reactor_busy_seconds_total[5m])) > 0.85
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "The reactors of {{ or $labels.pod $labels.instance }} are busy {{ $value | humanizePercentage }} of the time."
        runbook: "Add nodes, or request more CPU for each."
    - alert: DunlinReactorHot
      expr: >-
        max by (namespace, pod, instance) (rate(dunlin_reactor_busy_seconds_total[5m])) > 0.9
        unless avg by (namespace, pod, instance) (rate(dunlin_reactor_busy_seconds_total[5m])) > 0.85
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: "One reactor of {{ or $labels.pod $labels.instance }} is busy {{ $value | humanizePercentage }} of the time."
        runbook: "More cores do not help. Spread the traffic over more topic prefixes, subscribers or nodes."
    - alert: DunlinPublishersWaiting
      expr: avg_over_time(dunlin_publishers_waiting[2m]) > 0.5
      for: 3m
      labels: {severity: warning}
      annotations:
        summary: "A subscriber with a long queue slows the publishers on {{ or $labels.pod $labels.instance }}."
        runbook: "`dunlin status` names the subscriber. Make it faster, or disconnect it if it is not needed."
    - alert: DunlinPublishersWaitForRule
      # More than half of the time. The series exists only while the rule has a gate, so an average would overstate short waits.
      expr: count_over_time((dunlin_gate_waiting_publishers{kind="rule"} > 0)[2m:10s]) > 6
      for: 3m
      labels: {severity: critical}
      annotations:
        summary: "Publishers on {{ or $labels.pod $labels.instance }} wait for the rule {{ $labels.receiver }}."
        runbook: "`dunlin rules` shows the error. Resume the rule, fix its backend, or raise its spool_bytes_max."
    - alert: DunlinConnectsWaiting
      expr: min_over_time(dunlin_connects_waiting[1m]) > 100 or rate(dunlin_connects_abandoned_total[2m]) > 1
      for: 3m
      labels: {severity: warning}
      annotations:
        summary: "Connecting clients wait or give up on {{ or $labels.pod $labels.instance }} (stage {{ $labels.stage }})."
        runbook: "More clients connect than this stage can serve. `dunlin status` says what to scale."
    - alert: DunlinConnectsRefused
      expr: sum by (namespace, pod, instance, reason) (rate(dunlin_connects_refused_total[5m])) > 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} rejects {{ $value | humanize }} clients per second ({{ $labels.reason }})."
        runbook: "The log names the clients (connect_refused). Devices may have old passwords, or a limit is too low for them."
    - alert: DunlinNewlyDenied
      expr: dunlin_newly_denied == 1
      labels: {severity: warning}
      annotations:
        summary: "Since a change of the roles, {{ $labels.role }} denies messages, such as one of {{ $labels.client_id }} to {{ $labels.topic }}."
        runbook: "If that is a mistake, correct access.roles and reload. MQTT 3.x clients lose these messages, unless their role has denied: disconnect."
    - alert: DunlinLoginServiceFails
      expr: dunlin_login_service_fails == 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} gets no usable response from the HTTP authentication service (access.http)."
        runbook: "`dunlin status` and the log say why. Clients that authenticated within the last hour can still connect."
    - alert: DunlinRuleStuck
      expr: dunlin_rule_oldest_seconds > 60 unless ignoring(state) dunlin_rule_state{state="paused"} == 1
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} is {{ $value | humanizeDuration }} behind."
        runbook: "`dunlin rules` shows the error. Check the backend first; for an inbound rule, also its receivers and its rate limit."
    - alert: DunlinRuleRefusing
      expr: max_over_time(dunlin_rule_refusing[1m]) == 1
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} rejects messages."
        runbook: "`dunlin status` says why: usually its spool is full, because it is paused or its backend is too slow."
    - alert: DunlinRuleDropping
      expr: increase(dunlin_rule_dropped_total[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} has dropped {{ $value | humanize }} messages, because its spool is full."
        runbook: "Its backend misses those messages. Resume the rule, fix its backend, or raise its spool_bytes_max."
    - alert: DunlinRuleFails
      expr: dunlin_rule_state{state=~"misconfigured|stopped|unresponsive"} == 1
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} is {{ $labels.state }}."
        runbook: "`dunlin rules` shows the error: usually a topic is missing in the backend, or a password is wrong."
    - alert: DunlinDeadLetters
      expr: increase(dunlin_rule_dead_letters_total[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} has stored {{ $value | humanize }} messages as dead letters."
        runbook: "GET /api/v1/rules/{{ $labels.rule }}/dead-letters shows them and the reason."
    - alert: DunlinAmqpDeadLetters
      expr: increase(dunlin_amqp_dead_letters_total[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} messages for AMQP backends at {{ or $labels.pod $labels.instance }} have become dead letters."
        runbook: "The log event amqp_dead_letter names them. Fix the program, then replay them."
    - alert: DunlinAmqpMessageKeepsReturning
      expr: increase(dunlin_amqp_repeated_returns_total[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "AMQP backends at {{ or $labels.pod $labels.instance }} keep disconnecting while they hold the same message."
        runbook: "The log event amqp_message_keeps_returning names it. Fix the program, or set product.amqp_count_disconnects: true."
    - alert: DunlinDeadLettersFull
      expr: dunlin_rule_state{state="blocked"} == 1
      labels: {severity: critical}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} is blocked, because its dead letters are full."
        runbook: "Retry or delete the rule's dead letters, raise its dead_letters_max and dead_letter_bytes_max, or set dead_letters_full: drop_oldest."
    - alert: DunlinDeadLettersDropped
      expr: increase(dunlin_rule_dead_letters_dropped_total[10m]) > 0
      labels: {severity: warning}
      annotations:
        summary: "The rule {{ $labels.rule }} at {{ or $labels.pod $labels.instance }} has deleted {{ $value | humanize }} dead letters to make room."
        runbook: "Those messages are lost. Fix the cause of the dead letters, or raise dead_letters_max and dead_letter_bytes_max."
    - alert: DunlinCertificateExpires
      expr: >-
        dunlin_tls_certificate_expires_seconds - time() < 14 * 86400
        unless dunlin_tls_certificate_expires_seconds - time() >= (dunlin_tls_certificate_expires_seconds - dunlin_tls_certificate_issued_seconds) / 4
      labels: {severity: warning}
      annotations:
        summary: "The certificate {{ or $labels.key $labels.listener }} at {{ or $labels.pod $labels.instance }} expires in {{ $value | humanizeDuration }}."
        runbook: "Renew the certificate; for RocketMQ and Kafka, also reload the node. With cert-manager, look at `kubectl describe certificate`."
    - alert: DunlinCrlExpires
      expr: dunlin_tls_crl_expires_seconds - time() < (dunlin_tls_crl_expires_seconds - dunlin_tls_crl_issued_seconds) / 10
      labels: {severity: critical}
      annotations:
        summary: "The CRL of {{ $labels.issuer }} in {{ $labels.key }} at {{ or $labels.pod $labels.instance }} expires in {{ $value | humanizeDuration }}."
        runbook: "Replace the file with a current CRL. Once it has expired, all certificates of that CA are rejected."
    - alert: DunlinDeviceCertificatesExpire
      expr: max by (ca, name) (dunlin_device_certificates{state="expiring"}) > 0
      labels: {severity: warning}
      annotations:
        summary: "{{ $value | humanize }} device certificates of the CA {{ $labels.name }} expire soon."
        runbook: "`dunlin certificates list --expiring` shows them. Renew them, or delete the registrations of retired devices."
    - alert: DunlinCaExpires
      expr: min by (ca, name) (dunlin_ca_expiry_timestamp_seconds) - time() < 90 * 86400
      labels: {severity: warning}
      annotations:
        summary: "The certificate of the CA {{ $labels.name }} expires in {{ $value | humanizeDuration }}."
        runbook: "Its devices cannot connect after that. Renew it with the same key, and run `dunlin ca register` again."
    - alert: DunlinJwtKeysNotRefreshed
      expr: dunlin_jwt_keys_refresh_fails == 1
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: "{{ or $labels.pod $labels.instance }} cannot refresh the keys of access.jwt."
        runbook: "See jwt_keys_not_refreshed in the log. Tokens that are signed with a new key are refused meanwhile."
