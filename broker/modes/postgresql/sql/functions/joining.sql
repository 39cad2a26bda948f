-- The checks that a node makes before it joins (broker/modes/postgresql/client/join_checks.hpp).

CREATE FUNCTION check_cluster_name(wanted text) RETURNS void LANGUAGE plpgsql
SET lock_timeout = '1s' AS $$
DECLARE owner text;
BEGIN
  INSERT INTO cluster_name(name) VALUES (wanted) ON CONFLICT DO NOTHING;
  SELECT name INTO owner FROM cluster_name;
  IF owner <> wanted THEN
    RAISE 'the database belongs to the cluster "%", but cluster.name is "%"; give each cluster its own database, or correct cluster.name',
      owner, wanted USING ERRCODE = 'DN003';
  END IF;
END $$;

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
