-- Messages that a connected client may not receive now (broker/session/connect/withheld.hpp).
--
-- Its owner copies them into chunks under the negated number of the queue, and only then reports that
-- it has passed them. Such a chunk begins at the position that its first message had in the inbox.
-- They return when a subscription resumes, and when the session goes offline or gets another owner.
-- They get positions at the end of the inbox, and the unsent messages move behind them.

CREATE FUNCTION set_aside(n int, queues bigint[], firsts bigint[], counts int[], packs bytea[],
                          expiries bigint[]) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO chunk(queue, last, expires_ms, count, size, messages)
    SELECT -u.queue, u.first + u.count, u.expires_ms, u.count, length(u.pack), u.pack
      FROM unnest(queues, firsts, counts, packs, expiries) u(queue, first, count, pack, expires_ms);
  PERFORM count_bytes(sum(length(pack))) FROM unnest(packs) pack;
  RETURN NULL;
END $$;

CREATE FUNCTION has_withheld(s session) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  IF NOT s.stored OR s.next = 0 THEN RETURN false; END IF;
  RETURN EXISTS (SELECT FROM chunk WHERE queue = -s.queue);
END $$;

-- The owner has failed before it reported its progress, so the inbox still has the last of them.
CREATE FUNCTION drop_unreported_copies(s session) RETURNS void LANGUAGE plpgsql AS $$
DECLARE passed bigint := greatest(s.acked, s.released); freed bigint;
BEGIN
  WITH gone AS (DELETE FROM chunk WHERE queue = -s.queue AND last > passed AND last - count >= passed
                RETURNING size)
    SELECT sum(size) INTO freed FROM gone;
  IF freed > 0 THEN PERFORM count_bytes(-freed); END IF;
END $$;

-- Makes a chunk begin at this position. The part before it keeps all the bytes, because its owner frees
-- it by the size that it knows. The caller writes the row.
CREATE FUNCTION cut_inbox(s session, cut bigint) RETURNS session LANGUAGE plpgsql AS $$
DECLARE k chunk; head chunk; skipped int := 0;
BEGIN
  SELECT * INTO k FROM chunk WHERE queue = s.queue AND last > cut ORDER BY last LIMIT 1;
  IF NOT FOUND OR k.last - k.count >= cut THEN RETURN s; END IF;
  head := k; head.last := cut; head.count := k.count - (k.last - cut);
  FOR i IN 1 .. head.count LOOP skipped := (read_delivery(k.messages, skipped)).at; END LOOP;
  UPDATE chunk SET count = count - head.count, size = size - skipped, messages = substr(messages, skipped + 1)
    WHERE queue = k.queue AND last = k.last;
  IF cut > s.acked THEN
    INSERT INTO chunk SELECT (head).*;
    s.bytes := s.bytes + k.size;
  ELSE
    s.messages := s.messages - head.count;
  END IF;
  s.bytes := s.bytes - skipped;
  PERFORM count_bytes(CASE WHEN cut > s.acked THEN k.size ELSE 0 END - skipped);
  RETURN s;
END $$;

-- The positions that the last release has reported as finished (session_link::pack_resume_state()).
CREATE FUNCTION finished_positions(s session) RETURNS int8multirange LANGUAGE plpgsql AS $$
DECLARE has_resume_state constant int := 16; resume bytea := s.resume || '';
BEGIN
  IF s.flags & has_resume_state = 0 OR length(resume) < 5 THEN RETURN NULL; END IF;
  RETURN (SELECT range_agg(int8range(least(first, behind), behind))
          FROM generate_series(5, least(5 + 16 * (little_endian_int(resume, 1) - 1), length(resume) - 16), 16) at,
            LATERAL (SELECT bit_or(get_byte(resume, at + i)::bigint << 8 * i) AS first,
                            bit_or(get_byte(resume, at + 8 + i)::bigint << 8 * i) AS behind
                     FROM generate_series(0, 7) i) r);
END $$;

-- Deletes the finished messages from the chunks that are about to move, since only their positions say
-- that they are. The caller writes the row.
CREATE FUNCTION drop_finished(s session, cut bigint) RETURNS session LANGUAGE plpgsql AS $$
DECLARE done int8multirange := finished_positions(s); k chunk; kept bytea[]; pack bytea; at int; behind int;
BEGIN
  IF NOT coalesce(upper(done) > cut, false) THEN RETURN s; END IF;
  FOR k IN SELECT * FROM chunk WHERE queue = s.queue AND last > cut AND origin IS NULL
      AND done && int8range(last - count, last) LOOP
    kept := '{}'; at := 0; pack := k.messages || '';
    IF NOT done @> int8range(k.last - k.count, k.last) THEN
      FOR i IN REVERSE k.count .. 1 LOOP
        behind := (read_delivery(pack, at)).at;
        IF NOT done @> (k.last - i) THEN kept := kept || substr(pack, at + 1, behind - at); END IF;
        at := behind;
      END LOOP;
    END IF;
    pack := coalesce((SELECT string_agg(m, '') FROM unnest(kept) m), '');
    IF cardinality(kept) = 0 THEN
      DELETE FROM chunk WHERE queue = k.queue AND last = k.last;
    ELSE
      UPDATE chunk SET count = cardinality(kept), size = length(pack), messages = pack
        WHERE queue = k.queue AND last = k.last;
    END IF;
    s.messages := s.messages - k.count + cardinality(kept);
    s.bytes := s.bytes - k.size + length(pack);
    PERFORM count_bytes(length(pack) - k.size);
  END LOOP;
  RETURN s;
END $$;

-- For a locked session. The messages from position `unsent` on follow the returning ones, except those
-- of groups. The limit keeps the call within its timeout: beyond it the order is lost, and the next call
-- moves the rest. A former user's messages also keep their positions, by which they are recognized.
CREATE FUNCTION move_withheld(before session, unsent bigint) RETURNS session LANGUAGE plpgsql AS $$
DECLARE s session := cut_inbox(before, unsent); moved record; chunks_max constant int := 50000;
BEGIN
  IF s.inherited_queue = s.queue AND s.inherited_end > unsent
      OR EXISTS (SELECT FROM chunk WHERE queue = s.queue AND last > unsent OFFSET chunks_max - 1)
      OR EXISTS (SELECT FROM chunk WHERE queue = -s.queue OFFSET chunks_max) THEN
    unsent := s.next;
  END IF;
  s := drop_finished(s, unsent);
  WITH returned AS (
    UPDATE chunk c SET queue = s.queue, last = s.next + k.through
      FROM (SELECT queue, last, sum(count) OVER (ORDER BY queue, last) AS through
            FROM ((SELECT queue, last, count FROM chunk WHERE queue = -s.queue ORDER BY last LIMIT chunks_max)
                  UNION ALL
                  SELECT queue, last, count FROM chunk
                    WHERE queue = s.queue AND last > unsent AND origin IS NULL) u) k
      WHERE c.queue = ANY(ARRAY[k.queue]) AND c.last BETWEEN k.last AND k.last
      RETURNING c.count, c.size, k.queue < 0 AS is_back)
  SELECT coalesce(sum(count), 0) AS positions, coalesce(sum(count) FILTER (WHERE is_back), 0) AS messages,
    coalesce(sum(size) FILTER (WHERE is_back), 0) AS bytes INTO moved FROM returned;
  s.next := s.next + moved.positions;
  s.messages := s.messages + moved.messages;
  s.bytes := s.bytes + moved.bytes;
  UPDATE session SET next = s.next, messages = messages + s.messages - before.messages,
      bytes = bytes + s.bytes - before.bytes
    WHERE id = s.id;
  RETURN s;
END $$;

CREATE FUNCTION has_qos2(of_queue bigint, first bigint, behind bigint) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE k record; at int;
BEGIN
  FOR k IN SELECT count, messages FROM chunk WHERE queue = of_queue AND last > first AND origin IS NULL
      AND last - count < behind ORDER BY last LOOP
    at := 0;
    FOR i IN 1 .. k.count LOOP
      IF get_byte(k.messages, at) & 3 = 2 THEN RETURN true; END IF;
      IF i < k.count THEN at := (read_delivery(k.messages, at)).at; END IF;
    END LOOP;
  END LOOP;
  RETURN false;
END $$;

-- For a locked session without a client. After a crash, any message may have been sent. A new position
-- would repeat it, which only QoS 2 forbids.
CREATE FUNCTION return_withheld(s session) RETURNS session LANGUAGE plpgsql AS $$
BEGIN
  IF s.flags & flag_sent_is_estimate() <> 0 AND coalesce(length(s.resume), 0) = 0
      AND NOT has_qos2(s.queue, s.acked, s.sent) THEN
    s := move_withheld(s, s.acked);
  ELSE
    s := move_withheld(s, greatest(s.sent, s.acked));
  END IF;
  s.acked := greatest(s.acked, (SELECT last - count FROM chunk WHERE queue = s.queue AND last > s.acked
                                ORDER BY last LIMIT 1));
  s.sent := greatest(s.sent, s.acked);
  RETURN s;
END $$;

-- Returns where it has cut the inbox, its end, and whether more is left aside.
CREATE FUNCTION return_to_owner(owner_id uuid, owner_claim bigint, reported bigint, reached bigint,
                                unsent bigint) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE before session; s session; cut bigint := reached;
BEGIN
  SELECT * INTO before FROM session WHERE id = owner_id AND claim = owner_claim FOR UPDATE;
  IF NOT FOUND OR NOT has_withheld(before) THEN RETURN int8send(0) || int8send(0) || int8send(0); END IF;
  before.acked := reported;
  IF reached < unsent AND has_qos2(before.queue, reached, unsent) THEN cut := unsent; END IF;
  s := move_withheld(before, cut);
  -- They are no growth of the queue.
  UPDATE session SET base_messages = base_messages + greatest(s.messages - before.messages, 0),
      base_bytes = base_bytes + greatest(s.bytes - before.bytes, 0)
    WHERE id = s.id;
  RETURN int8send(cut) || int8send(s.next) || int8send(has_withheld(s)::int);
END $$;

-- For owners. The sessions that it has not reached in time have no result.
CREATE FUNCTION return_aside(n int, ids uuid[], claims bigint[], acks bigint[], positions bigint[],
                             unsents bigint[])
RETURNS bytea LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE result bytea := ''; began timestamptz;
BEGIN
  PERFORM FROM session WHERE id = ANY(ids) ORDER BY id FOR UPDATE;
  began := clock_timestamp();
  FOR i IN 1 .. cardinality(ids) LOOP
    result := result || return_to_owner(ids[i], claims[i], acks[i], positions[i], unsents[i]);
    EXIT WHEN clock_timestamp() > began + interval '100 ms';  -- other clients' claims are waiting
  END LOOP;
  RETURN result;
END $$;

COMMENT ON FUNCTION return_to_owner IS 'inherits';
COMMENT ON FUNCTION finished_positions IS 'inherits';
COMMENT ON FUNCTION drop_finished IS 'inherits';
COMMENT ON FUNCTION cut_inbox IS 'inherits';
COMMENT ON FUNCTION move_withheld IS 'inherits';
COMMENT ON FUNCTION has_qos2 IS 'inherits';
COMMENT ON FUNCTION has_withheld IS 'inherits';
COMMENT ON FUNCTION drop_unreported_copies IS 'inherits';
COMMENT ON FUNCTION return_withheld IS 'inherits';
