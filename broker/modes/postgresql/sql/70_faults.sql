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

-- Sessions whose rows have caused an error (broker/modes/postgresql/inbox/fault_search.hpp).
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

-- Failed sessions -----------------------------------------------------------------------------------

CREATE FUNCTION is_data_error(state text) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  -- The same classes as in broker/modes/postgresql/client/errors.cpp.
  RETURN state IN ('58030', '58P01') OR left(state, 2) NOT IN
    ('08', '0A', '25', '28', '3D', '3F', '40', '42', '53', '55', '57', '58', 'DN');
END $$;

-- Around a write that is only a trial.
CREATE FUNCTION roll_back(result bytea) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RAISE 'the trial has succeeded, and is rolled back' USING ERRCODE = 'DN004';
END $$;

-- Reads and writes the rows of a session as a connection would, and leaves no change. Without an
-- id it uses a new session: an error then does not belong to any session.
CREATE FUNCTION exercise_session(session_id uuid DEFAULT NULL, read_from bigint DEFAULT 0)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE s session; number bigint := nextval('claim_number'); other uuid := gen_random_uuid();
BEGIN
  IF session_id IS NULL THEN
    session_id := gen_random_uuid();
    INSERT INTO session(id, queue, stored, client_id, user_name)
      VALUES (session_id, number, true, '', '');
  END IF;
  UPDATE session SET next = next + 1 WHERE id = session_id RETURNING * INTO s;
  INSERT INTO chunk(queue, last, expires_ms, count, size, messages)
    VALUES (s.queue, s.next, 0, 1, 1, decode('00', 'hex'));
  INSERT INTO subscription(key, session, queue, options, identifier, filter)
    VALUES (other, s.id, s.queue, 0, 0, '');
  INSERT INTO received(queue, packet, through) VALUES (s.queue, -1, other);
  INSERT INTO mail(node, kind) VALUES (0, 0);
  PERFORM read_chunks(s.queue, greatest(read_from, s.acked), 256);
  DELETE FROM chunk WHERE queue = s.queue AND last = s.next;
  DELETE FROM subscription WHERE key = other;
  DELETE FROM received WHERE queue = s.queue AND packet = -1;
  DELETE FROM session WHERE id = s.id;
  PERFORM roll_back(NULL);
EXCEPTION WHEN SQLSTATE 'DN004' THEN
END $$;

-- Reads up to `most` chunks and their bodies, and stops after 1 MiB.
CREATE FUNCTION read_chunks(of_queue bigint, after bigint, most int) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE k record; bytes bigint := 0;
BEGIN
  FOR k IN SELECT messages, body FROM chunk WHERE queue = of_queue AND last > after
      ORDER BY last LIMIT most LOOP
    bytes := bytes
      + length(k.messages || coalesce((SELECT b.message FROM body b WHERE b.id = k.body), ''));
    EXIT WHEN bytes > 1 << 20;
  END LOOP;
END $$;

-- Part of load_sessions(). Raises the error that a client would meet after its CONNACK, as far as
-- that is known or cheap to find. A session that has failed before and works now is no longer listed.
CREATE FUNCTION verify_sessions(ids uuid[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE s record; f failed_session; any_failed bool := EXISTS (SELECT FROM failed_session);
BEGIN
  FOR s IN SELECT t.id, t.queue, t.acked FROM unnest(ids) u(id)
      JOIN session t ON t.id = ANY(ARRAY[u.id])
      WHERE t.expires IS NULL AND (any_failed OR t.messages > 0) LOOP
    -- A slice, so that a batch of large messages is not read twice.
    PERFORM substr(messages, 1, 1) FROM chunk WHERE queue = s.queue AND last > s.acked
      ORDER BY last LIMIT 1;
    CONTINUE WHEN NOT any_failed;
    SELECT * INTO f FROM failed_session WHERE id = s.id;
    CONTINUE WHEN NOT FOUND;
    PERFORM exercise_session(s.id, f.at);
    DELETE FROM failed_session WHERE id = s.id;
  END LOOP;
END $$;

-- Lists a session as failed. One that node `n` owns may be given by its queue alone. `client` is
-- NULL for a shared subscription, and if the row is unreadable and `known_name` is empty.
CREATE FUNCTION note_failure(n int, session_id uuid, of_queue bigint, read_from bigint,
                             known_name bytea, why text, OUT client bytea, OUT label bytea,
                             OUT is_news bool)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE s record; found_queue bigint;
BEGIN
  BEGIN
    IF of_queue > 0 THEN
      session_id := coalesce((SELECT id FROM session WHERE node = n AND queue = of_queue), session_id);
    END IF;
    SELECT queue, client_id INTO s FROM session WHERE id = session_id;
    found_queue := s.queue; client := s.client_id;
    IF client IS NULL THEN SELECT filter INTO label FROM subscription WHERE queue = s.queue LIMIT 1; END IF;
  EXCEPTION WHEN OTHERS THEN
    IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  END;
  client := coalesce(client, nullif(known_name, ''));
  label := substr(coalesce(client, label, convert_to(session_id::text, 'UTF8')), 1, 256);
  is_news := NOT EXISTS (SELECT FROM failed_session f
    WHERE f.id = session_id AND f.error = why AND f.noted > now() - interval '1 min');
  IF is_news OR read_from > 0 THEN
    INSERT INTO failed_session AS f VALUES (session_id, found_queue, read_from, label, why)
      ON CONFLICT (id) DO UPDATE SET queue = found_queue, error = why, noted = now(),
        at = CASE WHEN read_from > 0 THEN read_from ELSE f.at END;
  END IF;
END $$;

-- In place of a release() that has failed. Changes only the session's row, as if its owner had been
-- expelled.
CREATE FUNCTION abandon(n int, session_id uuid, held_claim bigint, keeps_will bool) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE s session;
BEGIN
  SELECT * INTO s FROM session WHERE id = session_id AND claim = held_claim AND node = n FOR UPDATE;
  IF NOT FOUND THEN RETURN NULL; END IF;
  IF NOT keeps_will THEN s.will := NULL; END IF;
  s.presence := NULL;
  s := orphaned(s);
  INSERT INTO mail(node, kind, sessions) SELECT w, ascii('f'), ARRAY[s.id] FROM unnest(s.waiting) w;
  UPDATE session SET node = NULL, waiting = NULL, presence = NULL, sent = s.sent, flags = s.flags,
      expires = s.expires, will = s.will, former_will = NULL, will_due = s.will_due,
      due = nullif(CASE WHEN s.will IS NULL THEN s.expires ELSE s.will_due END, 'infinity')
    WHERE id = s.id;
  RETURN NULL;
END $$;

CREATE FUNCTION failed_sessions(most int) RETURNS TABLE(name bytea, error text)
LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT f.name, f.error FROM failed_session f ORDER BY f.id LIMIT most;
END $$;

-- Bounded deletion ----------------------------------------------------------------------------------

-- Whether a call that can stop early should. Without a timeout it has a second.
CREATE FUNCTION is_out_of_time() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN clock_timestamp() - statement_timestamp() > least(interval '1 s',
    nullif(current_setting('statement_timeout'), '0')::interval / 4,
            nullif(current_setting('transaction_timeout', true), '0')::interval / 4);
END $$;

-- Part of drop_queue(). Deletes the chunks of a short queue, and leaves those of a long or damaged
-- one to the sweep. They count in queued_bytes() until they are deleted, as 81_bodies.sql expects.
CREATE FUNCTION drop_chunks(s session) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF (s.messages <= 32 AND s.bytes <= 65536 OR s.bytes <= 1024)
      AND NOT EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN
    DELETE FROM chunk WHERE queue = s.queue AND last > s.acked;
    PERFORM count_bytes(-s.bytes);
  ELSE
    INSERT INTO dropped_queue VALUES (s.queue, s.acked) ON CONFLICT DO NOTHING;
  END IF;
END $$;

-- Part of sweep(). True: there is more to do.
CREATE FUNCTION sweep_dropped_queues() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE d dropped_queue; through bigint; freed bigint; step constant int := 500;
BEGIN
  FOR steps IN 1 .. 40 LOOP
    SELECT * INTO d FROM dropped_queue WHERE due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN false; END IF;
    BEGIN
      SELECT max(last) INTO through FROM (
        SELECT last, sum(size) OVER (ORDER BY last) - size AS bytes_before FROM chunk
          WHERE queue = d.queue AND last > d.after ORDER BY last LIMIT step) k
        WHERE bytes_before < 8 << 20;
      WITH gone AS (DELETE FROM chunk WHERE queue = d.queue AND last > d.after AND last <= through
                    RETURNING size)
        SELECT sum(size) INTO freed FROM gone;
      PERFORM count_bytes(-freed);
      IF EXISTS (SELECT FROM chunk WHERE queue = d.queue AND last > through) THEN
        UPDATE dropped_queue SET after = through WHERE queue = d.queue;
      ELSE
        DELETE FROM dropped_queue WHERE queue = d.queue;
      END IF;
    EXCEPTION WHEN OTHERS THEN
      IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
      UPDATE dropped_queue SET due = now() + interval '1 hour' WHERE queue = d.queue;
    END;
    EXIT WHEN is_out_of_time();
  END LOOP;
  RETURN EXISTS (SELECT FROM dropped_queue WHERE due <= now());
END $$;

-- Part of sweep(). Removes the failed sessions that have ended from the list. A shared subscription
-- is never loaded, so it leaves the list when its error, which is noted once a minute, has stopped.
CREATE FUNCTION sweep_failed_sessions() RETURNS void LANGUAGE plpgsql AS $$
DECLARE f failed_session;
BEGIN
  FOR f IN SELECT * FROM failed_session ORDER BY random() LIMIT 20 FOR UPDATE SKIP LOCKED LOOP
    BEGIN
      DELETE FROM failed_session WHERE id = f.id AND CASE
        WHEN f.queue IS NULL THEN f.noted < now() - interval '10 min'
        ELSE NOT EXISTS (SELECT FROM session s WHERE s.id = f.id AND s.queue = f.queue
          AND (s.client_id IS NOT NULL OR f.noted > now() - interval '3 min')) END;
    EXCEPTION WHEN OTHERS THEN
      IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
    END;
  END LOOP;
END $$;

-- Joining -------------------------------------------------------------------------------------------

-- The database has gone back in time. Expels all nodes; the next one that joins runs the rest of
-- repair_restore(). True: no node is left.
CREATE FUNCTION declare_restored() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE none_left bool := expel_all();
BEGIN
  UPDATE cluster SET restored = true;
  RETURN none_left;
END $$;

CREATE FUNCTION advance_sequence(name regclass, used bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF used > coalesce(pg_sequence_last_value(name), 0) THEN PERFORM setval(name, used); END IF;
END $$;

-- Runs before each join, and scans whole tables only after a restore or a logical migration.
CREATE FUNCTION repair_restore() RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  used bigint; nodes bigint;
  -- Status events have had claims that no row shows. No database gives out a million in a second,
  -- and four times this number stays below 2^53 until 2097.
  unused_claim bigint := extract(epoch FROM now() - timestamptz '2026-01-01 00:00+00') * 1000000;
BEGIN
  PERFORM check_settings();
  PERFORM pg_advisory_xact_lock(1685417580, -2);
  -- Logical replication copies no sequences. They are read last, so live nodes cannot overtake them.
  nodes := (SELECT max(id) FROM node);
  used := greatest((SELECT max(queue) FROM subscription), (SELECT max(queue) FROM received),
    (SELECT max(queue) FROM dropped_queue), (SELECT max(claim) FROM lost_connection),
    (SELECT max(greatest(queue, claim)) FROM (SELECT queue, claim FROM session LIMIT 10000) s));
  IF used > coalesce(pg_sequence_last_value('claim_number'), 0)
      OR nodes > coalesce(pg_sequence_last_value(pg_get_serial_sequence('node', 'id')), 0) THEN
    PERFORM advance_sequence('claim_number', greatest(used, unused_claim, (SELECT max(queue) FROM chunk),
      (SELECT max(greatest(queue, claim)) FROM session)));
    PERFORM advance_sequence(pg_get_serial_sequence('node', 'id'), nodes);
  END IF;
  PERFORM advance_sequence(pg_get_serial_sequence('mail', 'id'), (SELECT max(id) FROM mail));
  PERFORM advance_sequence(pg_get_serial_sequence('delayed', 'id'), (SELECT max(id) FROM delayed));
  PERFORM advance_sequence('body_number', (SELECT max(id) FROM body));

  IF NOT (SELECT restored FROM cluster) THEN RETURN; END IF;
  IF NOT expel_all() THEN
    RAISE 'the database was restored, and a node is still writing to it' USING ERRCODE = 'DN003';
  END IF;
  PERFORM advance_sequence('claim_number', unused_claim);
  -- The next CONNACK says that there is no session, and that CONNECT drops the QoS 2 receipts.
  UPDATE session SET flags = flags | flag_out_of_step()
    WHERE stored AND client_id IS NOT NULL AND flags & flag_out_of_step() = 0;
  UPDATE cluster SET restored = false;
EXCEPTION WHEN data_corrupted OR index_corrupted THEN
  -- A damaged page must not keep every node from starting, unless there is something to repair.
  IF (SELECT restored FROM cluster) OR nodes >
      coalesce(pg_sequence_last_value(pg_get_serial_sequence('node', 'id')), 0) THEN RAISE; END IF;
END $$;

-- Whether a node with the secret `own` belongs to this database's cluster; NULL: ask again. A new
-- secret is a rotation, unless a node without it is running and nothing connects the two: neither
-- `also`, which is cluster.accepted_secret, nor a data directory that has used this database.
CREATE FUNCTION check_cluster_secret(own uuid, also uuid, has_been_here bool) RETURNS bool
LANGUAGE plpgsql AS $$
DECLARE c cluster_secret; all_beats bigint := (SELECT sum(beat) FROM node);
BEGIN
  INSERT INTO cluster_secret(fingerprint, beats) VALUES (own, all_beats) ON CONFLICT DO NOTHING;
  SELECT * INTO c FROM cluster_secret WHERE fingerprint = own;
  IF c.accepted THEN RETURN true; END IF;
  IF has_been_here OR EXISTS (SELECT FROM cluster_secret WHERE fingerprint = also AND accepted) THEN
    c.accepted := true;
  ELSIF c.accepted IS NOT NULL THEN
    RETURN false;
  ELSIF NOT EXISTS (SELECT FROM node WHERE checks_secret AND NOT expelled) THEN
    c.accepted := true;
  ELSIF all_beats > c.beats THEN
    c.accepted := false;
  ELSIF c.since < now() - interval '5 s' THEN  -- those nodes are dead
    c.accepted := true;
  END IF;
  UPDATE cluster_secret SET accepted = c.accepted WHERE fingerprint = own;
  RETURN c.accepted;
END $$;

-- Protections (broker/config/closed.hpp) ------------------------------------------------------------
-- They are items of family 3, which no node loads, with one protection on each line. A node's item
-- has its process as the key. The item with the nil UUID is the cluster's record.

-- The record as it should be now. It gains a protection when all running nodes have it, and loses
-- one when none has it. A node that has no item yet prevents both.
CREATE FUNCTION cluster_protections() RETURNS text[] LANGUAGE plpgsql AS $$
BEGIN
  RETURN ARRAY(
    WITH known AS (SELECT key, string_to_array(convert_from(value, 'UTF8'), chr(10)) AS has
                     FROM item WHERE family = 3),
      running AS (SELECT has FROM node LEFT JOIN known ON key = process WHERE NOT expelled)
    SELECT p FROM (SELECT DISTINCT unnest(has) AS p FROM known) mentioned
      WHERE CASE WHEN EXISTS (SELECT FROM known WHERE key = protections_record() AND p = ANY(has))
        THEN (SELECT coalesce(bool_or(coalesce(p = ANY(has), true)), true) FROM running)
        ELSE (SELECT bool_and(coalesce(p = ANY(has), false)) FROM running) END
      ORDER BY p);
END $$;

CREATE FUNCTION protections_record() RETURNS uuid IMMUTABLE
RETURN '00000000-0000-0000-0000-000000000000'::uuid;

-- NULL deletes the item.
CREATE FUNCTION put_protections(owner uuid, lines bytea) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF lines IS NULL THEN DELETE FROM item WHERE family = 3 AND key = owner; RETURN; END IF;
  INSERT INTO item AS i VALUES (3, owner, 0, 0, NULL, lines)
    ON CONFLICT (family, key) DO UPDATE SET value = lines WHERE i.value <> lines;
END $$;

-- A node calls this between two beats, when its protections or the running nodes have changed.
CREATE FUNCTION record_protections(p uuid, own bytea) RETURNS void LANGUAGE plpgsql
SET lock_timeout = '200ms' AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(1685417580, -70);
  -- Without a record, it makes no difference whether a node has no protection or does not say.
  PERFORM put_protections(p, CASE WHEN own <> '' OR EXISTS (
    SELECT FROM item WHERE family = 3 AND key = protections_record()) THEN own END);
  PERFORM put_protections(protections_record(),
    convert_to(nullif(array_to_string(cluster_protections(), chr(10)), ''), 'UTF8'));
  DELETE FROM item WHERE family = 3 AND key <> protections_record()
    AND key NOT IN (SELECT process FROM node WHERE NOT expelled);
END $$;

COMMENT ON FUNCTION is_data_error IS 'inherits';
COMMENT ON FUNCTION read_chunks IS 'inherits';
COMMENT ON FUNCTION verify_sessions IS 'inherits';
COMMENT ON FUNCTION is_out_of_time IS 'inherits';
COMMENT ON FUNCTION drop_chunks IS 'inherits';
COMMENT ON FUNCTION sweep_dropped_queues IS 'inherits';
COMMENT ON FUNCTION sweep_failed_sessions IS 'inherits';
