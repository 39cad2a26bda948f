-- The common cases of claim(), release(), subscribe() and append(), for many sessions at once.
--
-- A statement costs more to start than to write a row. So these functions handle the plain elements of
-- a batch, and leave the others to their caller, which handles any element one by one. Both ways must
-- leave the same rows: tests/e2e/postgresql/test_postgresql_batches.py compares them.

-- A batch that has to end in time runs in slices, each at most as long as all before it.
CREATE FUNCTION end_of_slice(reached int, total int) RETURNS int LANGUAGE sql IMMUTABLE
  AS $$ SELECT least(total, reached + least(greatest(reached, batch_sessions_min()), 64)) $$;

-- Part of claim(). Locks the next slice, and resumes its sessions that are offline without a will, or
-- were connected to a node in `gone`. Returns the slice's results, with NULL for the other sessions.
CREATE FUNCTION claim_plain(n int, gone int[], reached int, ids uuid[], users bytea[], clean bool[],
                            expiries bigint[], wills bytea[], will_delays bigint[], presences bytea[],
                            known_claims bigint[], client_hashes bigint[]) RETURNS bytea[]
LANGUAGE plpgsql AS $$
DECLARE
  slice_end int := end_of_slice(reached, cardinality(ids));
  results bytea[] := array_fill(NULL::bytea, ARRAY[slice_end - reached]);
  plain int[]; owners int[]; r record; any_withheld bool;
BEGIN
  IF cardinality(ids) < batch_sessions_min() THEN RETURN results; END IF;
  any_withheld := EXISTS (SELECT FROM chunk WHERE queue < 0);
  -- It stops at the first missing row, which claim() has to insert before any higher one is locked.
  WITH RECURSIVE locked(at, owner, is_plain) AS (
      SELECT reached, 0, false
    UNION ALL
      SELECT at + 1, coalesce(s.node, 0), s.stored AND NOT clean[at + 1] AND s.claim <= known_claims[at + 1]
          AND s.user_name = users[at + 1] AND NOT (any_withheld AND has_withheld(s))
          AND CASE WHEN s.node IS NULL THEN s.will IS NULL AND s.expires > now()
              ELSE s.node = ANY(gone) AND s.expires IS NULL AND s.expiry_s > 0 AND s.presence IS NULL
                AND (s.will IS NULL
                     OR (SELECT true FROM received p WHERE p.queue = s.queue AND p.packet = 0) IS NULL) END
        FROM locked, LATERAL (SELECT * FROM session WHERE id = ids[at + 1] FOR UPDATE) s
        WHERE at < slice_end)
  SELECT array_agg(at) FILTER (WHERE is_plain), array_agg(owner) INTO plain, owners
    FROM locked WHERE at > reached;
  -- The next slice begins after that row. Among new sessions, it is not worth a try for each one.
  results := results[:greatest(cardinality(owners) + 1,
                               CASE WHEN plain IS NULL THEN batch_sessions_min() END)];
  IF plain IS NULL THEN RETURN results; END IF;
  FOR r IN UPDATE session t SET node = n, claim = u.number, pace = u.number, expires = NULL, due = NULL,
        waiting = NULL, sent = CASE WHEN t.node IS NULL THEN t.sent ELSE end_of_maybe_sent(t) END,
        flags = t.flags & ~flag_will_is_soft()
          | CASE WHEN t.node IS NULL THEN 0 ELSE flag_sent_is_estimate() END,
        will_due = CASE WHEN t.node IS NULL THEN t.will_due
                        ELSE now() + least(t.will_delay_s, t.expiry_s) * interval '1 s' END,
        former_will = t.will, former_expiry_s = t.expiry_s, expiry_s = expiries[at], will = wills[at],
        will_delay_s = will_delays[at], presence = presences[at], client_hash = client_hashes[at]
      FROM (SELECT at, nextval('claim_number') AS number FROM unnest(plain) at) u
      WHERE t.id = ANY(ARRAY[ids[at]]) RETURNING at - reached AS place, t.queue, t.claim LOOP
    results[r.place] := int4send(outcome_resumed()) || int4send(owners[r.place]) || int8send(r.queue)
      || int8send(r.claim);
  END LOOP;
  RETURN results;
END $$;

-- Part of release(). Locks a slice, and returns its elements for which only the session's row changes:
-- it stays, has no will and no messages to delete or to return, and nobody waits for it.
CREATE FUNCTION lock_for_release(n int, reached int, slice_end int, ids uuid[], claims bigint[],
                                 had_client bool[], keeps_will bool[], expiries bigint[], flag_sets int[],
                                 acks bigint[], sents bigint[], finished_counts int[]) RETURNS int[]
LANGUAGE plpgsql AS $$
DECLARE plain int[]; any_withheld bool;
BEGIN
  IF cardinality(ids) < batch_sessions_min() THEN RETURN NULL; END IF;
  any_withheld := EXISTS (SELECT FROM chunk WHERE queue < 0);
  -- As a WHERE clause, the condition would keep the other rows from being locked in their order.
  SELECT array_agg(at) FILTER (WHERE s.claim = claims[at] AND s.node = n AND s.waiting IS NULL
        AND had_client[at] AND expiries[at] > 0
        AND flag_sets[at] & (flag_out_of_step() | flag_will_is_soft() | flag_has_left_group()
                             | flag_awaits_purge()) = 0
        AND acks[at] <= s.acked AND finished_counts[at] = 0 AND s.next <= sents[at]
        AND NOT (any_withheld AND has_withheld(s))
        AND (s.will IS NULL OR NOT keeps_will[at]
             AND (SELECT true FROM received p WHERE p.queue = s.queue AND p.packet = 0) IS NULL))
    INTO plain FROM generate_series(reached + 1, slice_end) at,
      LATERAL (SELECT * FROM session WHERE id = ids[at] FOR UPDATE) s;
  RETURN plain;
END $$;

-- Takes those of them offline that release() has reached. The node sends the others again, and they
-- must have no new owner by then.
CREATE FUNCTION release_plain(plain int[], reached int, ids uuid[], expiries bigint[], flag_sets int[],
                              releases bigint[], sents bigint[], resumes bytea[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
  UPDATE session t SET node = NULL, presence = NULL, will = NULL, former_will = NULL, sent = sents[at],
      flags = flag_sets[at], released = greatest(t.released, releases[at]), resume = resumes[at],
      expiry_s = expiries[at], expires = coalesce(u.ends, 'infinity'), due = u.ends,
      will_due = least(now() + t.will_delay_s * interval '1 s', u.ends)
    FROM (SELECT at, now() + nullif(expiries[at], 4294967295) * interval '1 s' AS ends
          FROM unnest(plain) at WHERE at <= reached) u
    WHERE t.id = ANY(ARRAY[ids[at]]);
END $$;

-- Part of subscribe(). Stores the subscriptions that are neither shared nor placeholders, and whose order
-- does not matter because they occur once. It only reads those that are unchanged. Returns the other elements.
CREATE FUNCTION subscribe_plain(keys uuid[], sessions uuid[], queues bigint[], option_sets int[],
                                identifiers int[], filters bytea[], group_keys uuid[], routes uuid[],
                                withheld_groups uuid[])
RETURNS int[] LANGUAGE plpgsql AS $$
DECLARE others int[];
BEGIN
  WITH u AS (
    SELECT at, group_keys[at] IS NULL AND withheld_groups[at] IS NULL AND option_sets[at] >= 0
        AND NOT is_placeholder(filters[at])
        AND count(*) OVER (PARTITION BY sessions[at], keys[at]) = 1 AS is_plain
      FROM generate_series(1, cardinality(keys)) at),
  written AS (
    INSERT INTO subscription
      SELECT keys[at], sessions[at], queues[at], option_sets[at], identifiers[at], filters[at], routes[at]
        FROM u WHERE is_plain
          AND (SELECT (b.options, b.identifier, b.route)
                        IS DISTINCT FROM (option_sets[at], identifiers[at], routes[at])
               FROM subscription b WHERE b.key = keys[at] AND b.session = sessions[at]) IS NOT false
      ON CONFLICT (key, session)
      DO UPDATE SET options = excluded.options, identifier = excluded.identifier, route = excluded.route)
  SELECT array_agg(at ORDER BY at) INTO others FROM u WHERE NOT is_plain;
  RETURN others;
END $$;

-- Part of append() without `drops_oldest`. Among the locked `overflows`, counts the drops of the offline
-- queues that take nothing, and have no expired chunk in front. Leaves the others in `overflows`.
-- The other results are those of append(); `loser` is a client ID.
CREATE FUNCTION refuse_plain(INOUT overflows int[], ids uuid[], counts int[], exempts int[], sizes int[],
                             messages_max bigint, bytes_max bigint, rooms queue_room,
                             OUT dropped bigint, OUT losers int, OUT loser bytea, OUT short bytea)
LANGUAGE plpgsql AS $$
DECLARE now_ms bigint := unix_ms(now());
BEGIN
  WITH refused AS (
    UPDATE session t SET drops_queue = t.queue, drop_reason = 'queue_full', dropped_at = now(),
        overflowed_at = now(),
        dropped = counts[at] + CASE WHEN t.drops_queue = t.queue THEN t.dropped ELSE 0 END,
        overflowed = counts[at] + CASE WHEN t.drops_queue = t.queue THEN t.overflowed ELSE 0 END,
        expired = CASE WHEN t.drops_queue = t.queue THEN t.expired ELSE 0 END
      FROM unnest(overflows) at
      WHERE t.id = ANY(ARRAY[ids[at]]) AND t.node + 0 IS NULL AND NOT may_purge_early(t.flags)
        AND (t.messages - t.base_messages >= messages_max + exempts[at]
             OR t.bytes > 0 AND t.bytes - t.base_bytes >= least(bytes_max, rooms.offline)
             OR rooms.is_tight AND t.bytes - t.base_bytes + sizes[at] > rooms.offline)
        AND (SELECT c.expires_ms <= now_ms FROM chunk c
             WHERE c.queue = t.queue AND c.last > greatest(t.acked, t.sent)
               AND c.last - c.count >= t.sent
             ORDER BY c.last LIMIT 1) IS NOT true
      RETURNING at, t.queue, substr(t.client_id, 1, 256) AS name)
  SELECT ARRAY(SELECT unnest(overflows) EXCEPT SELECT at FROM refused ORDER BY 1),
      coalesce(sum(counts[at]), 0), count(name), (SELECT name FROM refused LIMIT 1),
      coalesce(string_agg(int8send(queue) || int4send(0), ''), '')
    INTO overflows, dropped, losers, loser, short FROM refused;
END $$;

COMMENT ON FUNCTION end_of_slice IS 'inherits';
COMMENT ON FUNCTION claim_plain IS 'inherits';
COMMENT ON FUNCTION lock_for_release IS 'inherits';
COMMENT ON FUNCTION release_plain IS 'inherits';
COMMENT ON FUNCTION subscribe_plain IS 'inherits';
COMMENT ON FUNCTION refuse_plain IS 'inherits';
