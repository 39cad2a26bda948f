-- Retained and delayed messages. broker/modes/postgresql/inbox/kept_messages.hpp says how nodes use them.

-- One row. Its lock makes versions visible in their order, so a reader needs only a cursor.
CREATE TABLE retained_version(version bigint NOT NULL)
  WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
INSERT INTO retained_version VALUES (0);

CREATE TABLE retained(
  key uuid PRIMARY KEY,                 -- of the topic
  version bigint NOT NULL UNIQUE,
  stamp bigint NOT NULL,                -- the higher one wins, unsigned
  expires_ms bigint,                    -- Unix time; also set for a removal
  node int NOT NULL,                    -- that wrote it
  message bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000);
CREATE INDEX ON retained(expires_ms) WHERE expires_ms IS NOT NULL;

CREATE TABLE delayed(
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  due timestamptz NOT NULL,
  node int,                             -- that is publishing it
  message bytea NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000);
CREATE INDEX ON delayed(due);
