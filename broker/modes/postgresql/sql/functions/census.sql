-- The totals and the longest queues, for operators (broker/modes/postgresql/admin/stored_backlogs.hpp).

-- Of the rows in these pages: offline sessions; their subscriptions; queued messages; those of them
-- that no node has in flight; delayed messages; their bytes.
CREATE FUNCTION count_slice(first_page bigint, end_page bigint, window_max bigint) RETURNS bigint[]
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE low tid := format('(%s,0)', first_page); high tid := format('(%s,0)', end_page);
BEGIN
  RETURN (SELECT ARRAY[s.offline, b.count - s.subscriptions, s.queued, s.waiting, d.count, d.bytes] FROM
    (SELECT count(*) FILTER (WHERE node IS NULL AND stored AND client_id IS NOT NULL) AS offline,
        coalesce(sum((SELECT count(*)::int FROM subscription x WHERE x.queue = t.queue))
                 FILTER (WHERE node IS NOT NULL), 0) AS subscriptions,
        coalesce(sum(least(messages, next - acked)) FILTER (WHERE messages > 0), 0) AS queued,
        coalesce(sum(greatest(least(messages, next - acked)
                              - CASE WHEN node IS NULL THEN 0 ELSE window_max END, 0))
                 FILTER (WHERE messages > 0), 0) AS waiting
      FROM session t WHERE ctid >= low AND ctid < high) s,
    (SELECT count(*) FROM subscription WHERE ctid >= low AND ctid < high AND options & option_group() = 0
       AND queue + 0 <> 0) b,  -- 0: the declaration of a group
    (SELECT count(*), coalesce(sum(length(message)), 0) AS bytes FROM delayed
      WHERE ctid >= low AND ctid < high) d);
END $$;

-- When the queue ends, and the whole of that time: with its offline session, or with the last member
-- of an undeclared group. NULL: it has no deadline.
CREATE FUNCTION deadline_of(s session, OUT ends timestamptz, OUT whole_s bigint) LANGUAGE plpgsql AS $$
DECLARE ids uuid[] := ARRAY[s.id];
BEGIN
  IF s.client_id IS NULL THEN
    IF is_declared(s.id) OR has_connected_member(s.id) THEN RETURN; END IF;
    ids := ARRAY(SELECT b.session FROM subscription b WHERE b.key = s.id);
  END IF;
  SELECT CASE WHEN t.node IS NULL AND isfinite(t.expires) THEN t.expires END, t.expiry_s INTO ends, whole_s
    FROM session t WHERE t.id = ANY(ids) AND t.client_id IS NOT NULL ORDER BY 1 DESC NULLS FIRST LIMIT 1;
END $$;

CREATE FUNCTION is_group_expiring(g session) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT ends <= now() + whole_s / 2 * interval '1 s' FROM deadline_of(g));
END $$;

-- As in broker/operate/receiver_backlog.hpp, but only a cap counts as a lack of room: in the store,
-- the longest queues lack it first.
CREATE FUNCTION is_at_risk(s session, cap_messages bigint, cap_bytes bigint) RETURNS bool LANGUAGE sql AS $$
  SELECT s.messages > 0 AND s.node IS NULL AND coalesce(CASE
    WHEN s.client_id IS NOT NULL THEN 2 * s.messages >= cap_messages OR 2 * s.bytes >= cap_bytes
      OR s.expires <= now() + s.expiry_s / 2 * interval '1 s'
    ELSE is_group_expiring(s) END, false) $$;

-- Of the `earlier` ones and of the rows in these pages: the ten longest, and the ten longest of those
-- at risk. It also counts the rows at risk in these pages, and their messages.
CREATE FUNCTION survey_slice(earlier uuid[], first_page bigint, end_page bigint, cap_messages bigint,
                             cap_bytes bigint, OUT leaders uuid[], OUT counts bigint[])
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE low tid := format('(%s,0)', first_page); high tid := format('(%s,0)', end_page);
BEGIN
  WITH seen AS (
    SELECT id, messages, bytes, client_id IS NULL AS is_group, true AS is_new,
        is_at_risk(t, cap_messages, cap_bytes) AS at_risk
      FROM session t WHERE ctid >= low AND ctid < high AND messages > 0
    UNION ALL SELECT id, messages, bytes, client_id IS NULL, false, is_at_risk(t, cap_messages, cap_bytes)
      FROM session t WHERE id = ANY(earlier) AND NOT (ctid >= low AND ctid < high))
  SELECT ARRAY((SELECT id FROM seen WHERE messages > 500 OR bytes > 1 << 20
                  ORDER BY bytes + 2048 * messages DESC LIMIT 10)
               UNION (SELECT id FROM seen WHERE at_risk ORDER BY is_group DESC, messages DESC LIMIT 10)),
      ARRAY[count(*), coalesce(sum(messages), 0)]
    INTO leaders, counts FROM seen WHERE is_new AND at_risk;
END $$;

-- Every node calls this once a second while the totals can change. The first one that `volunteers`
-- becomes the reporter, and counts a slice whenever one is due: after a pause of 100 times the last
-- slice's duration.
CREATE FUNCTION take_census(n int, volunteers bool, window_max bigint, cap_messages bigint, cap_bytes bigint)
RETURNS TABLE(is_reporter bool, finished_ms bigint, counts bigint[]) LANGUAGE plpgsql AS $$
DECLARE c census; slice_pages constant bigint := 2048; vacant bool; slice record;
BEGIN
  SELECT * INTO c FROM census;
  vacant := NOT EXISTS (SELECT FROM node WHERE id = c.reporter AND NOT expelled);
  IF vacant AND volunteers OR c.reporter = n AND (c.due <= now() OR NOT volunteers) THEN
    PERFORM set_config('synchronous_commit', 'off', true);  -- a lost count is repeated
    PERFORM FROM census WHERE reporter IS NOT DISTINCT FROM c.reporter AND due = c.due
      FOR UPDATE SKIP LOCKED;
    IF FOUND THEN
      c.reporter := CASE WHEN volunteers THEN n END;
      c.partial := ARRAY(SELECT coalesce(a, 0) + b FROM
        unnest(c.partial, count_slice(c.page, c.page + slice_pages, window_max)) u(a, b));
      IF c.partial[3] > 0 THEN
        slice := survey_slice(c.partial_longest, c.page, c.page + slice_pages, cap_messages, cap_bytes);
        c.partial_longest := slice.leaders;
        c.partial_at_risk := ARRAY(SELECT coalesce(a, 0) + b FROM unnest(c.partial_at_risk, slice.counts) u(a, b));
      END IF;
      c.page := c.page + slice_pages;
      IF c.page * current_setting('block_size')::bigint >= greatest(pg_relation_size('session'),
          pg_relation_size('subscription'), pg_relation_size('delayed')) THEN
        c.totals := c.partial; c.finished := now(); c.partial := NULL; c.page := 0;
        c.longest := c.partial_longest; c.partial_longest := '{}';
        c.at_risk := (SELECT ARRAY[c.partial_at_risk[1] - count(*), c.partial_at_risk[2] - coalesce(sum(messages), 0)]
                      FROM session t WHERE id = ANY(c.longest) AND is_at_risk(t, cap_messages, cap_bytes));
        c.partial_at_risk := NULL;
      END IF;
      UPDATE census SET reporter = c.reporter, page = c.page, partial = c.partial, totals = c.totals,
        partial_longest = c.partial_longest, longest = c.longest,
        partial_at_risk = c.partial_at_risk, at_risk = c.at_risk,
        finished = c.finished, due = now() + least((clock_timestamp() - now()) * 100, interval '10 s');
    END IF;
  END IF;
  RETURN QUERY SELECT c.reporter = n, (extract(epoch FROM c.finished) * 1000)::bigint, c.totals;
END $$;

-- Those that the census has found, and the `declared` groups.
CREATE FUNCTION describe_backlogs(declared uuid[], total_bytes_max bigint, counts_spools bool,
                                  space_max bigint)
RETURNS TABLE(receiver bytea, is_group bool, is_connected bool, length_messages bigint, length_bytes bigint,
              base_of_messages bigint, base_of_bytes bigint, oldest_s bigint, expires_in_s bigint,
              lifetime_s bigint, lost bigint, used bigint, room_bytes bigint,
              message_expires_in_s bigint, other_queues bigint, other_messages bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE s session; rooms queue_room;
BEGIN
  FOR s IN SELECT * FROM session t WHERE t.id = ANY(declared || (SELECT longest FROM census)) AND t.messages > 0 LOOP
    IF used IS NULL THEN
      used := used_space(counts_spools); rooms := room_of_queues(total_bytes_max, 0);
    END IF;
    receiver := name_of(s); is_group := s.client_id IS NULL;
    is_connected := CASE WHEN is_group THEN has_connected_member(s.id) ELSE s.node IS NOT NULL END;
    length_messages := s.messages; length_bytes := s.bytes;
    base_of_messages := least(s.base_messages, s.messages); base_of_bytes := least(s.base_bytes, s.bytes);
    oldest_s := (SELECT extract(epoch FROM now() - c.arrived) FROM chunk c
                 WHERE c.queue = s.queue AND c.last > s.acked ORDER BY c.last LIMIT 1);
    SELECT extract(epoch FROM ends - now()), coalesce(whole_s, 0) INTO expires_in_s, lifetime_s FROM deadline_of(s);
    -- Messages in flight do not expire.
    message_expires_in_s := (SELECT (nullif(c.expires_ms, 9223372036854775807) - unix_ms(now())) / 1000 FROM chunk c
                             WHERE c.queue = s.queue AND c.last > greatest(s.acked, s.sent) ORDER BY c.last LIMIT 1);
    SELECT coalesce(at_risk[1], 0), coalesce(at_risk[2], 0) INTO other_queues, other_messages FROM census;
    lost := CASE WHEN s.drops_queue = s.queue THEN s.dropped ELSE 0 END;
    room_bytes := CASE WHEN is_connected THEN rooms.connected ELSE rooms.offline END;
    IF NOT (CASE WHEN is_group THEN is_declared(s.id) OR has_member_that_keeps_up(s.id)
                 ELSE is_connected AND s.pace = s.claim END) THEN
      room_bytes := least(room_bytes, s.bytes - base_of_bytes
        + greatest(short_queue_bytes() - s.bytes, space_left_to_sessions(space_max)));
    END IF;
    RETURN NEXT;
  END LOOP;
END $$;

COMMENT ON FUNCTION deadline_of IS 'inherits';
COMMENT ON FUNCTION is_group_expiring IS 'inherits';
COMMENT ON FUNCTION is_at_risk IS 'inherits';
