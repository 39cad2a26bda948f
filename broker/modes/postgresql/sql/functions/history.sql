-- The history of clients (broker/modes/postgresql/admin/database_history.hpp).

-- Can be repeated. An event counts with 200 bytes for its row and its index entries; one that
-- replaces another has the same size.
CREATE FUNCTION write_history(clients uuid[], times bigint[], levels int[], messages uuid[], events bytea[])
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  PERFORM FROM history_size FOR UPDATE;
  -- The sum corrects itself after a TRUNCATE.
  IF (SELECT max(at_us + 0) FROM history) IS NULL THEN UPDATE history_size SET bytes = 0; END IF;
  WITH written AS (
    INSERT INTO history AS h
      SELECT DISTINCT ON (u.client, u.level, u.at_us) u.client, u.at_us, u.level, u.message, u.event
        FROM unnest(clients, times, levels, messages, events) WITH ORDINALITY
          u(client, at_us, level, message, event, number)
        ORDER BY u.client, u.level, u.at_us, u.number DESC
      ON CONFLICT (client, level, at_us) DO UPDATE SET event = excluded.event, message = excluded.message
      RETURNING CASE WHEN h.xmax = 0 THEN length(h.event) + 200 ELSE 0 END AS size)
  UPDATE history_size SET bytes = bytes + (SELECT coalesce(sum(size), 0) FROM written);
END $$;

-- Deletes the oldest events while they are too old or too many. Returns whether work is left.
CREATE FUNCTION trim_history(before_us bigint, bytes_max bigint) RETURNS bool
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  step constant int := 5000; excess bigint; freed bigint := 0; seen int := 0; through bigint; e record;
BEGIN
  IF (SELECT bytes FROM history_size) <= bytes_max
    AND coalesce((SELECT min(at_us + 0) FROM history), before_us) >= before_us THEN RETURN false; END IF;
  SELECT bytes - bytes_max INTO excess FROM history_size FOR UPDATE;
  FOR e IN SELECT at_us, length(event) + 200 AS size FROM history ORDER BY at_us + 0 LIMIT step LOOP
    EXIT WHEN e.at_us >= before_us AND freed >= excess;
    through := e.at_us; freed := freed + e.size; seen := seen + 1;
  END LOOP;
  WITH deleted AS (DELETE FROM history WHERE at_us + 0 <= through RETURNING length(event) + 200 AS size)
  SELECT coalesce(sum(size), 0) INTO freed FROM deleted;
  UPDATE history_size SET bytes = CASE WHEN (SELECT max(at_us + 0) FROM history) IS NULL THEN 0 ELSE bytes - freed END;
  RETURN seen = step;
END $$;

-- The last `most` of each level.
CREATE FUNCTION history_of_client(id uuid, since_us bigint, before_us bigint, most int, level_max int)
RETURNS SETOF bytea LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY SELECT k.event FROM generate_series(0, level_max) l,
    LATERAL (SELECT h.event FROM history h WHERE h.client = id AND h.level = l
               AND h.at_us >= since_us AND h.at_us < before_us ORDER BY h.at_us DESC LIMIT most) k;
END $$;

CREATE FUNCTION history_of_message(id uuid, since_us bigint, before_us bigint, most int)
RETURNS SETOF bytea LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY SELECT h.event FROM history h
    WHERE h.message = id AND h.at_us >= since_us AND h.at_us < before_us ORDER BY h.at_us DESC LIMIT most;
END $$;

-- In the order of `ids`; NULL for a session that has ended.
CREATE FUNCTION client_ids_of(ids uuid[]) RETURNS SETOF bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY SELECT (SELECT s.client_id FROM session s WHERE s.id = u.id)
    FROM unnest(ids) WITH ORDINALITY u(id, number) ORDER BY u.number;
END $$;

-- Takes the counts of what the database has dropped out of the sessions' rows, so that later drops
-- do not move them to a later time. It waits for no lock: a locked row has an empty reason.
CREATE FUNCTION take_stored_drops(ids uuid[])
RETURNS TABLE(client bytea, reason text, lost bigint, last_us bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE session_id uuid; s session;
BEGIN
  FOR session_id, client IN SELECT t.id, t.client_id FROM session t
      WHERE t.id = ANY(ids) AND t.drops_queue = t.queue AND t.overflowed + t.expired > 0 LOOP
    SELECT * INTO s FROM session t WHERE t.id = session_id AND t.drops_queue = t.queue FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN reason := ''; RETURN NEXT; CONTINUE; END IF;
    UPDATE session SET overflowed = 0, expired = 0 WHERE id = session_id;
    -- The time is a part of an event's key, so the two must differ.
    RETURN QUERY SELECT client, d.why, d.n, d.us FROM (VALUES
      ('queue_full', s.overflowed, unix_ms(s.overflowed_at) * 1000),
      ('expired', s.expired, unix_ms(s.expired_at) * 1000 + 1)) d(why, n, us) WHERE d.n > 0;
  END LOOP;
END $$;
