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

-- The ten longest of the `earlier` ones and of the rows in these pages. The numbers are those of
-- broker/operate/receiver_backlog.hpp.
CREATE FUNCTION longest_of_slice(earlier uuid[], first_page bigint, end_page bigint) RETURNS uuid[]
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE low tid := format('(%s,0)', first_page); high tid := format('(%s,0)', end_page);
BEGIN
  RETURN ARRAY(SELECT s.id FROM (
      SELECT id, messages, bytes FROM session
        WHERE ctid >= low AND ctid < high AND (messages > 500 OR bytes > 1 << 20)
      UNION SELECT id, messages, bytes FROM session WHERE id = ANY(earlier)) s
    ORDER BY space_of(s.messages, s.bytes) DESC LIMIT 10);
END $$;

-- Every node calls this once a second while the totals can change. The first one that `volunteers`
-- becomes the reporter, and counts a slice whenever one is due: after a pause of 100 times the last
-- slice's duration.
CREATE FUNCTION take_census(n int, volunteers bool, window_max bigint)
RETURNS TABLE(is_reporter bool, finished_ms bigint, counts bigint[]) LANGUAGE plpgsql AS $$
DECLARE c census; slice_pages constant bigint := 2048; vacant bool;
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
        c.partial_longest := longest_of_slice(c.partial_longest, c.page, c.page + slice_pages);
      END IF;
      c.page := c.page + slice_pages;
      IF c.page * current_setting('block_size')::bigint >= greatest(pg_relation_size('session'),
          pg_relation_size('subscription'), pg_relation_size('delayed')) THEN
        c.totals := c.partial; c.finished := now(); c.partial := NULL; c.page := 0;
        c.longest := c.partial_longest; c.partial_longest := '{}';
      END IF;
      UPDATE census SET reporter = c.reporter, page = c.page, partial = c.partial, totals = c.totals,
        partial_longest = c.partial_longest, longest = c.longest,
        finished = c.finished, due = now() + least((clock_timestamp() - now()) * 100, interval '10 s');
    END IF;
  END IF;
  RETURN QUERY SELECT c.reporter = n, (extract(epoch FROM c.finished) * 1000)::bigint, c.totals;
END $$;

-- Those that the census has found, and the `declared` groups.
CREATE FUNCTION describe_backlogs(declared uuid[], total_bytes_max bigint, counts_spools bool)
RETURNS TABLE(receiver bytea, is_group bool, is_connected bool, length_messages bigint, length_bytes bigint,
              base_of_messages bigint, base_of_bytes bigint, oldest_s bigint, expires_in_s bigint,
              lifetime_s bigint, lost bigint, used bigint, room_bytes bigint)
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
    expires_in_s := CASE WHEN NOT (is_group OR is_connected) AND isfinite(s.expires)
                         THEN extract(epoch FROM s.expires - now()) END;
    lifetime_s := coalesce(s.expiry_s, 0);
    lost := CASE WHEN s.drops_queue = s.queue THEN s.dropped ELSE 0 END;
    room_bytes := CASE WHEN is_connected THEN rooms.connected ELSE rooms.offline END;
    RETURN NEXT;
  END LOOP;
END $$;
