-- Nodes and their leases.
-- The lock timeouts keep backends from piling up behind a commit that waits for a standby.

CREATE FUNCTION join_cluster(p uuid, node_name text, lanes int, first_serial bigint, lease int,
                             accepts_less bool)
RETURNS TABLE(node_id int, cluster_id uuid) LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
BEGIN
  -- The functions of release 0.9 read keeps_backlogs.
  INSERT INTO node(process, name, checks_secret, lease_ms, keeps_backlogs, asynchronous_commit)
    VALUES (p, node_name, true, lease, true, accepts_less)
    ON CONFLICT (process) DO UPDATE SET name = node_name WHERE NOT node.expelled
    RETURNING id INTO node_id;
  IF NOT FOUND THEN RAISE 'this node was expelled' USING ERRCODE = 'DN001'; END IF;
  PERFORM check_settings();
  INSERT INTO lane(node, lane, serial)
    SELECT node_id, l, first_serial FROM generate_series(0, lanes - 1) l ON CONFLICT DO NOTHING;
  RETURN QUERY SELECT node_id, id FROM cluster;
END $$;

-- `confirmed` is the value of node.beat that the caller has last seen committed. Unless the
-- node `renews` its lease, the other nodes see it as silent.
CREATE FUNCTION beat(p uuid, confirmed bigint, routes bigint, own_address text, renews bool,
                     reports_work bool, has_own_backend bool)
RETURNS TABLE(id int, name text, address text, beat bigint, routes_seen bigint, expelled bool,
              routes_version bigint, queued_bytes bigint, server timestamptz, lease_ms int,
              due bigint[], process uuid, fenced bool)
LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  written bigint; bytes bigint := queued_bytes();
  work bigint[] := CASE WHEN reports_work THEN due_work(p) END;
BEGIN
  PERFORM check_settings();
  INSERT INTO outage SELECT * FROM unrecorded_outage() ON CONFLICT DO NOTHING;
  UPDATE node n
    SET beat_at = now(), beat = n.beat + renews::int, routes_seen = greatest(n.routes_seen, routes),
      address = own_address, locked_on = hold_node_lock(n.id, has_own_backend)
    WHERE n.process = p AND NOT n.expelled AND NOT n.fenced RETURNING n.beat INTO written;
  IF NOT FOUND THEN RAISE 'this node was expelled' USING ERRCODE = 'DN001'; END IF;
  IF written - renews::int < confirmed THEN
    RAISE 'the database has lost commits' USING ERRCODE = 'DN002';
  END IF;
  RETURN QUERY SELECT n.id, n.name, n.address, n.beat, n.routes_seen, n.expelled, v.version, bytes,
      pg_postmaster_start_time(), coalesce(n.lease_ms, 4000), work, n.process, n.fenced
    FROM node n, routes_version v ORDER BY n.id;
END $$;

-- The fields of due_work in ../client/due_work.hpp. A locked or damaged table must not cost a node
-- its lease: the result is then NULL, and the node's other calls report the error.
CREATE FUNCTION due_work(p uuid) RETURNS bigint[] LANGUAGE plpgsql
SET lock_timeout = '1ms' SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN ARRAY[
    (SELECT version FROM item_version),
    (SELECT version FROM retained_version),
    (SELECT coalesce(sum(first + next), 0)::bigint FROM dead_letter_list),
    (EXISTS (SELECT FROM delayed WHERE due <= now() + interval '1 s')
      OR EXISTS (SELECT FROM retained WHERE expires_ms <= unix_ms(now())))::int,
    EXISTS (SELECT FROM spool_source
            WHERE node <> ALL(ARRAY(SELECT n.id FROM node n WHERE NOT n.expelled)))::int,
    EXISTS (SELECT FROM lost_connection)::int,
    (SELECT coalesce(sum(bytes), 0)::bigint FROM spool_source),
    EXISTS (SELECT FROM mail WHERE node = (SELECT n.id FROM node n WHERE n.process = p))::int,
    has_work_for_sweep()::int,
    has_drops_to_settle()::int,
    (SELECT coalesce(sum(serial % 4294967296), 0)::bigint FROM lane),
    coalesce((SELECT unix_ms(c.finished) FROM census c
              WHERE c.reporter = ANY(ARRAY(SELECT n.id FROM node n WHERE NOT n.expelled))), 0)];
EXCEPTION WHEN OTHERS THEN
  RETURN NULL;
END $$;

CREATE FUNCTION transactions_of(n int) RETURNS text[] LANGUAGE sql AS $$
  SELECT ARRAY(SELECT xmax::text FROM lane WHERE node = n UNION ALL SELECT xmax::text FROM node WHERE id = n) $$;

-- A backend belongs to its login. The role that the login has set may neither see nor end it.
CREATE FUNCTION end_backends(transactions text[], only_stalled bool) RETURNS void
LANGUAGE plpgsql SET role = 'none' AS $$
BEGIN
  PERFORM pg_terminate_backend(a.pid) FROM pg_stat_activity a
    WHERE a.usename = session_user AND a.pid <> pg_backend_pid() AND a.backend_xid::text = ANY(transactions)
      AND (NOT only_stalled OR a.wait_event_type = 'Client' AND a.xact_start < now() - interval '10 s');
END $$;

-- Expels node `n` unless it has beaten since `seen`; with NULL, in any case. Deleting its lanes waits
-- for its open writes, so whoever sees the expulsion sees all that the node has ever acknowledged.
-- "Fencing" below explains `only_fences`.
CREATE FUNCTION expel(n int, seen bigint, only_fences bool DEFAULT false) RETURNS bool
LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE counted bigint;
BEGIN
  PERFORM check_settings();
  -- One expeller at a time, so that whoever else holds these rows is a backend of that node.
  IF NOT pg_try_advisory_xact_lock(1685417580, n) THEN RETURN false; END IF;
  BEGIN
    UPDATE node SET fenced = fenced OR only_fences, expelled = NOT only_fences,
        expelled_at = CASE WHEN NOT only_fences THEN now() END
      WHERE id = n AND beat = coalesce(seen, beat) AND NOT expelled;
    IF NOT FOUND THEN RETURN false; END IF;
    WITH gone AS (DELETE FROM lane WHERE node = n RETURNING bytes)
      SELECT coalesce(sum(bytes), 0) INTO counted FROM gone;
  EXCEPTION WHEN lock_not_available THEN
    -- A frozen client can keep its transaction open for ever. The next attempt finds the rows free.
    PERFORM end_backends(transactions_of(n), only_stalled => false);
    RETURN false;
  END;
  IF counted <> 0 THEN UPDATE cluster SET bytes = bytes + counted; END IF;
  RETURN true;
END $$;

-- After lost commits no node's memory agrees with the database. True: none is left.
CREATE FUNCTION expel_all() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  PERFORM expel(id, NULL) FROM node WHERE NOT expelled ORDER BY id;
  RETURN NOT EXISTS (SELECT FROM node WHERE NOT expelled);
END $$;

-- Whether a logical subscriber or an archiver can confirm a commit in place of a standby. Without
-- pg_read_all_stats, only its name tells an archiver from a standby.
CREATE FUNCTION has_false_standby() RETURNS bool LANGUAGE sql AS $$
  SELECT current_setting('synchronous_standby_names') LIKE '%*%'
    AND (EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')
      OR EXISTS (SELECT FROM pg_stat_replication
        WHERE coalesce(sync_state <> 'async' AND replay_lsn IS NULL, application_name ~ 'receive_?wal'))) $$;

-- Also ends the backends of connections that node `n` has abandoned in the middle of a request: the
-- server may not notice that for hours, and they hold their locks meanwhile.
CREATE FUNCTION inspect_server(n int, replicated_storage bool)
RETURNS TABLE(synchronous_standby bool, snapshot_transactions bigint, snapshot_seconds bigint,
              unsafe_settings text[], replay_lag_seconds bigint, hides_standbys bool)
LANGUAGE plpgsql SET lock_timeout = '1s' AS $$
DECLARE
  standbys text := current_setting('synchronous_standby_names');
  is_false bool := NOT replicated_storage AND has_false_standby();
BEGIN
  PERFORM check_settings(), end_backends(transactions_of(n), only_stalled => true);
  -- Without pg_read_all_stats, other roles' backends show their xmin but not their start time.
  RETURN QUERY SELECT replicated_storage
        OR standbys <> '' AND NOT is_false AND current_setting('synchronous_commit') NOT IN ('off', 'local'),
      greatest(max(age(a.backend_xmin)), max(age(a.backend_xid)),
               (SELECT max(age(r.xmin)) FROM pg_replication_slots r), 0)::bigint,
      greatest(extract(epoch FROM now() - min(a.xact_start)), 0)::bigint,
      -- Storage that replicates itself also has its own ways to make a page durable.
      ARRAY(SELECT u || ' = off' FROM unnest(ARRAY['fsync', 'full_page_writes']) u
          WHERE current_setting(u) = 'off' AND NOT replicated_storage
        UNION ALL SELECT 'synchronous_standby_names = ' || standbys WHERE is_false),
      -- replay_lag is NULL for a standby that has caught up; a backup has no replay_lsn.
      (SELECT floor(max(coalesce(extract(epoch FROM r.replay_lag), 0)))::bigint
        FROM pg_stat_replication r WHERE r.replay_lsn IS NOT NULL),
      NOT pg_has_role('pg_read_all_stats', 'USAGE') AND EXISTS (SELECT FROM pg_stat_replication)
    FROM pg_stat_activity a
    WHERE (a.datname = current_database() OR a.datname IS NULL)
      AND a.backend_type IS DISTINCT FROM 'autovacuum worker';
END $$;

-- Fencing -------------------------------------------------------------------------------------------
-- Nodes whose process seems to have ended. decisions/2027-01-05-fence-at-once-and-expel-later.md
--
-- A fenced node can neither write nor beat, so claim() takes its sessions. Its lease may still run,
-- so everything else waits for its expulsion.

-- Part of beat(). The lock lasts as long as the backend, so it says nothing behind a pooler.
CREATE FUNCTION hold_node_lock(n int, has_own_backend bool) RETURNS timestamptz LANGUAGE plpgsql AS $$
BEGIN
  IF NOT has_own_backend THEN RETURN NULL; END IF;
  RETURN CASE WHEN pg_try_advisory_lock(1685417581, n) THEN pg_postmaster_start_time() END;
END $$;

-- Fences node `n` if it has lost its lock. The wait gives its backend time to end, and lets another
-- caller commit. True: the node is fenced.
CREATE FUNCTION fence(n int) RETURNS bool LANGUAGE plpgsql SET lock_timeout = '100ms' AS $$
BEGIN
  PERFORM pg_advisory_xact_lock(1685417581, n);
  PERFORM expel(id, beat, only_fences => true) FROM node
    WHERE id = n AND locked_on = pg_postmaster_start_time() AND NOT fenced;
  RETURN EXISTS (SELECT FROM node WHERE id = n AND fenced);
EXCEPTION WHEN lock_not_available THEN
  RETURN false;
END $$;

COMMENT ON FUNCTION hold_node_lock IS 'inherits';
