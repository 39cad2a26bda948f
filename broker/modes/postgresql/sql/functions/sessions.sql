-- Who owns a session: claim, release and sweep. broker/modes/postgresql/inbox/store/store.hpp describes each call.
-- Arrays of sessions arrive sorted by id, which is the lock order.

-- The plans of these functions are cached while the tables may still be empty. Hence the settings,
-- which leave the planner only index scans. And hence joins by `key = ANY(ARRAY[value])`: with a
-- plain `=`, it may scan a whole index as the outer side, if it takes the table for tiny. That
-- works only for the first column of an index; the second one needs a range or a subquery.

-- Deletes everything of a locked session but its row.
CREATE FUNCTION drop_queue(s session) RETURNS void LANGUAGE plpgsql AS $$
DECLARE groups uuid[];
BEGIN
  IF s.next > s.acked THEN s := give_back(s, true); END IF;
  PERFORM note_session_end(s);
  WITH gone AS (DELETE FROM subscription WHERE queue = s.queue RETURNING coalesce(route, key) AS key, options)
    SELECT array_agg(key ORDER BY key) INTO groups FROM gone
      WHERE options & (option_member() | option_withheld()) <> 0;
  IF s.next > s.acked THEN PERFORM drop_chunks(s); END IF;
  IF has_withheld(s) THEN INSERT INTO dropped_queue VALUES (-s.queue, 0) ON CONFLICT DO NOTHING; END IF;
  DELETE FROM received WHERE queue = s.queue;
  IF groups IS NOT NULL THEN PERFORM drop_group_if_unused(g) FROM unnest(groups) g; END IF;
END $$;

-- The session's client is gone from now on.
CREATE FUNCTION disconnected(s session) RETURNS session LANGUAGE plpgsql AS $$
BEGIN
  s.expires := CASE WHEN s.expiry_s = 4294967295 THEN 'infinity'
                    ELSE now() + s.expiry_s * interval '1 s' END;
  s.will_due := least(now() + s.will_delay_s * interval '1 s', s.expires);
  s.presence := NULL;
  RETURN s;
END $$;

-- The owner of an inbox sends at most one round of packet identifiers beyond the committed position
-- (cursor::send). So most of a long queue is known to be unsent, also after a crash.
CREATE FUNCTION end_of_maybe_sent(s session) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN s.stored THEN least(s.next, greatest(s.sent, s.acked + 65535)) ELSE s.next END $$;

-- The session's owner was fenced or expelled, so nobody knows what it has sent.
CREATE FUNCTION orphaned(s session) RETURNS session LANGUAGE plpgsql AS $$
BEGIN
  IF s.expires IS NOT NULL THEN RETURN s; END IF;  -- that owner had no client for it
  IF has_withheld(s) THEN PERFORM drop_unreported_copies(s); END IF;
  s.sent := end_of_maybe_sent(s);
  s.flags := s.flags | flag_sent_is_estimate();
  IF s.presence IS NOT NULL THEN PERFORM note_lost_connection(s); END IF;
  RETURN disconnected(s);
END $$;

-- Writes a locked session as offline, or deletes it if nothing is left of it.
CREATE FUNCTION park(s session) RETURNS void LANGUAGE plpgsql AS $$
DECLARE purges_later bool := false;
BEGIN
  IF s.waiting IS NOT NULL THEN
    INSERT INTO mail(node, kind, sessions) SELECT w, ascii('f'), ARRAY[s.id] FROM unnest(s.waiting) w;
  END IF;
  IF has_withheld(s) THEN s := return_withheld(s); END IF;
  IF s.expires <= now() THEN
    PERFORM drop_queue(s);
    IF s.will IS NULL THEN DELETE FROM session WHERE id = s.id; RETURN; END IF;
    s.stored := false; s.acked := s.next; s.messages := 0; s.bytes := 0;
  ELSIF s.flags & flag_out_of_step() <> 0 AND s.next > s.acked THEN
    -- It has lost a permission, and its client will be told that there is no session.
    s := give_back(s, true);
    IF s.flags & flag_awaits_purge() <> 0 THEN
      -- The caller holds the locks of a whole batch, so it leaves most purges to the next sweeps.
      purges_later := clock_timestamp() - statement_timestamp() > interval '100 ms' OR is_out_of_time();
      IF NOT purges_later THEN s := purge_inbox(s); END IF;
    END IF;
  ELSIF s.next > s.sent THEN
    s := give_back(s, false);
  END IF;
  IF s.flags & flag_has_left_group() <> 0 THEN PERFORM note_left_groups(s); END IF;
  IF NOT purges_later THEN s.flags := s.flags & ~flag_awaits_purge(); END IF;
  UPDATE session SET node = NULL, waiting = NULL, presence = NULL,
      acked = s.acked, released = s.released, sent = s.sent, messages = s.messages, bytes = s.bytes,
      flags = s.flags, stored = s.stored, expiry_s = s.expiry_s, expires = s.expires,
      will = s.will, former_will = NULL, will_due = s.will_due, resume = s.resume,
      due = nullif(CASE WHEN purges_later THEN now() WHEN s.will IS NULL THEN s.expires
                        ELSE s.will_due END, 'infinity')
    WHERE id = s.id;
END $$;

-- Other nodes wait for the rows that a batch of claims or releases has locked. So a slow batch
-- commits early, and the node sends the rest again. The node's smallest batch always runs whole, or
-- the highest ids might never have their turn.
CREATE FUNCTION batch_must_end(began timestamptz, reached int) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN reached >= batch_sessions_min() AND clock_timestamp() > began + interval '1 s';
END $$;

-- Whether the session has subscriptions or messages. Only its node knows that of a session without an
-- inbox, which therefore counts while its client is connected.
CREATE FUNCTION is_in_use(s session, gone int[]) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  IF NOT s.stored THEN RETURN s.expires IS NULL AND s.node <> ALL(gone); END IF;
  RETURN coalesce(s.expires > now(), true)
    AND (s.messages > 0 OR EXISTS (SELECT FROM subscription WHERE queue = s.queue));
END $$;

-- As claim_result::filters in broker/modes/postgresql/inbox/store/store.hpp.
CREATE FUNCTION packed_filters(s session) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE zero constant bytea := decode('00', 'hex');
BEGIN
  RETURN zero || coalesce((SELECT string_agg(filter || zero, '' ORDER BY filter)
                           FROM subscription WHERE queue = s.queue), '');
END $$;

-- For each session: outcome (claim_outcome in broker/modes/postgresql/inbox/store/store.hpp), owner, queue and claim.
-- After `foreign` follow the user name and the filters, each with its length.
-- The sessions that it has not reached in time have no result, or the outcome `deferred`.
CREATE FUNCTION claim(n int, ids uuid[], client_ids bytea[], users bytea[], clean bool[],
                      same_user_only bool[], expiries bigint[], wills bytea[], will_delays bigint[],
                      presences bytea[], known_claims bigint[], client_hashes bigint[],
                      reports_foreign bool[] DEFAULT '{}', replaceable_users bytea[] DEFAULT '{}',
                      resumed_filters bytea[] DEFAULT '{}', drops_p2p bool[] DEFAULT '{}')
RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  gone int[] := ARRAY(SELECT id FROM node WHERE expelled OR fenced);
  c record; s session; number bigint; keeps bool; outcome int; cancelled bytea; begun bool;
  results bytea[] := '{}'; began timestamptz; filters bytea; is_handed_over bool;
BEGIN
  PERFORM lock_with_groups(ids);
  began := clock_timestamp();
  FOR c IN SELECT * FROM unnest(ids, client_ids, users, clean, same_user_only, expiries, wills,
      will_delays, presences, known_claims, client_hashes) WITH ORDINALITY u(id, client_id, user_name,
      clean, same_user_only, expiry_s, will, will_delay_s, presence, known_claim, client_hash, at) LOOP
    EXIT WHEN batch_must_end(began, c.at::int - 1);
    IF c.at > cardinality(results) THEN
      results := results || claim_plain(n, gone, cardinality(results), ids, users, clean, expiries, wills,
                                        will_delays, presences, known_claims, client_hashes);
    END IF;
    CONTINUE WHEN results[c.at] IS NOT NULL;
    LOOP
      SELECT * INTO s FROM session WHERE id = c.id FOR UPDATE;
      number := nextval('claim_number');
      outcome := NULL;
      EXIT WHEN FOUND;
      INSERT INTO session(id, queue, claim, node, stored, expiry_s, will_delay_s, client_id,
                          user_name, will, presence, pace, client_hash)
        VALUES (c.id, number, number, n, c.expiry_s > 0, c.expiry_s, c.will_delay_s, c.client_id,
                c.user_name, c.will, c.presence, number, c.client_hash) ON CONFLICT DO NOTHING;
      outcome := outcome_created(); s.queue := number;
      EXIT WHEN FOUND;
    END LOOP;
    -- No lock covered the number of a new row, so a whole connection with a higher one may have come
    -- and gone since. Status events need it to rise.
    IF outcome = outcome_created() AND c.presence IS NOT NULL
        AND pg_sequence_last_value('claim_number') <> number THEN
      number := nextval('claim_number');
      UPDATE session SET claim = number, pace = number WHERE id = c.id;
    END IF;
    IF outcome IS NULL AND (s.expires <= now() OR s.will IS NOT NULL AND s.will_due <= now()) THEN
      s := extend_deadlines(s);
    END IF;
    filters := NULL;
    IF outcome IS NULL AND reports_foreign[c.at] AND s.user_name <> ALL(ARRAY['', c.user_name]) THEN
      filters := packed_filters(s);
    END IF;
    is_handed_over := coalesce(s.user_name = replaceable_users[c.at] AND filters = resumed_filters[c.at], false);
    IF outcome IS NULL AND s.claim > c.known_claim THEN
      outcome := outcome_outdated();
    ELSIF filters IS NOT NULL
        AND (s.user_name IS DISTINCT FROM replaceable_users[c.at] OR filters <> resumed_filters[c.at])
        AND is_in_use(s, gone) THEN
      outcome := outcome_foreign();
    ELSIF outcome IS NULL AND s.node IS NOT NULL AND s.node <> ALL(gone) THEN
      outcome := outcome_busy();
      IF s.node <> n THEN
        UPDATE session SET waiting = array_remove(waiting, n) || n WHERE id = s.id;
        INSERT INTO mail(node, kind, sessions, numbers)
          VALUES (s.node, ascii('r'), ARRAY[s.id], ARRAY[s.claim]);
      ELSIF EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN
        outcome := outcome_failed();  -- its release has failed, and so has abandon() until now
      END IF;
    ELSIF outcome IS NULL THEN
      cancelled := s.will;
      -- A will that is in some inboxes cannot be cancelled: its publication is completed first.
      begun := false;
      IF s.will IS NOT NULL THEN
        begun := EXISTS (SELECT FROM received WHERE queue = s.queue AND packet = 0);
      END IF;
      -- A client that returns before the sweep has published its will has none.
      IF s.expires IS NULL AND NOT begun THEN s.will := NULL; END IF;
      IF s.node IS NOT NULL THEN s := orphaned(s); END IF;
      IF has_withheld(s) THEN s := return_withheld(s); END IF;
      keeps := s.stored AND NOT c.clean AND s.expires > now()
        AND (is_handed_over OR NOT (c.same_user_only AND s.user_name <> '' AND s.user_name <> c.user_name));
      IF begun OR (s.will IS NOT NULL AND s.flags & flag_will_is_soft() = 0
          AND (NOT keeps OR s.will_due <= now())) THEN
        outcome := outcome_will_first();
        UPDATE session SET node = n, claim = number, due = NULL, sent = s.sent, flags = s.flags,
            expires = s.expires, will_due = s.will_due, presence = NULL
          WHERE id = s.id;
      ELSE
        outcome := CASE WHEN keeps THEN outcome_resumed() ELSE outcome_created() END;
        IF NOT keeps THEN
          PERFORM drop_queue(s);
          s.queue := number; s.stored := c.expiry_s > 0; s.flags := 0; s.messages := 0; s.bytes := 0;
          s.next := 0; s.acked := 0; s.released := 0; s.sent := 0;
        ELSIF is_handed_over AND drops_p2p[c.at] THEN
          s.inherited_queue := s.queue; s.inherited_end := s.next;
        END IF;
        UPDATE session SET node = n, claim = number, queue = s.queue, stored = s.stored,
            inherited_queue = s.inherited_queue, inherited_end = s.inherited_end,
            flags = s.flags & ~flag_will_is_soft(), next = s.next, acked = s.acked, released = s.released,
            sent = s.sent, messages = s.messages, bytes = s.bytes, expires = NULL,
            former_will = cancelled, will_due = s.will_due,
            due = NULL, waiting = NULL, expiry_s = c.expiry_s, user_name = c.user_name,
            will = c.will, will_delay_s = c.will_delay_s, presence = c.presence, pace = number,
            client_hash = c.client_hash, former_expiry_s = CASE WHEN keeps THEN s.expiry_s END
          WHERE id = s.id;
      END IF;
    END IF;
    results[c.at] := int4send(outcome) || int4send(coalesce(s.node, 0)) || int8send(s.queue)
      || int8send(number)
      || CASE WHEN outcome = outcome_foreign()
              THEN int4send(length(s.user_name)) || s.user_name || int4send(length(filters)) || filters
              ELSE '' END;
  END LOOP;
  RETURN (SELECT string_agg(coalesce(r, int4send(outcome_deferred()) || int4send(0) || int8send(0)
                                        || int8send(0)), '') FROM unnest(results) r);
END $$;

-- A session that was claimed for its will comes without subscriptions, which may be damaged.
CREATE FUNCTION load_sessions(ids uuid[])
RETURNS TABLE(id uuid, client_id bytea, user_name bytea, expiry_s bigint, flags int, next bigint,
              acked bigint, released bigint, sent bigint, will bytea, filters bytea[],
              options int[], identifiers int[], packets int[], throughs uuid[], routed bool[],
              resume bytea, messages bigint, inherited_end bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  PERFORM verify_sessions(ids);
  RETURN QUERY SELECT s.id, s.client_id, s.user_name, s.expiry_s, s.flags, s.next, s.acked,
      s.released, s.sent, s.will, f.filters, f.options, f.identifiers, r.packets,
      r.throughs, r.routed, s.resume, s.messages,
      CASE WHEN s.inherited_queue = s.queue THEN s.inherited_end ELSE 0 END
    FROM unnest(ids) u(id) JOIN session s ON s.id = ANY(ARRAY[u.id]),
      LATERAL (SELECT array_agg(b.filter) filters, array_agg(b.options) options,
                      array_agg(b.identifier) identifiers
               FROM subscription b WHERE b.queue = s.queue AND s.expires IS NULL) f,
      LATERAL (SELECT array_agg(p.packet) packets, array_agg(p.through) throughs,
                      array_agg(p.routed) routed
               FROM received p WHERE p.queue = s.queue) r;
END $$;

-- Part of release(), for a session with messages that is over limits.offline_sessions_max. Makes the
-- newest session without messages expire in its place, or else that one. No index finds those, so it
-- looks at a sample: ids are hashes.
CREATE FUNCTION make_room_for(newcomer uuid) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  sample uuid[] := ARRAY((SELECT id FROM session WHERE id >= newcomer ORDER BY id LIMIT 128)
               UNION ALL (SELECT id FROM session WHERE id < newcomer ORDER BY id DESC LIMIT 128));
BEGIN
  -- Without an expiry interval, no outage extends it.
  UPDATE session SET expiry_s = 0, expires = now(), will_due = least(will_due, now()), due = now()
    WHERE id = (SELECT id FROM session WHERE id = ANY(sample) AND node IS NULL AND client_id IS NOT NULL
                  AND expires > now() AND (messages = 0 OR id = newcomer)
                ORDER BY messages, queue DESC LIMIT 1 FOR UPDATE SKIP LOCKED);
END $$;

-- Deletes the chunks of a locked session that lie wholly within one of these ranges of positions. The
-- caller writes the row.
CREATE FUNCTION free_finished(s session, froms bigint[], tos bigint[]) RETURNS session
LANGUAGE plpgsql AS $$
DECLARE freed record; freed_bytes bigint := 0;
BEGIN
  FOR i IN 1 .. cardinality(froms) LOOP
    -- The next owner skips what is left. Only messages that return to a group can come twice.
    EXIT WHEN i > 16 AND is_out_of_time();
    WITH gone AS (DELETE FROM chunk WHERE queue = s.queue AND last > froms[i] AND last <= tos[i]
                    AND last - count >= froms[i] RETURNING count, size)
      SELECT coalesce(sum(count), 0) AS messages, coalesce(sum(size), 0) AS bytes INTO freed FROM gone;
    s.messages := s.messages - freed.messages;
    freed_bytes := freed_bytes + freed.bytes;
  END LOOP;
  s.bytes := s.bytes - freed_bytes;
  PERFORM count_bytes(-freed_bytes);
  RETURN s;
END $$;

-- `finished_counts` says how many of the finished ranges belong to each session.
-- `will_grace_s`: with flag_will_is_soft(), the will waits at least this long for its client to return.
-- `will_waits_s`: the part of each will delay that has passed already.
-- Returns how many sessions it has reached in time, then the nodes that wait for them.
CREATE FUNCTION release(n int, ids uuid[], claims bigint[], had_client bool[], keeps_will bool[],
                        expiries bigint[], flag_sets int[], acks bigint[], releases bigint[],
                        sents bigint[], routed_queues bigint[], routed_packets int[],
                        will_grace_s int, finished_counts int[], finished_froms bigint[],
                        finished_tos bigint[], resumes bytea[], will_waits_s bigint[] DEFAULT '{}',
                        over_limit uuid[] DEFAULT '{}')
RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  c record; s session; freed record; waiters int[] := '{}'; former_due timestamptz;
  ranges_end int := 0; reached int := 0; slice_end int := 0; plain int[]; began timestamptz;
  after_grace timestamptz := now() + will_grace_s * interval '1 s';
BEGIN
  PERFORM lock_with_groups(ids);
  began := clock_timestamp();
  FOR c IN SELECT * FROM unnest(ids, claims, had_client, keeps_will, expiries, flag_sets, acks,
      releases, sents, finished_counts, resumes) u(id, claim, had_client, keeps_will, expiry_s, flags,
      acked, released, sent, ranges, resume)
  LOOP
    IF reached = slice_end AND plain IS NOT NULL THEN
      PERFORM release_plain(plain, reached, ids, expiries, flag_sets, releases, sents, resumes);
      plain := NULL;
    END IF;
    EXIT WHEN batch_must_end(began, reached);
    IF reached = slice_end THEN
      slice_end := end_of_slice(reached, cardinality(ids));
      plain := lock_for_release(n, reached, slice_end, ids, claims, had_client, keeps_will, expiries,
                                flag_sets, acks, sents, finished_counts);
    END IF;
    reached := reached + 1;
    CONTINUE WHEN reached = ANY(plain);
    ranges_end := ranges_end + c.ranges;
    SELECT * INTO s FROM session WHERE id = c.id FOR UPDATE;
    CONTINUE WHEN NOT FOUND OR s.claim <> c.claim OR s.node IS DISTINCT FROM n;
    IF s.will IS NOT NULL THEN DELETE FROM received WHERE queue = s.queue AND packet = 0; END IF;
    IF NOT c.keeps_will THEN s.will := NULL; END IF;
    IF c.had_client THEN
      IF c.acked > s.acked THEN
        WITH gone AS (DELETE FROM chunk WHERE queue = s.queue AND last > s.acked AND last <= c.acked
                      RETURNING count, size)
          SELECT coalesce(sum(count), 0) AS messages, coalesce(sum(size), 0) AS bytes
            INTO freed FROM gone;
        s.messages := s.messages - freed.messages;
        s.bytes := s.bytes - freed.bytes;
        s.acked := c.acked;
        PERFORM count_bytes(-freed.bytes);
      END IF;
      IF c.ranges > 0 THEN
        s := free_finished(s, finished_froms[ranges_end - c.ranges + 1 : ranges_end],
                           finished_tos[ranges_end - c.ranges + 1 : ranges_end]);
      END IF;
      s.resume := c.resume;
      s.released := greatest(s.released, c.released);
      s.sent := c.sent; s.flags := c.flags; s.expiry_s := c.expiry_s;
      s.will_delay_s := greatest(s.will_delay_s - coalesce(will_waits_s[reached], 0), 0);
      s := disconnected(s);
      IF s.flags & flag_will_is_soft() <> 0 THEN s.will_due := greatest(s.will_due, after_grace); END IF;
    ELSIF s.expires IS NULL THEN  -- the client had given up, so it has not returned
      former_due := s.will_due;
      -- A new session ends, or the client's first CONNACK would say that a session is present.
      s.stored := s.former_expiry_s IS NOT NULL;
      s.expiry_s := coalesce(s.former_expiry_s, 0);
      s := disconnected(s);
      s.will := s.former_will;
      s.will_due := greatest(least(former_due, s.expires), after_grace);
      IF s.will IS NOT NULL THEN s.flags := s.flags | flag_will_is_soft(); END IF;
    END IF;
    waiters := waiters || s.waiting;
    PERFORM park(s);
  END LOOP;
  IF plain IS NOT NULL THEN
    PERFORM release_plain(plain, reached, ids, expiries, flag_sets, releases, sents, resumes);
  END IF;
  IF over_limit <> '{}' THEN
    PERFORM make_room_for(i) FROM unnest(over_limit) i WHERE i = ANY(ids[:reached]);
  END IF;
  UPDATE received SET routed = true WHERE ctid = ANY(ARRAY(
    SELECT (SELECT r.ctid FROM received r WHERE r.queue = u.queue AND r.packet = u.packet)
      FROM unnest(routed_queues, routed_packets) u(queue, packet)));
  RETURN int4send(reached)
    || coalesce((SELECT string_agg(DISTINCT int4send(w), '') FROM unnest(waiters) w), '');
END $$;

-- Ends expired sessions, and takes those of nodes that were expelled `grace_s` ago offline. Claims
-- the ones with a due will. Returns how many it has looked at, then id, queue and number of each claim.
--
-- Members of groups get a call of their own, which waits for its locks in the lock order, and ends
-- early because publishers wait for the groups. Any other call waits for no session.
CREATE FUNCTION sweep(n int, grace_s int, most int) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  had_outage bool := EXISTS (SELECT FROM recent_outages());
  gone int[] := ARRAY(SELECT id FROM node WHERE expelled_at <= now() - grace_s * interval '1 s'
    AND (NOT had_outage OR after_outages(expelled_at + grace_s * interval '1 s', grace_s) <= now()));
  s session; number bigint; looked int := 0; result bytea := '';
  failed uuid[] := ARRAY(SELECT id FROM failed_session WHERE sweep_after > now());
  has_groups bool := EXISTS (SELECT FROM subscription WHERE options & option_group() <> 0);
  members uuid[] := '{}';
BEGIN
  IF has_groups THEN
    members := ARRAY(SELECT (c.t).id FROM (
        (SELECT t FROM session t WHERE node = ANY(gone) AND id <> ALL(failed) LIMIT most)
        UNION ALL (SELECT t FROM session t WHERE due <= now() AND id <> ALL(failed) LIMIT most)) c
      WHERE groups_of(c.t) <> '{}');
  END IF;
  IF members <> '{}' THEN PERFORM lock_with_groups(members); END IF;
  FOR s IN
    SELECT * FROM (SELECT * FROM session WHERE id = ANY(members)
                     AND coalesce(node = ANY(gone) OR due <= now(), false) FOR UPDATE SKIP LOCKED) m
    UNION ALL
    SELECT * FROM (SELECT * FROM session WHERE members = '{}' AND node = ANY(gone) AND id <> ALL(failed)
                   LIMIT most FOR UPDATE SKIP LOCKED) a
    UNION ALL
    SELECT * FROM (SELECT * FROM session WHERE members = '{}' AND due <= now() AND id <> ALL(failed)
                   LIMIT most FOR UPDATE SKIP LOCKED) b
  LOOP
    IF looked > 0 AND is_out_of_time() THEN looked := most; EXIT; END IF;
    looked := looked + 1;
    BEGIN
      CONTINUE WHEN has_groups AND members = '{}' AND groups_of(s) <> '{}';
      IF had_outage THEN s := extend_deadlines(s); END IF;
      IF s.node IS NOT NULL THEN s := orphaned(s); END IF;
      IF s.will IS NULL OR s.will_due > now() THEN PERFORM park(s); CONTINUE; END IF;
      number := nextval('claim_number');
      UPDATE session SET node = n, claim = number, due = NULL, sent = s.sent, flags = s.flags,
          expires = s.expires, will_due = s.will_due, presence = NULL
        WHERE id = s.id;
      result := result || uuid_send(s.id) || int8send(s.queue) || int8send(number);
    EXCEPTION WHEN OTHERS THEN
      IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
      PERFORM note_failure(n, s.id, 0, 0, '', format('%s (SQLSTATE %s)', SQLERRM, SQLSTATE));
      UPDATE failed_session SET sweep_after = now() + interval '10 s' WHERE id = s.id;
    END;
  END LOOP;
  IF members <> '{}' THEN RETURN int4send(most) || result; END IF;
  IF sweep_dropped_queues() THEN looked := most; END IF;
  PERFORM sweep_failed_sessions();
  PERFORM sweep_bodies(most);
  PERFORM sweep_left_groups();
  IF had_outage THEN PERFORM forget_outages(); END IF;
  DELETE FROM mail WHERE node = ANY(gone);
  DELETE FROM node WHERE id = ANY(ARRAY(
    SELECT x.id FROM node x WHERE x.expelled_at <= now() - interval '1 hour'
      AND NOT EXISTS (SELECT FROM session t WHERE t.node = x.id)
      AND NOT EXISTS (SELECT FROM delayed d WHERE d.due <= now() AND d.node = x.id)
    FOR UPDATE SKIP LOCKED));
  PERFORM current_routes_version();  -- so that reads become cheap again after a failover
  RETURN int4send(looked) || result;
END $$;

-- Whether sweep() has anything to do within a second. Nodes call that only then, so each of its
-- steps needs a condition here.
CREATE FUNCTION has_work_for_sweep() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE soon timestamptz := now() + interval '1 s'; gone int[] := ARRAY(SELECT id FROM node WHERE expelled);
BEGIN
  RETURN EXISTS (SELECT FROM session WHERE node = ANY(gone))
    OR EXISTS (SELECT FROM session WHERE due <= soon)
    OR EXISTS (SELECT FROM dropped_queue WHERE due <= soon)
    OR EXISTS (SELECT FROM failed_session)
    OR EXISTS (SELECT FROM body WHERE due <= soon)
    OR EXISTS (SELECT FROM mail WHERE node = ANY(gone || -1))
    OR EXISTS (SELECT FROM outage)
    OR EXISTS (SELECT FROM node WHERE expelled_at <= now() - interval '1 hour')
    OR EXISTS (SELECT FROM routes_version WHERE server <> pg_postmaster_start_time());
END $$;

-- Bounded deletion ----------------------------------------------------------------------------------

-- Whether a call that can stop early should. Without a timeout it has a second.
CREATE FUNCTION is_out_of_time() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN clock_timestamp() - statement_timestamp() > least(interval '1 s',
    nullif(current_setting('statement_timeout'), '0')::interval / 4,
            nullif(current_setting('transaction_timeout', true), '0')::interval / 4);
END $$;

-- Part of drop_queue(). Deletes the chunks of a short queue, and leaves those of a long or damaged
-- one to the sweep. They count in queued_bytes() until they are deleted, as count_body_once() expects.
CREATE FUNCTION drop_chunks(s session) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF (s.messages <= 32 AND s.bytes <= 65536 OR s.bytes <= 1024)
      AND NOT EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN
    DELETE FROM chunk WHERE queue = s.queue AND last > s.acked;
    PERFORM count_bytes(-s.bytes);
  ELSE
    INSERT INTO dropped_queue VALUES (s.queue, s.acked) ON CONFLICT DO NOTHING;
  END IF;
END $$;

-- Part of sweep(). True: there is more to do.
CREATE FUNCTION sweep_dropped_queues() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE d dropped_queue; through bigint; freed bigint; step constant int := 500;
BEGIN
  FOR steps IN 1 .. 40 LOOP
    SELECT * INTO d FROM dropped_queue WHERE due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN false; END IF;
    BEGIN
      SELECT max(last) INTO through FROM (
        SELECT last, sum(size) OVER (ORDER BY last) - size AS bytes_before FROM chunk
          WHERE queue = d.queue AND last > d.after ORDER BY last LIMIT step) k
        WHERE bytes_before < 8 << 20;
      WITH gone AS (DELETE FROM chunk WHERE queue = d.queue AND last > d.after AND last <= through
                    RETURNING size)
        SELECT sum(size) INTO freed FROM gone;
      PERFORM count_bytes(-freed);
      IF EXISTS (SELECT FROM chunk WHERE queue = d.queue AND last > through) THEN
        UPDATE dropped_queue SET after = through WHERE queue = d.queue;
      ELSE
        DELETE FROM dropped_queue WHERE queue = d.queue;
      END IF;
    EXCEPTION WHEN OTHERS THEN
      IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
      UPDATE dropped_queue SET due = now() + interval '1 hour' WHERE queue = d.queue;
    END;
    EXIT WHEN is_out_of_time();
  END LOOP;
  RETURN EXISTS (SELECT FROM dropped_queue WHERE due <= now());
END $$;

COMMENT ON FUNCTION drop_queue IS 'inherits';
COMMENT ON FUNCTION disconnected IS 'inherits';
COMMENT ON FUNCTION end_of_maybe_sent IS 'inherits';
COMMENT ON FUNCTION orphaned IS 'inherits';
COMMENT ON FUNCTION park IS 'inherits';
COMMENT ON FUNCTION batch_must_end IS 'inherits';
COMMENT ON FUNCTION is_in_use IS 'inherits';
COMMENT ON FUNCTION packed_filters IS 'inherits';
COMMENT ON FUNCTION free_finished IS 'inherits';
COMMENT ON FUNCTION is_out_of_time IS 'inherits';
COMMENT ON FUNCTION drop_chunks IS 'inherits';
COMMENT ON FUNCTION sweep_dropped_queues IS 'inherits';
