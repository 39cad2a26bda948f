-- The history of clients (broker/modes/postgresql/admin/database_history.hpp).

CREATE TABLE history(
  client uuid,                          -- of the client ID; of the message ID if there is no client
  at_us bigint,
  level int,                            -- history_level; -1 if there is no client
  message uuid,                         -- of the message ID
  event bytea NOT NULL,
  PRIMARY KEY (client, level, at_us)
) WITH (autovacuum_vacuum_scale_factor = 0.05);
CREATE INDEX history_by_message ON history(message, at_us) WHERE message IS NOT NULL;
-- An expression, so that only trim_history() can use it: a query would scan all clients with it.
CREATE INDEX history_by_time ON history((at_us + 0));

-- One row. Writers of `history` lock it first, so they cannot deadlock.
CREATE TABLE history_size(
  singleton bool PRIMARY KEY DEFAULT true CHECK (singleton),
  bytes bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
INSERT INTO history_size DEFAULT VALUES;
