-- Shared subscriptions with an inbox of their own (broker/modes/postgresql/inbox/groups/groups.hpp).

-- A part of append(), which has locked the groups. Each message becomes a chunk. `long_ids` are the
-- groups that may be over half full. `losers` and `loser` are as in the result of append(). The
-- `blocking_groups` take every message (back_pressure.sql). `turns` has for each group: its id, the
-- number of its messages in the call, and the result of find_next_member().
CREATE FUNCTION append_to_groups(ids uuid[], queues bigint[], packs bytea[], expiries bigint[],
                                 affinities bigint[], last_members uuid[], limits queue_limits, rooms queue_room,
                                 OUT expired bigint, OUT dropped bigint, OUT short bytea, OUT long_ids uuid[],
                                 OUT losers int, OUT loser bytea, OUT turns bytea)
LANGUAGE plpgsql AS $$
DECLARE g record; r record; base bigint; took int; s session; is_read bool; m record; is_long bool;
  own int; messages_max bigint; bytes_max bigint; base_max bigint; has_grown bool; is_over bool;
  dropped_before bigint; name bytea;
BEGIN
  expired := 0; dropped := 0; short := ''; losers := 0; turns := '';
  FOR g IN SELECT u.id, u.queue, array_agg(u.pack ORDER BY u.at) AS packs,
      array_agg(u.expires_ms ORDER BY u.at) AS expiries,
      array_agg(u.affinity ORDER BY u.at) AS affinities, count(*) AS count, sum(length(u.pack)) AS size,
      last_members[min(u.at)] AS last_member
    FROM unnest(ids, queues, packs, expiries, affinities) WITH ORDINALITY
      u(id, queue, pack, expires_ms, affinity, at) GROUP BY u.id, u.queue LOOP
    turns := turns || uuid_send(g.id) || int4send(g.count::int) || find_next_member(g.id, g.last_member);
    IF cardinality(limits.share_prefixes) > 0 THEN
      own := find_capacity(g.queue, limits.share_prefixes);
    END IF;
    messages_max := coalesce(limits.share_messages[own], limits.messages_max);
    bytes_max := coalesce(limits.share_bytes[own], limits.bytes_max);
    base_max := CASE WHEN own IS NULL AND limits.space_max > 0 THEN 1::bigint << 60 ELSE 0 END;
    UPDATE session SET next = next + g.count, messages = messages + g.count, bytes = bytes + g.size,
        base_messages = least(base_messages, base_max, messages), base_bytes = least(base_bytes, base_max, bytes)
      WHERE id = g.id AND queue = g.queue
        AND (g.id = ANY(limits.blocking_groups)
          OR greatest(messages - least(base_messages, base_max), 0) + g.count <= messages_max
          AND greatest(bytes - least(base_bytes, base_max), 0) + g.size <= least(bytes_max, rooms.offline))
      RETURNING next - g.count,
        messages - base_messages > messages_max / 2 OR bytes - base_bytes > least(bytes_max, rooms.connected) / 2,
        messages - base_messages > messages_max / 16 OR bytes - base_bytes > least(bytes_max, rooms.offline) / 16,
        messages - base_messages > messages_max OR bytes - base_bytes > least(bytes_max, rooms.offline)
      INTO base, is_long, has_grown, is_over;
    IF is_long IS NOT FALSE THEN long_ids := long_ids || g.id; END IF;
    IF FOUND THEN
      INSERT INTO chunk(queue, last, expires_ms, count, size, messages, affinity)
        SELECT g.queue, base + u.at, u.expires_ms, 1, length(u.pack), u.pack, u.affinity
        FROM unnest(g.packs, g.expiries, g.affinities) WITH ORDINALITY u(pack, expires_ms, affinity, at);
      PERFORM count_bytes(g.size);
      IF has_grown AND base_max > 0 AND (is_over OR NOT has_member_that_keeps_up(g.id)) THEN
        PERFORM raise_bases(ARRAY[g.id], limits.space_max, limits.counts_spools);
      END IF;
    ELSIF EXISTS (SELECT FROM session WHERE id = g.id AND queue = g.queue) THEN
      took := 0; dropped_before := dropped;
      UPDATE session SET base_messages = least(base_messages, base_max, messages),
          base_bytes = least(base_bytes, base_max, bytes)
        WHERE id = g.id AND base_bytes > least(base_max, bytes);
      IF base_max > 0 THEN PERFORM raise_bases(ARRAY[g.id], limits.space_max, limits.counts_spools); END IF;
      SELECT * INTO s FROM session WHERE id = g.id;
      IF limits.drops_oldest AND own IS NOT NULL THEN  -- over its own capacity, a queue keeps its size
        messages_max := greatest(messages_max, s.messages);
        bytes_max := greatest(bytes_max, s.bytes);
      END IF;
      is_read := rooms.offline < bytes_max AND has_connected_member(g.id);
      FOR m IN SELECT * FROM unnest(g.packs, g.expiries, g.affinities) u(pack, expires_ms, affinity) LOOP
        r := append_to_full(s, is_read, 1, m.pack, length(m.pack), NULL, m.expires_ms, messages_max,
                            bytes_max, rooms, limits.drops_oldest, m.affinity);
        s := r.s;
        expired := expired + r.expired;
        dropped := dropped + r.dropped;
        took := took + r.taken;
      END LOOP;
      PERFORM write_queue(s);  -- once: many updates of a row in a transaction take quadratic time
      short := short || int8send(g.queue) || int4send(took);
      IF dropped > dropped_before THEN
        losers := losers + 1;
        name := substr(name_of(s), 1, 256);
        loser := int4send(has_connected_member(g.id)::int) || int4send(length(name)) || name;
      END IF;
    END IF;
  END LOOP;
END $$;

-- The connected member that follows `after` in a circle, and its node. If the next 64 members are all
-- offline, it returns `after` and 0.
CREATE FUNCTION find_next_member(group_id uuid, after uuid) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RETURN coalesce((
    SELECT uuid_send(b.session) || int4send(t.node)
    FROM ((SELECT session FROM subscription WHERE key = group_id AND session > after ORDER BY session)
          UNION ALL
          (SELECT session FROM subscription WHERE key = group_id AND session <= after ORDER BY session)
          LIMIT 64) b,
      LATERAL (SELECT s.node FROM session s WHERE s.id = b.session AND s.expires IS NULL
                 AND (SELECT NOT o.expelled FROM node o WHERE o.id = s.node) LIMIT 1) t
    LIMIT 1), uuid_send(after) || int4send(0));
EXCEPTION WHEN data_corrupted OR index_corrupted THEN  -- a member's row must not fail the group
  RETURN uuid_send(after) || int4send(0);
END $$;

CREATE FUNCTION has_connected_member(group_id uuid) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN EXISTS (SELECT FROM subscription b JOIN session t ON t.id = ANY(ARRAY[b.session])
                 WHERE b.key = group_id AND t.node + 0 IS NOT NULL);
END $$;

-- The client ID, or "$share/name/filter".
CREATE FUNCTION name_of(s session) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RETURN coalesce(s.client_id, (SELECT filter FROM subscription WHERE queue = s.queue LIMIT 1), '');
END $$;

-- The index of a group in queue_limits::groups. NULL: it has the capacity of a session.
CREATE FUNCTION find_capacity(group_queue bigint, share_prefixes bytea[]) RETURNS int LANGUAGE plpgsql AS $$
DECLARE whole bytea := (SELECT filter FROM subscription WHERE queue = group_queue LIMIT 1);
BEGIN
  RETURN array_position(share_prefixes, substr(whole, 1, 7 + position('/'::bytea IN substr(whole, 8))));
END $$;

-- Moves the chunks at the ascending positions `lasts`, one message each, behind position `base` of
-- another queue. A join that was planned for a tiny table would scan the queue for each chunk, so
-- this reads one range, and width_bucket() is a binary search.
CREATE FUNCTION move_chunks(from_queue bigint, lasts bigint[], to_queue bigint, base bigint,
                            of_group uuid, options bytea) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  UPDATE chunk SET queue = to_queue, last = base + width_bucket(last, lasts), origin = of_group,
      member = options
    WHERE queue = from_queue AND last BETWEEN lasts[1] AND lasts[cardinality(lasts)]
      AND lasts[width_bucket(last, lasts)] - last = 0;
END $$;

-- Messages that deal() takes from beyond the front leave no free position for their return.
CREATE FUNCTION first_group_position() RETURNS bigint LANGUAGE sql IMMUTABLE AS $$ SELECT 1::bigint << 24 $$;

-- Moves chunks of a member back to a group, whose row it writes. False: the group has ended.
CREATE FUNCTION return_to_group(from_queue bigint, lasts bigint[], size bigint, group_id uuid,
                                to_front bool) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE g session; moved int := cardinality(lasts); base bigint;
BEGIN
  SELECT * INTO g FROM session WHERE id = group_id FOR UPDATE;
  IF NOT FOUND THEN RETURN false; END IF;
  -- Positions never become negative.
  IF to_front AND g.acked >= moved THEN
    base := g.acked - moved; g.acked := base; g.sent := base;
  ELSE
    base := g.next; g.next := base + moved;
  END IF;
  g.messages := g.messages + moved; g.bytes := g.bytes + size;
  PERFORM write_queue(g);
  IF g.scanned IS NOT NULL THEN UPDATE session SET scanned = NULL WHERE id = group_id; END IF;
  PERFORM move_chunks(from_queue, lasts, g.queue, base, NULL, NULL);
  RETURN true;
END $$;

-- How far deal() fills the queue of a member. The rest is for the member's other subscriptions.
CREATE FUNCTION dealt_max(messages_max bigint, window_max bigint, bytes_max bigint, drops_oldest bool,
                          total_bytes_max bigint, OUT messages bigint, OUT bytes bigint)
LANGUAGE plpgsql AS $$
BEGIN
  messages := least((messages_max + CASE WHEN drops_oldest THEN 0 ELSE window_max END) / 4 + 1, 4096);
  -- A full database must still be drained.
  bytes := least(bytes_max, greatest((room_of_queues(total_bytes_max, 0)).connected, 1 << 20)) / 4 + 1;
END $$;

-- How far deal() fills the queue of a member that the others would wait for. Beyond half, append() takes
-- a queue for long. The release returns all these messages in one statement, which must not time out.
CREATE FUNCTION slow_member_max(messages_max bigint) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  RETURN least(messages_max / 2, 50000, 5000 * extract(epoch FROM least(
    nullif(current_setting('statement_timeout'), '0')::interval,
    nullif(current_setting('transaction_timeout', true), '0')::interval)));
END $$;

-- Whether the first message of a group has one.
CREATE FUNCTION has_affinity(group_queue bigint, acked bigint) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT affinity FROM chunk WHERE queue = group_queue AND last > acked ORDER BY last LIMIT 1)
    IS NOT NULL;
END $$;

-- Moves messages from groups into the queues of members. Returns for each: how many, `next`,
-- whether deal() has made progress instead (hash_groups.sql), and the number of copies that follow,
-- each after its length. The copies are of all its messages or none, and too small for TOAST.
CREATE FUNCTION take(n int, groups uuid[], members uuid[], claims bigint[], counts int[],
                     member_options bytea[], messages_max bigint, window_max bigint, bytes_max bigint,
                     drops_oldest bool, total_bytes_max bigint) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE c record; g record; m record; moved record; dealt int; result bytea := '';
  dealing uuid[]; locked uuid[]; most record; copies bytea; result_bytes_max constant int := 1800;
BEGIN
  -- deal() writes to all members of its group, and locking them later would deadlock.
  dealing := ARRAY(SELECT s.id FROM session s WHERE s.id = ANY(groups) AND has_affinity(s.queue, s.acked));
  locked := groups || members || ARRAY(
    SELECT unnest(ARRAY(SELECT b.session FROM subscription b WHERE b.key = d)) FROM unnest(dealing) d);
  IF cardinality(dealing) > 0 THEN
    most := dealt_max(messages_max, window_max, bytes_max, drops_oldest, total_bytes_max);
  END IF;
  PERFORM FROM session WHERE id = ANY(locked) ORDER BY id FOR UPDATE;
  FOR c IN SELECT * FROM unnest(groups, members, claims, counts, member_options)
      u(group_id, member, claim, count, options) LOOP
    SELECT queue, acked INTO g FROM session WHERE id = c.group_id;
    SELECT queue, next INTO m FROM session WHERE id = c.member AND claim = c.claim AND node + 0 = n;
    IF NOT FOUND THEN
      result := result || int4send(0) || int8send(0) || int4send(0) || int4send(0);
      CONTINUE;
    END IF;
    IF has_affinity(g.queue, g.acked) THEN
      dealt := 0;
      IF c.group_id = ANY(dealing) THEN
        dealt := deal(c.group_id, locked, substr(c.options, 7), most.messages, most.bytes,
                      greatest(most.messages, slow_member_max(messages_max)), window_max)::int;
      END IF;
      result := result || int4send(0) || (SELECT int8send(next) FROM session WHERE id = c.member)
        || int4send(dealt) || int4send(0);
      CONTINUE;
    END IF;
    SELECT count(*)::int AS count, sum(size) AS size, max(last) AS last,
        array_agg(last ORDER BY last) AS lasts INTO moved
      FROM (SELECT last, size FROM chunk WHERE queue = g.queue AND last > g.acked
            ORDER BY last LIMIT c.count) k;
    copies := NULL;
    IF length(result) + 4 * moved.count + moved.size <= result_bytes_max THEN
      SELECT int4send(moved.count) || string_agg(int4send(length(messages)) || messages, '' ORDER BY last)
        INTO copies FROM chunk WHERE queue = g.queue AND last > g.acked AND last <= moved.last
        HAVING count(body) = 0;
    END IF;
    IF moved.count > 0 THEN
      PERFORM move_chunks(g.queue, moved.lasts, m.queue, m.next, c.group_id, c.options);
      UPDATE session SET acked = moved.last, sent = moved.last, messages = messages - moved.count,
        bytes = bytes - moved.size WHERE id = c.group_id;
      UPDATE session SET next = next + moved.count, messages = messages + moved.count,
        bytes = bytes + moved.size WHERE id = c.member;
    END IF;
    result := result || int4send(moved.count) || int8send(m.next + moved.count) || int4send(0)
      || coalesce(copies, int4send(0));
  END LOOP;
  RETURN result;
END $$;

-- See declaring_member in broker/modes/postgresql/inbox/store/store.hpp.
CREATE FUNCTION is_declared(group_id uuid) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN EXISTS (SELECT FROM subscription
                 WHERE key = group_id AND session = '00000000-0000-0000-0000-000000000000');
END $$;

COMMENT ON FUNCTION find_next_member IS 'inherits';
COMMENT ON FUNCTION has_connected_member IS 'inherits';
COMMENT ON FUNCTION name_of IS 'inherits';
COMMENT ON FUNCTION find_capacity IS 'inherits';
COMMENT ON FUNCTION move_chunks IS 'inherits';
COMMENT ON FUNCTION first_group_position IS 'inherits';
COMMENT ON FUNCTION return_to_group IS 'inherits';
COMMENT ON FUNCTION dealt_max IS 'inherits';
COMMENT ON FUNCTION slow_member_max IS 'inherits';
COMMENT ON FUNCTION has_affinity IS 'inherits';
COMMENT ON FUNCTION is_declared IS 'inherits';
