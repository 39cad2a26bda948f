-- Sessions, their subscriptions and their queues.

-- Numbers each claim. A queue is named by the claim that created it, so a late append misses.
CREATE SEQUENCE claim_number;

-- One row for each client ID that is connected or has a session, and for each shared subscription.
-- Positions count the messages of a queue from 0: acked <= sent <= next.
CREATE TABLE session(
  id uuid PRIMARY KEY,                  -- of the client ID
  queue bigint NOT NULL,
  claim bigint NOT NULL DEFAULT 0,
  next bigint NOT NULL DEFAULT 0,
  acked bigint NOT NULL DEFAULT 0,      -- all below are finished
  released bigint NOT NULL DEFAULT 0,   -- QoS 2 messages below have had their PUBREC
  sent bigint NOT NULL DEFAULT 0,       -- while offline: none from here on was sent
  messages bigint NOT NULL DEFAULT 0,   -- in its chunks
  bytes bigint NOT NULL DEFAULT 0,
  expiry_s bigint NOT NULL DEFAULT 0,
  will_delay_s bigint NOT NULL DEFAULT 0,
  expires timestamptz,                  -- while offline, as the next two
  will_due timestamptz,
  due timestamptz,                      -- when the sweep looks at it
  acked_at timestamptz,                 -- when its owner last reported progress
  node int,                             -- its owner; NULL: offline
  flags int NOT NULL DEFAULT 0,         -- session_flags in broker/modes/postgresql/inbox/store/store.hpp
  stored bool NOT NULL,                 -- it has an inbox
  fits bool NOT NULL DEFAULT true,      -- the last append did; RETURNING cannot see old values
  waiting int[],                        -- nodes to notify when it is released
  client_id bytea,                      -- NULL: a shared subscription
  user_name bytea,
  will bytea,
  former_will bytea,                    -- that the claim has cancelled; it had `will_due`
  presence bytea                        -- of the connection, if a status rule reports it
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 100000);
CREATE INDEX ON session(node) WHERE node IS NOT NULL;
CREATE INDEX ON session(due) WHERE due IS NOT NULL;

-- `key` is that of the filter. For a member of a shared subscription it is the group's id, and the
-- group has a row with the filter.
CREATE TABLE subscription(
  key uuid,
  session uuid,
  queue bigint NOT NULL,
  options int NOT NULL,                 -- as in SUBSCRIBE; 256: a group, 512: a member
  identifier int NOT NULL,
  filter bytea NOT NULL,
  route uuid,                           -- that covers it; NULL: it needs none
  PRIMARY KEY (key, session)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 100000);
CREATE INDEX ON subscription(queue);
CREATE INDEX ON subscription(route) WHERE route IS NOT NULL;

-- broker/core/route_table.hpp
CREATE TABLE route(
  key uuid PRIMARY KEY,
  version bigint NOT NULL,
  pattern bytea NOT NULL,
  shape bytea NOT NULL,
  group_filter bytea NOT NULL);

-- The messages at the positions from last - count up to last, packed (broker/modes/postgresql/inbox/store/pack.hpp).
CREATE TABLE chunk(
  queue bigint,
  last bigint,
  expires_ms bigint NOT NULL,           -- when the last of them expires, as Unix time
  count int NOT NULL,
  size int NOT NULL,
  origin uuid,                          -- the group that it was taken from
  member bytea,                         -- the options of that subscription; the QoS comes first
  messages bytea NOT NULL,
  body bigint,                          -- `messages` goes on with it; `size` includes it
  affinity bigint,                      -- in a group: queue_change::affinity
  PRIMARY KEY (queue, last)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000,
        toast.autovacuum_vacuum_scale_factor = 0, toast.autovacuum_vacuum_threshold = 20000);
-- The messages of a chunk repeat their topics. LZ4 costs less than the WAL that it saves.
DO $$ BEGIN
  ALTER TABLE chunk ALTER messages SET COMPRESSION lz4;
EXCEPTION WHEN feature_not_supported THEN
  ALTER TABLE chunk ALTER messages SET STORAGE EXTERNAL;
END $$;
CREATE INDEX ON chunk(body) WHERE body IS NOT NULL;

CREATE SEQUENCE body_number;
-- A message with many receivers. The sweep deletes it when no chunk refers to it.
CREATE TABLE body(
  id bigint PRIMARY KEY,
  message bytea NOT NULL,
  due timestamptz NOT NULL DEFAULT now()  -- when the sweep looks at it
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000,
        toast.autovacuum_vacuum_scale_factor = 0, toast.autovacuum_vacuum_threshold = 20000);
ALTER TABLE body ALTER message SET STORAGE EXTERNAL;
CREATE INDEX ON body(due);

-- QoS 2 packet identifiers that await their PUBREL. Identifier 0 is the session's will.
CREATE TABLE received(
  queue bigint,
  packet int,
  through uuid NOT NULL,                -- the inboxes up to this session have the message
  routed bool NOT NULL DEFAULT false,   -- so have clean subscribers and rules
  PRIMARY KEY (queue, packet)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 20000);

-- For a node. 'w': chunks were appended. 'r': release these claims. 'f': these sessions are free.
CREATE TABLE mail(
  node int,
  id bigint GENERATED ALWAYS AS IDENTITY,
  kind int NOT NULL,
  sessions uuid[],
  numbers bigint[],                     -- queues or claims
  lasts bigint[],
  PRIMARY KEY (node, id)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000,
        toast.autovacuum_vacuum_scale_factor = 0, toast.autovacuum_vacuum_threshold = 5000);
ALTER TABLE mail ALTER numbers SET STORAGE EXTERNAL, ALTER lasts SET STORAGE EXTERNAL;
