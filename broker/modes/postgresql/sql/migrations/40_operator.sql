-- What operators ask: offline sessions, and totals.

-- One row, written by the first node.
CREATE TABLE cluster_name(name text NOT NULL, singleton bool PRIMARY KEY DEFAULT true);

-- Only offline sessions are in these two, so a CONNECT adds no entry. Keys are truncated because a
-- name may have 64 KiB.
CREATE INDEX session_by_client ON session(substr(client_id, 1, 128), id)
  WHERE node IS NULL AND stored AND client_id IS NOT NULL;
CREATE INDEX session_by_user ON session(substr(user_name, 1, 128), substr(client_id, 1, 128), id)
  WHERE node IS NULL AND stored AND user_name <> '';
CREATE INDEX subscription_of_group ON subscription(key) WHERE options & 256 <> 0;

-- One row. Counters would slow every append, so one node scans the tables instead, slice by slice.
CREATE TABLE census(
  reporter int,                         -- that node
  due timestamptz NOT NULL DEFAULT now(),
  page bigint NOT NULL DEFAULT 0,       -- where the next slice begins
  partial bigint[],                     -- count_slice() of the pages before it
  totals bigint[],                      -- of the last complete scan
  finished timestamptz
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
INSERT INTO census DEFAULT VALUES;
