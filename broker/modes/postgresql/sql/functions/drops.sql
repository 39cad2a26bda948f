-- Messages that do not reach their session: the counts in its row, the sweep of expired messages,
-- and the ends of sessions (broker/modes/postgresql/inbox/writer/drops.hpp).

CREATE FUNCTION unix_ms(t timestamptz) RETURNS bigint LANGUAGE sql STABLE
  AS $$ SELECT (extract(epoch FROM t) * 1000)::bigint $$;

-- Adds to the counts of a locked session, whose row the caller writes. `full_count` and
-- `expired_count` were dropped in the database, and `others` by the session's owner for `reason`.
CREATE FUNCTION add_drops(s session, full_count bigint, expired_count bigint, others bigint,
                          reason text) RETURNS session LANGUAGE plpgsql AS $$
BEGIN
  IF full_count + expired_count + others = 0 THEN RETURN s; END IF;
  IF s.drops_queue IS DISTINCT FROM s.queue THEN
    s.drops_queue := s.queue; s.dropped := 0; s.overflowed := 0; s.expired := 0;
  END IF;
  s.dropped := s.dropped + full_count + expired_count + others;
  s.dropped_at := now();
  s.drop_reason := CASE WHEN others > 0 THEN reason WHEN full_count > 0 THEN 'queue_full'
                        ELSE 'expired' END;
  IF full_count > 0 THEN s.overflowed := s.overflowed + full_count; s.overflowed_at := now(); END IF;
  IF expired_count > 0 THEN s.expired := s.expired + expired_count; s.expired_at := now(); END IF;
  RETURN s;
END $$;

-- Writes the positions, sizes and drops of a locked session.
CREATE FUNCTION write_queue(s session) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  UPDATE session SET next = s.next, acked = s.acked, sent = s.sent, messages = s.messages,
      bytes = s.bytes, drops_queue = s.drops_queue, dropped = s.dropped, drop_reason = s.drop_reason,
      dropped_at = s.dropped_at, overflowed = s.overflowed, overflowed_at = s.overflowed_at,
      expired = s.expired, expired_at = s.expired_at
    WHERE id = s.id;
END $$;

-- A part of drop_queue(), before the chunks are deleted.
CREATE FUNCTION note_session_end(s session) RETURNS void LANGUAGE plpgsql AS $$
DECLARE lost bigint := s.messages;
BEGIN
  -- The client may have acknowledged a part of the first chunk.
  IF lost > 0 AND NOT EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN
    lost := lost - coalesce((SELECT greatest(s.acked - (c.last - c.count), 0) FROM chunk c
      WHERE c.queue = s.queue AND c.last > s.acked ORDER BY c.last LIMIT 1), 0);
  END IF;
  IF lost <= 0 AND NOT (s.stored AND s.client_id IS NOT NULL) THEN RETURN; END IF;
  IF s.drops_queue IS DISTINCT FROM s.queue THEN s.overflowed := 0; s.expired := 0; END IF;
  INSERT INTO ended_session VALUES (s.queue, name_of(s),
      CASE WHEN s.client_id IS NULL THEN 'no_members' WHEN s.expires <= now() THEN 'expired'
           WHEN s.deleted_queue = s.queue THEN 'deleted' ELSE 'clean_start' END,
      now(), greatest(lost, 0), s.overflowed, s.overflowed_at, s.expired, s.expired_at)
    ON CONFLICT DO NOTHING;
END $$;

-- An operator ends a session with a claim that looks like a clean start. This call precedes it.
CREATE FUNCTION note_deletion(n int, session_id uuid) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  UPDATE session SET deleted_queue = queue WHERE id = session_id AND stored;
  RETURN NULL;
END $$;

-- Part of sweep_expired(), for some chunks. Returns how many messages it has deleted. Each statement
-- needs a snapshot that is newer than the one before it.
CREATE FUNCTION delete_expired(queues bigint[], lasts bigint[], now_ms bigint) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE locked record; gone record;
BEGIN
  SELECT array_agg(s.id) AS ids, array_agg(u.queue) AS queues, array_agg(u.last) AS lasts,
      array_agg(s.unsent) AS unsents
    INTO locked FROM unnest(queues, lasts) u(queue, last),
      LATERAL (SELECT t.id, greatest(t.sent, t.acked) AS unsent FROM session t
               WHERE t.queue = u.queue AND t.node IS NULL AND t.stored FOR UPDATE SKIP LOCKED) s;
  IF locked.ids IS NULL THEN RETURN 0; END IF;
  WITH deleted AS (
    DELETE FROM chunk c
      USING unnest(locked.ids, locked.queues, locked.lasts, locked.unsents) u(id, queue, last, unsent)
      WHERE c.queue = ANY(ARRAY[u.queue]) AND c.last BETWEEN u.last AND u.last
        AND c.last - c.count >= u.unsent AND c.expires_ms + 0 <= now_ms
      RETURNING u.id, c.count, c.size)
  SELECT array_agg(d.id) AS ids, array_agg(d.count) AS counts, array_agg(d.size) AS sizes,
      coalesce(sum(d.count), 0)::bigint AS count, sum(d.size)::bigint AS size
    INTO gone FROM (SELECT id, sum(count) AS count, sum(size) AS size FROM deleted GROUP BY id) d;
  -- A chunk that the client has read in part stays in front.
  UPDATE session t SET messages = t.messages - u.count, bytes = t.bytes - u.size,
      (acked, sent) = (
        SELECT coalesce(f.front, t.acked), coalesce(f.front, t.sent)
        FROM (SELECT CASE WHEN t.sent <= t.acked THEN greatest(t.acked, coalesce(
                (SELECT c.last - c.count FROM chunk c WHERE c.queue = t.queue AND c.last > t.acked
                 ORDER BY c.last LIMIT 1), t.next)) END AS front OFFSET 0) f),
      drops_queue = t.queue, drop_reason = 'expired', dropped_at = now(), expired_at = now(),
      dropped = u.count + CASE WHEN t.drops_queue = t.queue THEN t.dropped ELSE 0 END,
      expired = u.count + CASE WHEN t.drops_queue = t.queue THEN t.expired ELSE 0 END,
      overflowed = CASE WHEN t.drops_queue = t.queue THEN t.overflowed ELSE 0 END
    FROM unnest(gone.ids, gone.counts, gone.sizes) u(id, count, size) WHERE t.id = ANY(ARRAY[u.id]);
  PERFORM count_bytes(-gone.size);
  RETURN gone.count;
END $$;

-- Looks at up to `most` expired chunks or 8 MiB, and deletes those that offline sessions and groups have
-- never sent. It waits for no lock. What it has to skip is seen again in the next pass over the index.
CREATE FUNCTION sweep_expired(most int, OUT removed bigint, OUT more bool) LANGUAGE plpgsql AS $$
DECLARE
  place expiry_sweep; seen record; reached int := 0; slice_end int;
  now_ms bigint := unix_ms(now()); step_bytes constant int := 8 << 20;
BEGIN
  removed := 0; more := false;
  SELECT * INTO place FROM expiry_sweep;
  SELECT array_agg(k.expires_ms) AS expiries, array_agg(k.queue) AS queues, array_agg(k.last) AS lasts,
      count(*)::int AS count, coalesce(sum(k.size), 0) AS size INTO seen
    FROM (SELECT x.*, sum(x.size) OVER (ROWS UNBOUNDED PRECEDING) - x.size AS bytes_before FROM (
          SELECT c.expires_ms, c.queue, c.last, length(c.messages) AS size FROM chunk c
          WHERE c.expires_ms < 9223372036854775807 AND c.expires_ms <= now_ms
            AND (c.expires_ms, c.queue, c.last) > (place.expires_ms, place.queue, place.last)
          ORDER BY c.expires_ms, c.queue, c.last LIMIT most) x) k
    WHERE k.bytes_before < step_bytes;
  IF seen.count = 0 AND place.queue = 0 THEN RETURN; END IF;
  PERFORM FROM expiry_sweep e WHERE (e.expires_ms, e.queue, e.last)
    = (place.expires_ms, place.queue, place.last) FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN RETURN; END IF;  -- another node is sweeping

  WHILE reached < seen.count LOOP
    slice_end := end_of_slice(reached, seen.count);
    removed := removed + delete_expired(seen.queues[reached + 1 : slice_end],
                                        seen.lasts[reached + 1 : slice_end], now_ms);
    reached := slice_end;
    IF removed > 0 AND is_out_of_time() THEN more := true; RETURN; END IF;
  END LOOP;

  IF seen.count = most OR seen.size >= step_bytes THEN
    UPDATE expiry_sweep SET expires_ms = seen.expiries[seen.count], queue = seen.queues[seen.count],
      last = seen.lasts[seen.count];
    more := removed > 0;
  ELSIF place.queue <> 0 THEN
    UPDATE expiry_sweep SET expires_ms = 0, queue = 0, last = 0;
  END IF;
EXCEPTION WHEN OTHERS THEN
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  -- A damaged chunk cannot be deleted. This pass continues with what has expired recently.
  removed := 0; more := false;
  UPDATE expiry_sweep SET expires_ms = now_ms - 10000, queue = -1, last = 0;
END $$;

-- Adds the drops of connected sessions to their rows, and to those of their groups. Unless `most` is 0,
-- it also sweeps expired messages and takes ended sessions.
-- Returns whether work is left; the number of expired messages; then the columns of each ended session.
CREATE FUNCTION settle_drops(n int, ids uuid[], queues bigint[], counts bigint[], reasons text[],
                             most int) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  result_bytes_max constant int := 65536;
  c record; s session; e ended_session; swept record; result bytea := ''; taken bigint[] := '{}';
  has_group bool := false;
BEGIN
  FOR c IN SELECT * FROM unnest(ids, queues, counts, reasons) u(id, queue, count, reason) LOOP
    SELECT * INTO s FROM session WHERE id = c.id FOR UPDATE;
    IF s.queue = c.queue OR FOUND AND s.client_id IS NULL THEN
      has_group := has_group OR s.client_id IS NULL;
      PERFORM write_queue(add_drops(s, 0, 0, c.count, c.reason));
    END IF;
  END LOOP;
  -- Publishers wait for the row of a group, so the sweep is left to the next call.
  IF most = 0 OR has_group THEN RETURN int4send((most > 0)::int) || int8send(0); END IF;
  swept := sweep_expired(most);
  FOR e IN SELECT * FROM ended_session ORDER BY queue LIMIT most FOR UPDATE SKIP LOCKED LOOP
    taken := taken || e.queue;
    result := result || (int4send(coalesce(length(e.client_id), 0)) || coalesce(e.client_id, '')
      || int4send(length(e.reason)) || convert_to(e.reason, 'UTF8')
      || int8send(e.messages) || int8send(unix_ms(e.ended_at))
      || int8send(e.overflowed) || int8send(coalesce(unix_ms(e.overflowed_at), 0))
      || int8send(e.expired) || int8send(coalesce(unix_ms(e.expired_at), 0)));
    EXIT WHEN length(result) >= result_bytes_max;
  END LOOP;
  IF cardinality(taken) > 0 THEN DELETE FROM ended_session WHERE queue = ANY(taken); END IF;
  RETURN int4send((swept.more OR cardinality(taken) = most OR length(result) >= result_bytes_max)::int)
    || int8send(swept.removed) || result;
END $$;

-- Whether settle_drops() has anything to sweep within a second. Nodes without drops call it only then.
CREATE FUNCTION has_drops_to_settle() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE soon_ms bigint := unix_ms(now()) + 1000;
BEGIN
  RETURN EXISTS (SELECT FROM ended_session)
    OR EXISTS (SELECT FROM chunk WHERE expires_ms < 9223372036854775807 AND expires_ms <= soon_ms)
    OR EXISTS (SELECT FROM expiry_sweep WHERE queue <> 0);
END $$;

COMMENT ON FUNCTION unix_ms IS 'inherits';
COMMENT ON FUNCTION add_drops IS 'inherits';
COMMENT ON FUNCTION write_queue IS 'inherits';
COMMENT ON FUNCTION note_session_end IS 'inherits';
COMMENT ON FUNCTION delete_expired IS 'inherits';
