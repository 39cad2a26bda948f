-- Groups whose strategy selects the member for each message. take() in groups.sql calls deal().

-- Whether a member has less than dealt_max().
CREATE FUNCTION has_room(messages bigint, bytes bigint, messages_max bigint, bytes_max bigint)
RETURNS bool LANGUAGE sql IMMUTABLE AS $$ SELECT messages < messages_max AND bytes < bytes_max $$;

CREATE TYPE dealt_member AS (
  at int, id uuid, queue bigint, next bigint, node int, claim bigint, messages bigint, bytes bigint,
  client_hash bigint, another_waits bool, is_hung bool, options bytea);

-- The connected members, by id. `share` is the end of pack_member().
CREATE FUNCTION find_dealt_members(group_id uuid, locked uuid[], share bytea, messages_max bigint,
                                   bytes_max bigint, slow_messages_max bigint)
RETURNS dealt_member[] LANGUAGE plpgsql AS $$
BEGIN
  RETURN ARRAY(SELECT ROW(row_number() OVER (ORDER BY s.id), s.id, s.queue, s.next, s.node, s.claim,
        s.messages, s.bytes, s.client_hash,
        count(*) FILTER (WHERE has_room(s.messages, s.bytes, messages_max, bytes_max)) OVER ()
          > has_room(s.messages, s.bytes, messages_max, bytes_max)::int,
        (s.messages >= slow_messages_max OR s.bytes >= 2 * bytes_max)
          AND coalesce(s.acked_at < now() - interval '30 s', true),
        substr(int4send(((b.options & option_qos()) << 8) | ((b.options >> 3) & 1)), 3)
          || int4send(b.identifier) || share)::dealt_member
      FROM subscription b JOIN session s ON s.id = ANY(ARRAY[b.session]) JOIN node o ON o.id = s.node
      WHERE b.key = group_id AND NOT o.expelled AND s.expires IS NULL
        AND array_position(locked, b.session) IS NOT NULL
      ORDER BY s.id);
END $$;

-- Assigns the 2,000 messages after a position to the members that their affinities select, by
-- rendezvous hashing. Returns for each member those that fit, and the first one that does not.
--
-- broker/routing/shared_groups.cpp selects the same member for QoS 0.
CREATE FUNCTION assign_page(group_queue bigint, after bigint, members dealt_member[], messages_max bigint,
                            bytes_max bigint, slow_messages_max bigint)
RETURNS TABLE(member int, lasts bigint[], total_size bigint, first_left bigint, leaves_hashed bool,
              page_end bigint) LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY WITH candidate AS MATERIALIZED (SELECT * FROM unnest(members)),
    chosen AS (
      SELECT k.last, k.size, k.is_hashed, t.at,
          t.messages + row_number() OVER w > CASE WHEN t.gets_more THEN slow_messages_max ELSE messages_max END
          OR t.bytes + sum(k.size) OVER w - k.size >= CASE WHEN t.gets_more THEN 2 ELSE 1 END * bytes_max
          AS is_full
        FROM (SELECT last, size, affinity, affinity IS DISTINCT FROM -1 AS is_hashed FROM chunk
              WHERE queue = group_queue AND last > after ORDER BY last LIMIT 2000) k,
          LATERAL (SELECT x.at, x.messages, x.bytes, x.another_waits AND k.is_hashed AS gets_more
            FROM candidate x
            ORDER BY x.is_hung AND k.is_hashed, CASE WHEN k.affinity = -1 THEN x.claim
            WHEN k.affinity IS NULL THEN uuid_hash_extended(x.id, k.last)
            ELSE ((k.affinity # x.client_hash) & 2147483647) * ((x.client_hash >> 32) & 2147483647)
              % 2147483647 END LIMIT 1) t
        WINDOW w AS (PARTITION BY t.at ORDER BY k.last))
    SELECT c.at, array_agg(c.last ORDER BY c.last) FILTER (WHERE NOT c.stays),
        sum(c.size) FILTER (WHERE NOT c.stays), min(c.last) FILTER (WHERE c.stays),
        bool_or(c.stays AND c.is_hashed), max(max(c.last)) OVER ()
      FROM (SELECT h.*, bool_or(h.is_full) OVER (PARTITION BY h.at ORDER BY h.last) AS stays
            FROM chosen h) c
      GROUP BY c.at;
END $$;

-- Moves messages of a locked group to its connected members, each member's in their order. Returns
-- whether another call may move more.
--
-- With a hash strategy, one member must not stop the others. While another one has less than
-- dealt_max(), a member is filled to `slow_messages_max`, and to twice the bytes. At that bound, a
-- member that has acknowledged nothing for 30 s counts as absent, and its keys move. The time before
-- it had more than a window does not count: it may have been idle or offline.
--
-- Otherwise its messages stay in the group. The first page is always the front of the queue. If some
-- of that stays, two more pages follow, each at the position of the emptiest member beyond the front.
CREATE FUNCTION deal(group_id uuid, locked uuid[], share bytea, messages_max bigint, bytes_max bigint,
                     slow_messages_max bigint, window_max bigint)
RETURNS bool LANGUAGE plpgsql AS $$
DECLARE
  g session; members dealt_member[]; assignment uuid; p record; m dealt_member; moved int;
  after bigint; page_end bigint; front_end bigint; stops bigint[]; is_blocked bool := false;
  dealt bigint := 0; dealt_bytes bigint := 0; before session; front bigint;
BEGIN
  SELECT * INTO g FROM session WHERE id = group_id;
  before := g;
  FOR page IN 1 .. 3 LOOP
    members := find_dealt_members(group_id, locked, share, messages_max, bytes_max, slow_messages_max);
    IF cardinality(members) = 0 THEN RETURN false; END IF;
    assignment := (SELECT encode(substr(sha256(string_agg(int8send(x.claim) || boolsend(x.is_hung),
      '' ORDER BY x.at)), 1, 16), 'hex') FROM unnest(members) x);
    IF g.scanned IS NULL OR g.scanned_for <> assignment THEN
      g.scanned := array_fill(g.acked, ARRAY[cardinality(members)]); g.scanned_for := assignment;
    END IF;
    after := CASE WHEN page = 1 THEN g.acked ELSE (
      SELECT g.scanned[x.at] FROM unnest(members) x
        WHERE has_room(x.messages, x.bytes, messages_max, bytes_max)
          AND g.scanned[x.at] >= front_end AND g.scanned[x.at] < g.next
        ORDER BY x.messages, 1 LIMIT 1) END;
    EXIT WHEN after IS NULL;

    stops := '{}'; page_end := g.next;
    FOR p IN SELECT * FROM assign_page(g.queue, after, members, messages_max, bytes_max, slow_messages_max) LOOP
      page_end := p.page_end;
      CONTINUE WHEN page > 1 AND g.scanned[p.member] < after;  -- it has earlier messages
      stops[p.member] := p.first_left - 1;
      is_blocked := is_blocked OR p.leaves_hashed;
      CONTINUE WHEN p.lasts IS NULL;
      m := members[p.member]; moved := cardinality(p.lasts);
      PERFORM move_chunks(g.queue, p.lasts, m.queue, m.next, group_id, m.options);
      UPDATE session SET next = next + moved, messages = messages + moved, bytes = bytes + p.total_size,
          acked_at = CASE WHEN messages <= window_max THEN now() ELSE acked_at END
        WHERE id = m.id;
      INSERT INTO mail(node, kind, numbers, lasts)
        VALUES (m.node, ascii('w'), ARRAY[m.queue], ARRAY[m.next + moved]);
      dealt := dealt + moved; dealt_bytes := dealt_bytes + p.total_size;
    END LOOP;
    g.scanned := ARRAY(SELECT CASE WHEN page > 1 AND u.through < after THEN u.through
                                   ELSE coalesce(stops[u.at], greatest(u.through, page_end)) END
                       FROM unnest(g.scanned) WITH ORDINALITY u(through, at) ORDER BY u.at);
    IF page = 1 THEN front_end := page_end; END IF;
    EXIT WHEN NOT is_blocked;
  END LOOP;

  front := coalesce((SELECT last - 1 FROM chunk WHERE queue = g.queue AND last > g.acked
                     ORDER BY last LIMIT 1), g.next);
  IF front >= ALL(g.scanned) THEN g.scanned := NULL; g.scanned_for := NULL; END IF;
  IF dealt = 0 AND (g.scanned, g.scanned_for) IS NOT DISTINCT FROM (before.scanned, before.scanned_for) THEN
    RETURN false;
  END IF;
  UPDATE session SET acked = front, sent = front, messages = messages - dealt, bytes = bytes - dealt_bytes,
    scanned = g.scanned, scanned_for = g.scanned_for WHERE id = group_id;
  RETURN true;
END $$;

COMMENT ON FUNCTION has_room IS 'inherits';
COMMENT ON FUNCTION find_dealt_members IS 'inherits';
COMMENT ON FUNCTION assign_page IS 'inherits';
