-- The limits of the suspended subscriptions of offline sessions (broker/session/connect/withheld.hpp).
--
-- append() applies them, so that no burst can fill a queue first. It does not know the roles, so the
-- placeholder of a subscription that is not shared has one of two values in place of a route. Nodes
-- update it after a reload (broker/modes/postgresql/inbox/suspension_review.hpp).

CREATE FUNCTION mark_forbidden() RETURNS uuid LANGUAGE sql IMMUTABLE
  AS $$ SELECT 'ffffffff-ffff-ffff-ffff-ffffffffffff'::uuid $$;

CREATE FUNCTION mark_permitted() RETURNS uuid LANGUAGE sql IMMUTABLE
  AS $$ SELECT 'ffffffff-ffff-ffff-ffff-fffffffffffe'::uuid $$;

CREATE FUNCTION is_placeholder(filter bytea) RETURNS bool LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN substr(filter, 1, 10) = '$withheld/'::bytea
              THEN encode(filter, 'escape') ~ '^[^/]+/[0-9]{1,18}/' ELSE false END $$;

CREATE FUNCTION suspended_until_ms(placeholder bytea) RETURNS bigint LANGUAGE sql IMMUTABLE
  AS $$ SELECT split_part(encode(placeholder, 'escape'), '/', 2)::bigint $$;

CREATE FUNCTION suspended_filter(placeholder bytea) RETURNS bytea LANGUAGE sql IMMUTABLE
  AS $$ SELECT substr(placeholder, 11 + position('/'::bytea IN substr(placeholder, 11))) $$;

-- The placeholders among the next `most` subscriptions, in the order of the primary key. A last row
-- without a filter says where the next call begins.
CREATE FUNCTION find_suspensions(after_key uuid, after_session uuid, most int)
RETURNS TABLE(key uuid, session uuid, client_id bytea, user_name bytea, filter bytea, is_permitted bool)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
BEGIN
  IF NOT EXISTS (SELECT FROM subscription b WHERE b.route IN (mark_forbidden(), mark_permitted())) THEN RETURN; END IF;
  RETURN QUERY WITH slice AS MATERIALIZED (
      SELECT * FROM subscription b WHERE (b.key, b.session) > (after_key, after_session)
        ORDER BY b.key, b.session LIMIT most)
    SELECT p.key, p.session, s.client_id, coalesce(s.user_name, ''), suspended_filter(p.filter),
        p.route = mark_permitted()
      FROM slice p JOIN session s ON s.id = ANY(ARRAY[p.session])
      WHERE p.route IN (mark_forbidden(), mark_permitted())
    UNION ALL (SELECT p.key, p.session, ''::bytea, ''::bytea, ''::bytea, false FROM slice p
                 ORDER BY p.key DESC, p.session DESC LIMIT 1)
    ORDER BY 1, 2;
END $$;

-- It waits for no row: whoever has locked one deletes it, or marks it too.
CREATE FUNCTION mark_suspensions(n int, keys uuid[], sessions uuid[], permitted bool[]) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  FOR i IN 1 .. cardinality(keys) LOOP
    PERFORM FROM subscription WHERE key = keys[i] AND session = sessions[i] FOR UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    UPDATE subscription SET route = CASE WHEN permitted[i] THEN mark_permitted() ELSE mark_forbidden() END
      WHERE key = keys[i] AND session = sessions[i];
  END LOOP;
  RETURN NULL;
END $$;

-- For a locked session that is offline. The sweep deletes the messages.
CREATE FUNCTION end_suspensions(session_id uuid, of_queue bigint, placeholders bytea[], is_half_full bool)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE filters bytea[] := ARRAY(SELECT suspended_filter(p) FROM unnest(placeholders) p);
BEGIN
  IF NOT (is_half_full AND EXISTS (SELECT FROM subscription WHERE queue = of_queue
                                     AND filter <> ALL(filters) AND NOT is_placeholder(filter))) THEN
    placeholders := ARRAY(SELECT p FROM unnest(placeholders) p WHERE suspended_until_ms(p) <= unix_ms(now()));
    IF placeholders = '{}' THEN RETURN; END IF;
    filters := ARRAY(SELECT suspended_filter(p) FROM unnest(placeholders) p);
  END IF;
  DELETE FROM subscription WHERE queue = of_queue AND filter = ANY(placeholders || filters);
  UPDATE session SET flags = flags | flag_out_of_step() | flag_awaits_purge(), due = now()
    WHERE id = session_id;
END $$;

-- Part of append(), for its elements in `grown`, whose queues are locked. A queue has not taken the
-- new messages yet unless `fits` says so. Half is as in crowds_out_others().
CREATE FUNCTION limit_suspensions(grown int[], ids uuid[], counts int[], sizes int[], limits queue_limits,
                                  bytes_max bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE q record; share bigint := 0;
BEGIN
  IF NOT EXISTS (SELECT FROM subscription WHERE route = mark_forbidden()) THEN RETURN; END IF;
  IF limits.space_max > 0 THEN share := 2 * (limits.space_max / 4 * 3 - used_space(limits.counts_spools)); END IF;
  FOR q IN SELECT * FROM (
      SELECT s.id, s.queue, (2 * l.messages > limits.messages_max OR 2 * l.bytes > bytes_max)
            AND 2 * space_of(l.messages, l.bytes) >= share AS is_half_full,
          -- An equals sign would let the planner read the placeholders of all sessions for each one.
          ARRAY(SELECT b.filter FROM subscription b
                WHERE b.queue = s.queue AND b.route IS NOT DISTINCT FROM mark_forbidden()) AS placeholders
        FROM unnest(grown) at JOIN session s ON s.id = ANY(ARRAY[ids[at]]),
          LATERAL (SELECT s.messages + CASE WHEN s.fits THEN 0 ELSE counts[at] END AS messages,
                          s.bytes + CASE WHEN s.fits THEN 0 ELSE sizes[at] END AS bytes) l
        WHERE s.node + 0 IS NULL OFFSET 0) c
    WHERE c.placeholders <> '{}' AND (c.is_half_full OR EXISTS (
      SELECT FROM unnest(c.placeholders) p WHERE suspended_until_ms(p) <= unix_ms(now())))
  LOOP
    PERFORM end_suspensions(q.id, q.queue, q.placeholders, q.is_half_full);
  END LOOP;
END $$;

COMMENT ON FUNCTION mark_forbidden IS 'inherits';
COMMENT ON FUNCTION mark_permitted IS 'inherits';
COMMENT ON FUNCTION is_placeholder IS 'inherits';
COMMENT ON FUNCTION suspended_until_ms IS 'inherits';
COMMENT ON FUNCTION suspended_filter IS 'inherits';
COMMENT ON FUNCTION end_suspensions IS 'inherits';
COMMENT ON FUNCTION limit_suspensions IS 'inherits';
