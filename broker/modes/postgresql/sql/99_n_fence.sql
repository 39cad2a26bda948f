-- Nodes whose process seems to have ended. decisions/2027-01-05-fence-at-once-and-expel-later.md
--
-- A fenced node can neither write nor beat, so claim() takes its sessions. Its lease may still run,
-- so everything else waits for its expulsion.

-- `locked_on` identifies the primary on which the connection of the last beat held the node's lock.
ALTER TABLE node ADD fenced bool NOT NULL DEFAULT false, ADD locked_on timestamptz;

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
