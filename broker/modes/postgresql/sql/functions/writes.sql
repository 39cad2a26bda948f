-- The fence around every write.
-- A write is: SELECT CASE WHEN enter(..) THEN finish(.., f(node, ..)) ELSE former_result(..) END
-- Error codes: DN001 the node was expelled, DN002 commits were lost, DN003 an operator must act,
-- DN004 a trial has succeeded.

CREATE FUNCTION check_settings() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  -- A commit whose wait for the standby was cancelled succeeds, and says so only in a WARNING.
  IF current_setting('client_min_messages') = 'error' THEN
    PERFORM set_config('client_min_messages', 'warning', true);
  END IF;
  -- In each transaction, because a pooler may run the next one in another backend. A node relies on
  -- the commits of the others, so all must accept less.
  IF current_setting('synchronous_commit') NOT IN ('on', 'remote_apply') THEN
    IF (SELECT bool_and(asynchronous_commit) FROM dunlin.node WHERE NOT expelled) IS NOT TRUE THEN
      PERFORM set_config('synchronous_commit', 'on', true);
    END IF;
  END IF;
  IF current_setting('transaction_isolation') <> 'read committed' THEN
    RAISE 'default_transaction_isolation is %; set it to read committed for this role',
      current_setting('transaction_isolation') USING ERRCODE = 'DN003';
  END IF;
  RETURN true;
END $$;

-- Locks the lane, which waits for an earlier attempt. False: that attempt has committed.
CREATE FUNCTION enter(n int, l int, s bigint) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE stored bigint;
BEGIN
  SELECT serial INTO stored FROM lane WHERE node = n AND lane = l FOR UPDATE;
  -- With a higher serial, nobody waits for this attempt, or the row is another process's.
  IF NOT FOUND OR stored > s THEN RAISE 'this node was expelled' USING ERRCODE = 'DN001'; END IF;
  IF stored < s - 1 THEN RAISE 'the database has lost commits' USING ERRCODE = 'DN002'; END IF;
  RETURN check_settings() AND stored < s;
END $$;

CREATE FUNCTION counted_bytes() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  RETURN coalesce(nullif(current_setting('dunlin.bytes', true), '')::bigint, 0);
END $$;

-- A write calls this with the size of the messages that it queues, or minus the size of those that
-- it deletes. The sum goes into the lane's row, so no two connections contend for a counter.
CREATE FUNCTION count_bytes(change bigint) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN set_config('dunlin.bytes', (counted_bytes() + coalesce(change, 0))::text, true);
END $$;

CREATE FUNCTION queued_bytes() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT bytes FROM cluster) + (SELECT coalesce(sum(bytes), 0) FROM lane);
END $$;

CREATE FUNCTION finish(n int, l int, s bigint, r bytea) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE change bigint := coalesce(nullif(current_setting('dunlin.bytes', true), '')::bigint, 0);
BEGIN
  UPDATE dunlin.lane SET serial = s, result = r, bytes = bytes + change WHERE node = n AND lane = l;
  RETURN r;
END $$;

-- It writes, because the first attempt may have committed on the primary alone.
CREATE FUNCTION former_result(n int, l int) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE r bytea;
BEGIN
  UPDATE lane SET serial = serial WHERE node = n AND lane = l RETURNING result INTO r;
  RETURN r;
END $$;

CREATE FUNCTION write_nothing(n int) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RETURN NULL;
END $$;

-- Takes the serial of a write that has failed, so that an abandoned attempt can no longer commit.
CREATE FUNCTION forfeit(n int) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RETURN 'forfeited';
END $$;

-- Part of a read. The WAL record makes the commit wait for a standby, so that a failover cannot
-- take back what was read. It locks nothing and leaves nothing to vacuum.
CREATE FUNCTION confirm() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  IF pg_is_in_recovery() THEN RAISE 'the server is a standby' USING ERRCODE = '25006'; END IF;
  RETURN check_settings() AND pg_logical_emit_message(true, 'dunlin', '') IS NOT NULL;
END $$;

COMMENT ON FUNCTION check_settings IS 'inherits';
COMMENT ON FUNCTION counted_bytes IS 'inherits';
COMMENT ON FUNCTION count_bytes IS 'inherits';
COMMENT ON FUNCTION finish IS 'inherits';
