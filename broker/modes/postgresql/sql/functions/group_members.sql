-- What happens to a group and its messages when a member disconnects, unsubscribes or ends.

-- Moves the chunks that the session has taken from groups back to them: those that were never sent,
-- and with `ends` also unacknowledged ones below QoS 2 (MQTT 5.0 section 4.8.2).
CREATE FUNCTION give_back(s session, ends bool, only_group uuid DEFAULT NULL) RETURNS session
LANGUAGE plpgsql AS $$
DECLARE k record; taken_end bigint;
BEGIN
  IF s.flags & flag_has_left_group() = 0
      AND NOT EXISTS (SELECT FROM subscription WHERE queue = s.queue AND options & option_member() <> 0) THEN
    RETURN s;
  END IF;
  IF EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN RETURN s; END IF;
  taken_end := end_of_taken(s);
  -- One update for each group: many updates of one row in a transaction take quadratic time.
  FOR k IN SELECT origin, array_agg(last ORDER BY last) AS lasts, count(*) AS count, sum(size) AS size,
        bool_or(affinity IS NOT NULL) AS is_ordered
      FROM chunk
      WHERE queue = s.queue AND last > CASE WHEN ends THEN s.acked ELSE s.sent END AND last <= taken_end
        AND origin IS NOT NULL AND (only_group IS NULL OR origin = only_group)
        AND (last > s.sent OR least(get_byte(member, 0), get_byte(substr(messages, 1, 1), 0) & 3) < 2)
      GROUP BY origin ORDER BY origin LOOP
    -- A message that makes its workers crash must not stay ahead of all others, unless order matters.
    CONTINUE WHEN NOT return_to_group(s.queue, k.lasts, k.size, k.origin, k.is_ordered OR NOT ends);
    s.messages := s.messages - k.count;
    s.bytes := s.bytes - k.size;
  END LOOP;
  RETURN s;
END $$;

-- The placeholder of a withheld member keeps a group too (broker/session/connect/withheld.hpp). Its row
-- has option_withheld(), the key of its own text, and the group's id as its route. So nothing that
-- looks for members finds it.
CREATE FUNCTION drop_group_if_unused(g uuid) RETURNS void LANGUAGE plpgsql AS $$
DECLARE s session;
BEGIN
  SELECT * INTO s FROM session WHERE id = g FOR UPDATE;
  IF NOT FOUND OR EXISTS (SELECT FROM subscription WHERE key = g) THEN RETURN; END IF;
  IF EXISTS (SELECT FROM subscription WHERE route = g AND options & option_withheld() <> 0) THEN RETURN; END IF;
  PERFORM drop_queue(s);
  DELETE FROM session WHERE id = g;
END $$;

-- The groups that a session has left while it had their messages. An offline session has returned
-- those that it never sent.
CREATE FUNCTION left_groups(s session) RETURNS uuid[] LANGUAGE plpgsql AS $$
DECLARE upto bigint;
BEGIN
  IF EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN RETURN '{}'; END IF;
  upto := CASE WHEN s.node IS NULL THEN s.sent ELSE end_of_taken(s) END;
  RETURN ARRAY(SELECT DISTINCT origin FROM chunk WHERE queue = s.queue AND last > s.acked
                 AND last <= upto AND origin IS NOT NULL);
EXCEPTION WHEN OTHERS THEN  -- give_back() meets the same error, and its caller handles it
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  RETURN '{}';
END $$;

-- The groups that the end of a session or of its connection may change. A member's route is NULL or its key.
CREATE FUNCTION groups_of(s session) RETURNS uuid[] LANGUAGE plpgsql AS $$
BEGIN
  RETURN ARRAY(SELECT coalesce(route, key) FROM subscription
               WHERE queue = s.queue AND options & (option_member() | option_withheld()) <> 0)
    || CASE WHEN s.flags & flag_has_left_group() <> 0 THEN left_groups(s) END;
END $$;

-- A claim, release or sweep may change the groups of its sessions, which append() and take() lock
-- by id among the sessions. Locking a group after its member would deadlock with them. This repeats
-- groups_of(), because a call for each session would slow a reconnect storm.
CREATE FUNCTION lock_with_groups(ids uuid[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE groups uuid[];
BEGIN
  IF NOT EXISTS (SELECT FROM subscription WHERE options & option_group() <> 0) THEN RETURN; END IF;
  groups := ARRAY(SELECT unnest(ARRAY(SELECT coalesce(b.route, b.key) FROM subscription b
                                      WHERE b.queue = s.queue
                                        AND b.options & (option_member() | option_withheld()) <> 0)
                                || CASE WHEN s.flags & flag_has_left_group() <> 0 THEN left_groups(s) END)
                  FROM session s WHERE s.id = ANY(ids));
  IF cardinality(groups) > 0 THEN
    PERFORM FROM session WHERE id = ANY(ids || groups) ORDER BY id FOR UPDATE;
  END IF;
END $$;

-- A member leaves a group, and returns the messages that it has taken from there, from position
-- `unsent_from` on. Both rows are locked. Each of these chunks has one message. As in give_back(), a
-- QoS 2 message that an earlier connection may have received stays.
CREATE FUNCTION return_unsent(member_id uuid, member_queue bigint, group_id uuid, unsent_from bigint)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE moved record; was_sent bigint; taken_end bigint;
BEGIN
  SELECT s.sent, end_of_taken(s) INTO was_sent, taken_end FROM session s WHERE s.id = member_id;
  -- For give_back(). The release sets the flag too, but the node may fail before it.
  UPDATE session SET flags = flags | flag_has_left_group()
    WHERE id = member_id
      AND EXISTS (SELECT FROM chunk WHERE queue = member_queue AND last <= taken_end AND origin = group_id);
  SELECT count(*) AS count, sum(size) AS size, array_agg(last ORDER BY last) AS lasts INTO moved
    FROM chunk WHERE queue = member_queue AND last > unsent_from AND last <= taken_end AND origin = group_id
      AND (last > was_sent OR least(get_byte(member, 0), get_byte(messages, 0) & 3) < 2);
  IF moved.count = 0 THEN RETURN; END IF;
  IF NOT return_to_group(member_queue, moved.lasts, moved.size, group_id, true) THEN RETURN; END IF;
  UPDATE session SET messages = messages - moved.count, bytes = bytes - moved.size WHERE id = member_id;
END $$;

-- Members that are offline (broker/modes/postgresql/inbox/groups/absent_members.hpp). One that has
-- unsubscribed has no subscription by which its group could find it. So it leaves mail of kind 'l' for
-- the node -1, which no release reads as its own: its id, then those groups, and its claim.
CREATE FUNCTION note_left_groups(s session) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN RETURN; END IF;
  INSERT INTO mail(node, kind, sessions, numbers)
    SELECT -1, ascii('l'), s.id || array_agg(DISTINCT origin), ARRAY[s.claim]
      FROM chunk WHERE queue = s.queue AND last > s.acked AND last <= s.sent AND origin IS NOT NULL
      HAVING count(*) > 0;
END $$;

-- Deletes that mail when the session has ended or returned, or holds nothing. Each call checks a part.
CREATE FUNCTION sweep_left_groups() RETURNS void LANGUAGE plpgsql AS $$
DECLARE part int := floor(random() * 16);
BEGIN
  DELETE FROM mail WHERE ctid = ANY(ARRAY(
    SELECT m.ctid FROM mail m WHERE m.node = -1 AND m.id % 16 = part
      AND (SELECT true FROM session s
           WHERE s.id = m.sessions[1] AND s.claim = m.numbers[1] AND s.messages > 0) IS NULL
      FOR UPDATE SKIP LOCKED));
EXCEPTION WHEN OTHERS THEN
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;  -- a damaged row must not stop the sweep
END $$;

-- Leaves out the groups that have a member with a damaged row.
CREATE FUNCTION find_absent_members(groups uuid[]) RETURNS TABLE(of_group uuid, id uuid, claim bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN QUERY SELECT DISTINCT c.key, s.id, s.claim
    FROM (SELECT b.key, b.session, NULL::bigint FROM subscription b WHERE b.key = ANY(groups)
          UNION ALL
          SELECT g, m.sessions[1], m.numbers[1] FROM mail m, unnest(m.sessions[2:]) g
            WHERE m.node = -1 AND g = ANY(groups)) c(key, session, left_under)
      JOIN session s ON s.id = ANY(ARRAY[c.session])
    WHERE s.node + 0 IS NULL AND s.sent > s.acked AND s.messages > 0
      AND s.claim = coalesce(c.left_under, s.claim);
EXCEPTION WHEN OTHERS THEN
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  IF cardinality(groups) > 1 THEN
    RETURN QUERY SELECT f.* FROM unnest(groups) g, find_absent_members(ARRAY[g]) f;
  END IF;
END $$;

-- Returns how many messages it has moved. A group that is not declared and has no persistent member
-- ends with the connection of its last member, so it gets none.
CREATE FUNCTION return_held(n int, group_id uuid, member_id uuid, member_claim bigint) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE s session; held bigint;
BEGIN
  PERFORM FROM session WHERE id = group_id FOR UPDATE;
  -- A session that has left the group locks it after its own row, so this must not wait for that row.
  SELECT * INTO s FROM session WHERE id = member_id AND claim = member_claim AND node + 0 IS NULL
    FOR UPDATE SKIP LOCKED;
  IF NOT FOUND OR NOT is_declared(group_id) AND NOT EXISTS (
      SELECT FROM subscription b JOIN session t ON t.id = ANY(ARRAY[b.session])
        WHERE b.key = group_id AND b.options & option_qos() > 0 AND t.stored AND t.id <> member_id) THEN
    RETURN int8send(0);
  END IF;
  held := s.messages;
  s := give_back(s, true, group_id);
  IF s.messages < held THEN PERFORM write_queue(s); END IF;
  RETURN int8send(held - s.messages);
END $$;

COMMENT ON FUNCTION give_back IS 'inherits';
COMMENT ON FUNCTION left_groups IS 'inherits';
COMMENT ON FUNCTION groups_of IS 'inherits';
COMMENT ON FUNCTION lock_with_groups IS 'inherits';
COMMENT ON FUNCTION return_unsent IS 'inherits';
COMMENT ON FUNCTION note_left_groups IS 'inherits';
COMMENT ON FUNCTION sweep_left_groups IS 'inherits';
