-- Messages that a connected client may not receive now (broker/session/connect/withheld.hpp).
--
-- Its owner copies them into chunks under the negated number of the queue, and only then reports that
-- it has passed them. Such a chunk begins at the position that its first message had in the inbox.
-- They return to the end of the inbox when the session goes offline or gets another owner.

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

-- For a locked session. The limit keeps the call within its timeout; the next one moves the rest.
CREATE FUNCTION return_withheld(s session) RETURNS session LANGUAGE plpgsql AS $$
DECLARE moved record; chunks_max constant int := 50000;
BEGIN
  WITH returned AS (
    UPDATE chunk c SET queue = s.queue, last = s.next + k.through
      FROM (SELECT queue, last, sum(count) OVER (ORDER BY last) AS through FROM chunk
            WHERE queue = -s.queue ORDER BY last LIMIT chunks_max) k
      WHERE c.queue = ANY(ARRAY[k.queue]) AND c.last BETWEEN k.last AND k.last RETURNING c.count, c.size)
  SELECT sum(count) AS messages, sum(size) AS bytes INTO moved FROM returned;
  s.next := s.next + moved.messages;
  s.messages := s.messages + moved.messages;
  s.bytes := s.bytes + moved.bytes;
  UPDATE session SET next = s.next, messages = messages + moved.messages, bytes = bytes + moved.bytes
    WHERE id = s.id;
  RETURN s;
END $$;

COMMENT ON FUNCTION has_withheld IS 'inherits';
COMMENT ON FUNCTION drop_unreported_copies IS 'inherits';
COMMENT ON FUNCTION return_withheld IS 'inherits';
