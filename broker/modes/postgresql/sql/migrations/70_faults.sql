-- What keeps a fault from spreading: failed sessions, bounded deletion, and the checks that a node
-- makes before it joins.

-- A table without a primary key cannot be updated once it is published, and a restore into a
-- database that has the schema would give it a second row.
ALTER TABLE cluster ADD singleton bool PRIMARY KEY DEFAULT true,
  ADD restored bool NOT NULL DEFAULT false;  -- see declare_restored()
ALTER TABLE node ADD checks_secret bool NOT NULL DEFAULT false;  -- false: release 0.4
ALTER TABLE routes_version ADD singleton bool PRIMARY KEY DEFAULT true;
ALTER TABLE retained_version ADD singleton bool PRIMARY KEY DEFAULT true;
ALTER TABLE item_version ADD singleton bool PRIMARY KEY DEFAULT true;
ALTER TABLE census ADD singleton bool PRIMARY KEY DEFAULT true;

-- Queues that have ended, and whose chunks the sweep deletes in steps. Their bytes no longer count.
CREATE TABLE dropped_queue(
  queue bigint PRIMARY KEY,
  after bigint NOT NULL,                -- the chunks up to this position are gone
  due timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON dropped_queue(due);

-- Sessions whose rows have caused an error (broker/modes/postgresql/inbox/store/fault_search.hpp).
CREATE TABLE failed_session(
  id uuid PRIMARY KEY,
  queue bigint,                         -- NULL: the session's row is missing or unreadable
  at bigint NOT NULL,                   -- the position from which its queue was read
  name bytea NOT NULL,                  -- the client ID, or the filter of a shared subscription
  error text NOT NULL,
  noted timestamptz NOT NULL DEFAULT now(),
  sweep_after timestamptz);

-- Salted hashes of the values of cluster.secret with which nodes have asked to join.
CREATE TABLE cluster_secret(
  fingerprint uuid PRIMARY KEY,
  accepted bool,                        -- NULL: not decided yet
  beats bigint,                         -- the sum of node.beat when it was first seen
  since timestamptz NOT NULL DEFAULT now());
