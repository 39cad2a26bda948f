-- The spools of rules, their dead letters, and the connections of expelled nodes. broker/modes/postgresql/spool says
-- how nodes use them.

-- One row for each spool that has entries. Each process has a source of its own for each rule, and
-- only that process appends to it. A source whose node is not a live one waits for adoption.
CREATE TABLE spool_source(
  source bigint PRIMARY KEY,            -- random; part of its messages' IDs
  rule text NOT NULL,
  node int NOT NULL,                    -- the one that sends it; 0: none so far
  first_sequence bigint NOT NULL,
  next_sequence bigint NOT NULL,
  next_message bigint NOT NULL,
  bytes bigint NOT NULL
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

-- spool_entry in rules/spool.hpp
CREATE TABLE spool(
  source bigint,
  sequence bigint,
  first_message bigint NOT NULL,
  stored_ms bigint NOT NULL,
  count int NOT NULL,
  records bytea NOT NULL,
  PRIMARY KEY (source, sequence)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000,
        toast.autovacuum_vacuum_scale_factor = 0, toast.autovacuum_vacuum_threshold = 20000);
ALTER TABLE spool ALTER records SET STORAGE EXTERNAL;

-- The dead letters of a rule, from all nodes, have the numbers from `first` up to `next`.
CREATE TABLE dead_letter_list(
  rule text PRIMARY KEY,
  first bigint NOT NULL DEFAULT 0,
  next bigint NOT NULL DEFAULT 0,
  bytes bigint NOT NULL DEFAULT 0,
  dropped bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

CREATE TABLE dead_letter(
  rule text,
  number bigint,
  time_ms bigint NOT NULL,
  code int NOT NULL,
  reason bytea NOT NULL,
  record bytea NOT NULL,
  PRIMARY KEY (rule, number));

-- Connections of expelled nodes whose tcpclean is in no spool yet.
CREATE TABLE lost_connection(
  claim bigint PRIMARY KEY,
  time_ms bigint NOT NULL,
  client_id bytea NOT NULL,
  presence bytea NOT NULL);
