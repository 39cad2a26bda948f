# A primary and two standbys on different machines. Add backups before you use it in production.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: dunlin-db
spec:
  instances: 3
  primaryUpdateMethod: switchover
  smartShutdownTimeout: 5       # nodes never close their connections, and get no new ones meanwhile
  affinity: {podAntiAffinityType: required}
  bootstrap:
    initdb:
      database: dunlin
      owner: dunlin
      postInitApplicationSQL: [GRANT pg_read_all_stats TO dunlin]  # for the alert on replay lag
  postgresql:
    synchronous:
      method: any
      number: 1
      dataDurability: required  # without a standby, commits wait instead of becoming asynchronous
      failoverQuorum: true      # promotes only a standby that is known to have every commit
    parameters:
      max_connections: "200"    # ten nodes, one more in a rollout, and the backends of lost nodes
      shared_buffers: 1GB
      min_wal_size: 1GB         # creating a WAL segment delays all commits
      max_wal_size: 4GB
      autovacuum_naptime: 1s    # large messages reuse the space of delivered ones
      max_slot_wal_keep_size: 10GB  # a lost standby must not fill the disk of the primary
      hot_standby_feedback: "off"   # a long query on a standby would block vacuum on the primary
  resources:
    requests: {cpu: "2", memory: 4Gi}
    limits: {memory: 4Gi}
  storage: {size: 50Gi}         # store.postgresql.bytes_max (16 GiB), dead rows, indexes and WAL
                                # Set that key in dunlin.yaml to let long queues use more than 4 GiB.
