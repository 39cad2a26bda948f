-- The path of a message: match, append, poll.

-- The subscriptions with each key after the given session, and the stored sessions among `clients`.
-- `at` counts the keys from 1, and the clients from -1 down. subscriptions.sql explains `server`.
CREATE FUNCTION match_subscriptions(keys uuid[], afters uuid[], page int, clients uuid[], server bigint)
RETURNS TABLE(at int, session uuid, queue bigint, options int, identifier int, group_filter bytea)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN QUERY SELECT u.at::int, b.session, b.queue, b.options, b.identifier,
      CASE WHEN b.options & option_group() <> 0 THEN b.filter END
    FROM unnest(keys, afters) WITH ORDINALITY u(key, after, at),
      LATERAL (SELECT * FROM subscription x WHERE x.key = u.key AND x.session > u.after
               ORDER BY x.session LIMIT page) b;
  IF cardinality(clients) > 0 THEN
    RETURN QUERY SELECT -u.at::int, s.id, s.queue, 2, 0, NULL::bytea
      FROM unnest(clients) WITH ORDINALITY u(id, at) JOIN session s ON s.id = ANY(ARRAY[u.id])
      WHERE s.stored;
  END IF;
  IF cardinality(clients) > 0 OR NOT is_server(server) THEN PERFORM confirm(); END IF;
END $$;

-- `incoming` is the size of the present call. A `total_max` of 0 is no limit.
CREATE FUNCTION room_of_queues(total_max bigint, incoming bigint) RETURNS queue_room
LANGUAGE plpgsql AS $$
DECLARE used bigint;
BEGIN
  IF total_max = 0 THEN RETURN ROW(1::bigint << 60, 1::bigint << 60, false); END IF;
  used := queued_bytes();
  RETURN ROW(greatest(total_max - used - incoming, 0) / 4,
             greatest(total_max - total_max / 16 - used - incoming, 0) / 4, used >= total_max / 2);
END $$;

-- For a locked session whose queue is full. Removes expired chunks from the front, and with
-- `drops_oldest` what else has to go, then appends as many of the messages as fit. Only the owner
-- removes anything while there is one; it skips the oldest messages itself.
-- `is_read`: the session, or a member of the group, is connected. The caller writes the row.
CREATE FUNCTION append_to_full(INOUT s session, is_read bool, wanted int, pack bytea, pack_size int,
                               pack_body bigint, pack_expires_ms bigint, messages_max bigint, bytes_max bigint,
                               rooms queue_room, drops_oldest bool, pack_affinity bigint,
                               OUT taken int, OUT expired bigint, OUT dropped bigint, OUT last bigint)
LANGUAGE plpgsql AS $$
DECLARE k record; freed bigint := 0; room bigint; now_ms bigint := extract(epoch FROM now()) * 1000;
BEGIN
  room := CASE WHEN is_read THEN rooms.connected ELSE rooms.offline END + s.base_bytes;
  messages_max := messages_max + s.base_messages;
  bytes_max := bytes_max + s.base_bytes;
  -- A queue that is longer than its room keeps its size.
  IF drops_oldest AND s.node IS NULL THEN room := greatest(room, s.bytes); END IF;
  expired := 0; dropped := 0;
  WHILE s.node IS NULL LOOP
    SELECT c.last, c.count, c.size, c.expires_ms INTO k FROM chunk c
      WHERE c.queue = s.queue AND c.last > greatest(s.acked, s.sent) AND c.last - c.count >= s.sent
      ORDER BY c.last LIMIT 1;
    EXIT WHEN NOT FOUND;
    IF k.expires_ms <= now_ms THEN
      expired := expired + k.count;
    ELSIF drops_oldest AND pack_size <= least(bytes_max, room)
        AND (s.messages + wanted - k.count >= messages_max
             OR s.bytes + pack_size > least(bytes_max, room)) THEN
      dropped := dropped + k.count;
    ELSE
      EXIT;
    END IF;
    DELETE FROM chunk c WHERE c.queue = s.queue AND c.last = k.last;
    -- A chunk that the client has read in part stays in front of it.
    IF s.sent <= s.acked AND NOT EXISTS (SELECT FROM chunk c
        WHERE c.queue = s.queue AND c.last > s.acked AND c.last < k.last) THEN
      s.acked := k.last; s.sent := k.last;
    END IF;
    s.messages := s.messages - k.count; s.bytes := s.bytes - k.size; freed := freed + k.size;
    -- The rest is left to the sweep and to later calls.
    IF expired + dropped >= wanted AND freed >= pack_size THEN EXIT WHEN is_out_of_time(); END IF;
  END LOOP;
  taken := CASE WHEN s.bytes >= bytes_max OR s.bytes > 0 AND s.bytes >= room THEN 0
                WHEN rooms.is_tight AND NOT is_read AND s.bytes + pack_size > room THEN 0
                WHEN drops_oldest AND s.node IS NULL THEN wanted
                ELSE least(wanted, greatest(
                  messages_max * CASE WHEN drops_oldest THEN 2 ELSE 1 END - s.messages, 0)) END;
  dropped := dropped + wanted - taken;
  last := s.next + taken;
  IF taken > 0 THEN
    INSERT INTO chunk VALUES (s.queue, last, pack_expires_ms, taken, pack_size, NULL, NULL, pack,
                              pack_body, pack_affinity);
    s.next := last; s.messages := s.messages + taken; s.bytes := s.bytes + pack_size;
    freed := freed - pack_size;
  END IF;
  s := add_drops(s, dropped, expired, 0, NULL);
  IF freed <> 0 THEN PERFORM count_bytes(-freed); END IF;
END $$;

-- One element for each queue, with new messages or its owner's progress or both. A group has one
-- element for each message, so that members can take them one by one. The row lock of a session is
-- held until the commit, so its positions have no gaps and become visible in their order.
--
-- With `skips_locked`, it leaves out the rows that another transaction seems to hold. FOR UPDATE SKIP
-- LOCKED would write a WAL record for every row, so it looks at `xmax`, the last transaction that has
-- locked the row. If that guess is wrong, the call waits for a row, or the node sends one again.
-- Such a call has no groups and no receipts (split_off_second() in batch_halves.hpp).
--
-- Returns the expired and the dropped messages; how many clients and groups have lost some, and of the
-- last one whether it is connected and its name; the number of crowded queues, and these; the same for the ids of
-- lagging queues (back_pressure.sql); the number of
-- mails, and the node and id of each; the number of queues that lacked room, and each with the number
-- of messages that it took; the number of skipped queues, and these; the number of groups, and
-- the `turns` of append_to_groups();
-- then for each queue with an owner that has taken messages:
-- element, how many, `next`, owner and claim.
CREATE FUNCTION append(n int, ids uuid[], queues bigint[], counts int[], exempts int[],
                       packs bytea[], sizes int[], body_numbers int[], bodies bytea[],
                       expiries bigint[], acked_from bigint[], acks bigint[], releases bigint[],
                       freed_messages bigint[], freed_bytes bigint[], group_ids uuid[],
                       group_queues bigint[], group_packs bytea[], group_expiries bigint[],
                       affinities bigint[], last_members uuid[], receipt_queues bigint[], receipt_packets int[],
                       receipt_throughs uuid[], read_mail bigint[], skips_locked bool,
                       paces bigint[], limits queue_limits)
RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  counted text; owned bytea; overflows int[]; i int; o session; r record;
  expired bigint := 0; dropped bigint := 0; crowded bytea; mails bytea; body_ids bigint[];
  short bytea := ''; long_ids uuid[]; lagging bytea := ''; turns bytea := '';
  finished int[]; few_rows constant int := 16;
  running xid[]; next_xid_age int; written int[]; skipped bytea := '';
  rooms queue_room := room_of_queues(limits.total_bytes_max, limits.incoming_bytes);
  connected_max bigint := least(limits.bytes_max, rooms.connected);
  offline_max bigint := least(limits.bytes_max, rooms.offline);
  base_max bigint := CASE WHEN limits.space_max > 0 THEN 1::bigint << 60 ELSE 0 END; unpaced int[];
  losers int := 0; loser bytea := int4send(0) || int4send(0);
  recently timestamptz := now() - limits.grace_ms * interval '1 ms';
BEGIN
  IF cardinality(group_ids) > 0 THEN
    PERFORM FROM session WHERE id = ANY(ids || group_ids) ORDER BY id FOR UPDATE;
  ELSIF cardinality(ids) <= few_rows THEN
    -- If the UPDATE waits for another node's append, PostgreSQL sets its whole plan up a second
    -- time. That costs more than to lock a few rows first.
    PERFORM FROM session WHERE id = ANY(ids) ORDER BY id FOR NO KEY UPDATE;
  ELSIF skips_locked THEN
    SELECT ARRAY(SELECT pg_snapshot_xip(s)::xid), age(pg_snapshot_xmax(s)::xid)
      INTO running, next_xid_age FROM pg_current_snapshot() s;
  END IF;
  IF cardinality(bodies) > 0 THEN
    body_ids := ARRAY(SELECT store_body(b) FROM unnest(bodies) b);
  END IF;
  WITH changed AS (
    UPDATE session t SET acked = greatest(t.acked, acks[at]), released = greatest(t.released, releases[at]),
      acked_at = CASE WHEN acks[at] > t.acked THEN now() ELSE t.acked_at END,
      pace = CASE WHEN abs(paces[at]) = t.claim THEN paces[at] ELSE t.pace END,
      base_messages = least(t.base_messages, base_max, t.messages - freed_messages[at]),
      base_bytes = least(t.base_bytes, base_max, t.bytes - freed_bytes[at]),
      (fits, next, messages, bytes) = (
        SELECT f.fits, t.next + CASE WHEN f.fits THEN counts[at] ELSE 0 END,
          t.messages - freed_messages[at] + CASE WHEN f.fits THEN counts[at] ELSE 0 END,
          t.bytes - freed_bytes[at] + CASE WHEN f.fits THEN sizes[at] ELSE 0 END
        FROM (SELECT counts[at] = exempts[at]
                OR greatest(t.bytes - freed_bytes[at] - least(t.base_bytes, base_max), 0) + sizes[at]
                  <= CASE WHEN t.node IS NULL THEN offline_max ELSE connected_max END
                AND greatest(t.messages - freed_messages[at] - least(t.base_messages, base_max), 0)
                    + counts[at] - exempts[at]
                  <= limits.messages_max + CASE WHEN t.node IS NULL THEN 0 ELSE limits.window_max END AS fits
              OFFSET 0) f)  -- or the planner would copy this condition to each use
    FROM (SELECT generate_series(1, cardinality(ids))) u(at)
    WHERE t.id = ANY(ARRAY[ids[at]]) AND t.queue + 0 = queues[at] AND (t.stored OR counts[at] = 0)
      AND (running IS NULL OR age(t.xmax) = 0  -- this transaction has waited for it
           OR age(t.xmax) > next_xid_age AND t.xmax <> ALL(running))
    RETURNING at, t.queue, t.next, t.node, t.claim, t.fits, t.fits AND counts[at] > 0 AS has_grown,
      t.acked_at > recently AS is_moving,
      t.messages - t.base_messages > limits.messages_max / 2
        OR t.bytes - t.base_bytes > connected_max / 2 AS is_long,
      -- A base rises in steps, so that short queues need no second update.
      (t.messages - t.base_messages > limits.messages_max / 16 OR t.bytes - t.base_bytes > offline_max / 16)
        AND (t.node IS NULL OR t.pace <> t.claim) AS is_unpaced),
  inserted AS (
    INSERT INTO chunk SELECT c.queue, c.next, expiries[at], counts[at], sizes[at], NULL, NULL, packs[at],
      body_ids[body_numbers[at]] FROM changed c WHERE c.has_grown),
  mailed AS (
    INSERT INTO mail(node, kind, numbers, lasts)
      SELECT c.node, ascii('w'), array_agg(c.queue), array_agg(c.next) FROM changed c
      WHERE c.has_grown AND c.node <> n GROUP BY c.node RETURNING node, id)
  SELECT count_bytes(sum(CASE WHEN c.fits THEN sizes[at] ELSE 0 END - freed_bytes[at])::bigint),
      string_agg(int4send(at) || int4send(counts[at]) || int8send(c.next) || int4send(c.node)
                 || int8send(c.claim), '') FILTER (WHERE c.has_grown),
      string_agg(int8send(c.queue), '') FILTER (WHERE c.has_grown AND c.is_long AND c.is_moving),
      array_agg(ids[at]) FILTER (WHERE counts[at] > 0 AND c.node IS NOT NULL AND (c.is_long OR NOT c.fits)),
      array_agg(at) FILTER (WHERE counts[at] > 0 AND (c.is_unpaced OR NOT c.fits)),
      array_agg(at) FILTER (WHERE NOT c.fits),
      array_agg(at) FILTER (WHERE freed_messages[at] > 0),
      array_agg(at) FILTER (WHERE running IS NOT NULL),
      (SELECT string_agg(int4send(m.node) || int8send(m.id), '') FROM mailed m)
    INTO counted, owned, crowded, long_ids, unpaced, overflows, finished, written, mails FROM changed c;
  IF running IS NOT NULL AND cardinality(written) IS DISTINCT FROM cardinality(ids) THEN
    SELECT coalesce(string_agg(int8send(queues[at]), ''), '') INTO skipped
      FROM (SELECT generate_series(1, cardinality(ids)) EXCEPT SELECT unnest(written)) u(at)
      WHERE (SELECT t.queue = queues[at] AND (t.stored OR counts[at] = 0)  -- or it has ended
             FROM session t WHERE t.id = ids[at]);
  END IF;
  IF finished IS NOT NULL THEN
    DELETE FROM chunk k USING unnest(finished) f(at)
      WHERE k.queue = ANY(ARRAY[queues[f.at]]) AND k.last > acked_from[f.at] AND k.last <= acks[f.at];
  END IF;

  IF unpaced IS NOT NULL THEN PERFORM limit_suspensions(unpaced, ids, counts, sizes, limits, offline_max); END IF;
  IF unpaced IS NOT NULL AND limits.space_max > 0 THEN
    PERFORM raise_bases(ARRAY(SELECT ids[at] FROM unnest(unpaced) at), limits.space_max, limits.counts_spools);
  END IF;
  IF cardinality(overflows) >= batch_sessions_min() AND NOT limits.drops_oldest THEN
    r := refuse_plain(overflows, ids, counts, exempts, sizes, limits.messages_max, limits.bytes_max, rooms);
    overflows := r.overflows; dropped := r.dropped; losers := r.losers; short := r.short;
    IF losers > 0 THEN loser := int4send(0) || int4send(length(r.loser)) || r.loser; END IF;
  END IF;
  FOREACH i IN ARRAY coalesce(overflows, '{}') LOOP
    SELECT * INTO o FROM session WHERE id = ids[i];
    IF o.node IS NULL AND may_purge_early(o.flags) AND NOT is_out_of_time() THEN
      PERFORM append_and_purge(o, counts[i], packs[i], sizes[i], body_ids[body_numbers[i]], expiries[i],
                               limits.messages_max, offline_max);
      CONTINUE;
    END IF;
    r := append_to_full(o, o.node IS NOT NULL, counts[i], packs[i], sizes[i],
                        body_ids[body_numbers[i]], expiries[i],
                        limits.messages_max + exempts[i]
                          + CASE WHEN o.node IS NULL THEN 0 ELSE limits.window_max END,
                        limits.bytes_max, rooms, limits.drops_oldest, NULL);
    PERFORM write_queue(r.s);
    expired := expired + r.expired;
    dropped := dropped + r.dropped;
    IF r.dropped > 0 AND o.client_id IS NOT NULL THEN
      losers := losers + 1;
      o.client_id := substr(o.client_id, 1, 256);
      loser := int4send((o.node IS NOT NULL)::int) || int4send(length(o.client_id)) || o.client_id;
    END IF;
    short := short || int8send(queues[i]) || int4send(r.taken);
    CONTINUE WHEN r.taken = 0 OR o.node IS NULL;
    owned := coalesce(owned, '') || int4send(i) || int4send(r.taken) || int8send(r.last)
      || int4send(o.node) || int8send(o.claim);
    IF o.node <> n THEN
      INSERT INTO mail(node, kind, numbers, lasts)
        VALUES (o.node, ascii('w'), ARRAY[queues[i]], ARRAY[r.last]);
    END IF;
  END LOOP;

  IF cardinality(group_ids) > 0 THEN
    r := append_to_groups(group_ids, group_queues, group_packs, group_expiries, affinities, last_members,
                          limits, rooms);
    turns := r.turns;
    expired := expired + r.expired;
    dropped := dropped + r.dropped;
    short := short || r.short;
    long_ids := long_ids || r.long_ids;
    losers := losers + r.losers; loser := coalesce(r.loser, loser);
  END IF;
  IF cardinality(long_ids) > 0 THEN
    SELECT coalesce(string_agg(uuid_send(long_ids[q.at]), ''), '') INTO lagging
      FROM find_lagging_queues(long_ids, limits.messages_max, limits.window_max, limits.bytes_max,
                               limits.drops_oldest, limits.total_bytes_max, limits.share_prefixes,
                               limits.share_messages, limits.share_bytes) q
      WHERE NOT q.is_away
        AND (q.stored_messages > q.capacity_messages / 2 OR q.stored_bytes > q.capacity_bytes / 2);
  END IF;

  IF cardinality(receipt_queues) > 0 THEN
    INSERT INTO received SELECT * FROM unnest(receipt_queues, receipt_packets, receipt_throughs)
        u(queue, packet, through) WHERE u.through IS NOT NULL
      ON CONFLICT (queue, packet) DO UPDATE SET through = excluded.through, routed = false;
    DELETE FROM received WHERE ctid = ANY(ARRAY(
      SELECT (SELECT p.ctid FROM received p WHERE p.queue = u.queue AND p.packet = u.packet)
        FROM unnest(receipt_queues, receipt_packets, receipt_throughs) u(queue, packet, through)
        WHERE u.through IS NULL));
  END IF;
  IF cardinality(read_mail) > 0 THEN DELETE FROM mail WHERE node = n AND id = ANY(read_mail); END IF;
  RETURN int8send(expired) || int8send(dropped) || int4send(losers) || loser
    || int4send(coalesce(length(crowded), 0) / 8)
    || coalesce(crowded, '') || int4send(length(lagging) / 16) || lagging
    || int4send(coalesce(length(mails), 0) / 12) || coalesce(mails, '')
    || int4send(length(short) / 12) || short || int4send(length(skipped) / 8) || skipped
    || int4send(length(turns) / 40) || turns || coalesce(owned, '');
END $$;

-- Everything that a node waits for, by kind: its mail ('w', 'r', 'f'), the chunks
-- after the given positions ('c'), how many messages its groups have ('g'), the routes' version ('v').
-- A result without news needs no confirm(), unless the node has learnt of another primary.
CREATE FUNCTION poll(n int, read_mail bigint[], mail_max int, queues bigint[], afters bigint[],
                     page_counts int[], page_messages int, page_bytes int, poll_bytes int, groups uuid[],
                     known_version bigint, server bigint)
RETURNS TABLE(kind int, mail_id bigint, session uuid, number bigint, last bigint, count int,
              member bytea, messages bytea)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE latest bigint := (SELECT v.version FROM routes_version v); has_news bool;
BEGIN
  RETURN QUERY SELECT m.kind, m.id, u.session, u.number, u.last, 0, NULL::bytea, NULL::bytea
    FROM (SELECT * FROM mail x WHERE x.node = n AND x.id <> ALL(read_mail) ORDER BY x.id
          LIMIT mail_max) m
      CROSS JOIN LATERAL unnest(m.sessions, m.numbers, m.lasts) u(session, number, last);
  has_news := FOUND OR cardinality(queues) > 0 OR latest <> known_version;
  IF cardinality(queues) > 0 THEN
    RETURN QUERY SELECT ascii('c'), 0::bigint, NULL::uuid, p.queue, p.last,
        CASE WHEN p.fits THEN p.count ELSE 0 END, p.member,
        CASE WHEN NOT p.fits THEN NULL WHEN p.body IS NULL THEN p.messages
             ELSE p.messages || (SELECT b.message FROM body b WHERE b.id = p.body) END
      FROM (SELECT k.*, sum(k.size) OVER (ORDER BY u.at, k.last) - k.size < poll_bytes AS fits
        FROM unnest(queues, afters, page_counts) WITH ORDINALITY u(queue, after, pages, at),
          LATERAL (SELECT c.*, sum(c.count) OVER w - c.count AS messages_before,
                          sum(c.size) OVER w - c.size AS bytes_before
                   FROM chunk c WHERE c.queue = u.queue AND c.last > u.after
                   WINDOW w AS (ORDER BY c.last ROWS UNBOUNDED PRECEDING)
                   ORDER BY c.last LIMIT u.pages * page_messages) k
        WHERE k.messages_before < u.pages * page_messages AND k.bytes_before < u.pages * page_bytes) p;
  END IF;
  IF cardinality(groups) > 0 THEN
    RETURN QUERY SELECT ascii('g'), 0::bigint, s.id, s.messages, 0::bigint, 0, NULL::bytea, NULL::bytea
      FROM unnest(groups) u(id) JOIN session s ON s.id = ANY(ARRAY[u.id]) WHERE s.messages > 0;
    has_news := has_news OR FOUND;
  END IF;
  RETURN QUERY SELECT ascii('v'), 0::bigint, NULL::uuid, latest, 0::bigint, 0, NULL::bytea, NULL::bytea;
  IF has_news OR NOT is_server(server) THEN PERFORM confirm(); END IF;
END $$;

COMMENT ON FUNCTION room_of_queues IS 'inherits';
COMMENT ON FUNCTION append_to_full IS 'inherits';
