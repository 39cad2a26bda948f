-- Commands (broker/commands/store.hpp).

-- Every write locks its clients here, in the order of their ids. A row goes with its last command.
CREATE TABLE command_client(
  id uuid PRIMARY KEY,
  next bigint NOT NULL                  -- the least number of its next command
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 100000);

CREATE TABLE command(
  client uuid NOT NULL,
  id uuid PRIMARY KEY,                  -- of both IDs; its first 32 bits are those of `client`
  number bigint NOT NULL,
  due_ms bigint NOT NULL,
  expires_ms bigint NOT NULL,
  version bigint NOT NULL,              -- a hash of `record`; a counter could repeat after a failover
  is_open bool NOT NULL,
  record bytea NOT NULL,                -- proto/command.proto
  content bytea                         -- while it is queued or sent
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 100000,
        toast.autovacuum_vacuum_scale_factor = 0, toast.autovacuum_vacuum_threshold = 20000);
-- No column is in two indexes, or a cached plan could read all commands of a client to find one.
CREATE INDEX ON command(client, is_open, number);
CREATE INDEX ON command(due_ms);

-- Only the sums have a meaning. With several rows, nodes seldom wait for each other.
CREATE TABLE command_total(
  part int PRIMARY KEY,
  bytes bigint NOT NULL,
  receipts bigint NOT NULL
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

-- The nodes that have written a command, and therefore sweep.
CREATE TABLE command_node(id int PRIMARY KEY REFERENCES node ON DELETE CASCADE);
