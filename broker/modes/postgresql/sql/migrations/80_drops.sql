-- Messages that do not reach their session: the counts in its row, the sweep of expired messages,
-- and the ends of sessions (broker/modes/postgresql/inbox/writer/drops.hpp).

-- These columns are valid only while `drops_queue` equals `queue`, because a clean start keeps the
-- row.
ALTER TABLE session
  ADD drops_queue bigint,
  ADD dropped bigint,                   -- for all reasons
  ADD drop_reason text,                 -- of the last one, as the next column
  ADD dropped_at timestamptz,
  ADD overflowed bigint,                -- of `dropped`, those that append() had no room for
  ADD overflowed_at timestamptz,
  ADD expired bigint,                   -- of `dropped`, those that expired while it was offline
  ADD expired_at timestamptz,
  ADD deleted_queue bigint;             -- if it equals `queue`, an operator is ending the session
CREATE INDEX session_by_dropped ON session(dropped) WHERE dropped > 0;

-- A session that has ended, until a node has counted its messages and recorded the event.
CREATE TABLE ended_session(
  queue bigint PRIMARY KEY,
  client_id bytea,                      -- NULL: a shared subscription
  reason text NOT NULL,
  ended_at timestamptz NOT NULL DEFAULT now(),
  messages bigint NOT NULL,             -- that were in its queue
  overflowed bigint,                    -- these four are as in `session`
  overflowed_at timestamptz,
  expired bigint,
  expired_at timestamptz
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000);

CREATE INDEX chunk_by_expiry ON chunk(expires_ms, queue, last) WHERE expires_ms < 9223372036854775807;
CREATE INDEX session_by_queue ON session(queue) WHERE node IS NULL AND stored;

-- One row: the entry of chunk_by_expiry after which sweep_expired() continues.
CREATE TABLE expiry_sweep(
  singleton bool PRIMARY KEY DEFAULT true CHECK (singleton),
  expires_ms bigint NOT NULL DEFAULT 0,
  queue bigint NOT NULL DEFAULT 0,
  last bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
INSERT INTO expiry_sweep DEFAULT VALUES;
