-- Sessions whose rows cause errors (broker/modes/postgresql/inbox/store/fault_search.hpp).

CREATE FUNCTION is_data_error(state text) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  -- The same classes as in broker/modes/postgresql/client/errors.cpp.
  RETURN state IN ('58030', '58P01') OR left(state, 2) NOT IN
    ('08', '0A', '25', '28', '3D', '3F', '40', '42', '53', '55', '57', '58', 'DN');
END $$;

-- Around a write that is only a trial.
CREATE FUNCTION roll_back(result bytea) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  RAISE 'the trial has succeeded, and is rolled back' USING ERRCODE = 'DN004';
END $$;

-- Reads and writes the rows of a session as a connection would, and leaves no change. Without an
-- id it uses a new session: an error then does not belong to any session.
CREATE FUNCTION exercise_session(session_id uuid DEFAULT NULL, read_from bigint DEFAULT 0)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE s session; number bigint := nextval('claim_number'); other uuid := gen_random_uuid();
BEGIN
  IF session_id IS NULL THEN
    session_id := gen_random_uuid();
    INSERT INTO session(id, queue, stored, client_id, user_name)
      VALUES (session_id, number, true, '', '');
  END IF;
  UPDATE session SET next = next + 1 WHERE id = session_id RETURNING * INTO s;
  INSERT INTO chunk(queue, last, expires_ms, count, size, messages)
    VALUES (s.queue, s.next, 0, 1, 1, decode('00', 'hex'));
  INSERT INTO subscription(key, session, queue, options, identifier, filter)
    VALUES (other, s.id, s.queue, 0, 0, '');
  INSERT INTO received(queue, packet, through) VALUES (s.queue, -1, other);
  INSERT INTO mail(node, kind) VALUES (0, 0);
  PERFORM read_chunks(s.queue, greatest(read_from, s.acked), 256);
  DELETE FROM chunk WHERE queue = s.queue AND last = s.next;
  DELETE FROM subscription WHERE key = other;
  DELETE FROM received WHERE queue = s.queue AND packet = -1;
  DELETE FROM session WHERE id = s.id;
  PERFORM roll_back(NULL);
EXCEPTION WHEN SQLSTATE 'DN004' THEN
END $$;

-- Reads up to `most` chunks and their bodies, and stops after 1 MiB.
CREATE FUNCTION read_chunks(of_queue bigint, after bigint, most int) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE k record; bytes bigint := 0;
BEGIN
  FOR k IN SELECT messages, body FROM chunk WHERE queue = of_queue AND last > after
      ORDER BY last LIMIT most LOOP
    bytes := bytes
      + length(k.messages || coalesce((SELECT b.message FROM body b WHERE b.id = k.body), ''));
    EXIT WHEN bytes > 1 << 20;
  END LOOP;
END $$;

-- Part of load_sessions(). Raises the error that a client would meet after its CONNACK, as far as
-- that is known or cheap to find. A session that has failed before and works now is no longer listed.
CREATE FUNCTION verify_sessions(ids uuid[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE s record; f failed_session; any_failed bool := EXISTS (SELECT FROM failed_session);
BEGIN
  FOR s IN SELECT t.id, t.queue, t.acked FROM unnest(ids) u(id)
      JOIN session t ON t.id = ANY(ARRAY[u.id])
      WHERE t.expires IS NULL AND (any_failed OR t.messages > 0) LOOP
    -- A slice, so that a batch of large messages is not read twice.
    PERFORM substr(messages, 1, 1) FROM chunk WHERE queue = s.queue AND last > s.acked
      ORDER BY last LIMIT 1;
    CONTINUE WHEN NOT any_failed;
    SELECT * INTO f FROM failed_session WHERE id = s.id;
    CONTINUE WHEN NOT FOUND;
    PERFORM exercise_session(s.id, f.at);
    DELETE FROM failed_session WHERE id = s.id;
  END LOOP;
END $$;

-- Lists a session as failed. One that node `n` owns may be given by its queue alone. `client` is
-- NULL for a shared subscription, and if the row is unreadable and `known_name` is empty.
CREATE FUNCTION note_failure(n int, session_id uuid, of_queue bigint, read_from bigint,
                             known_name bytea, why text, OUT client bytea, OUT label bytea,
                             OUT is_news bool)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE s record; found_queue bigint;
BEGIN
  BEGIN
    IF of_queue > 0 THEN
      session_id := coalesce((SELECT id FROM session WHERE node = n AND queue = of_queue), session_id);
    END IF;
    SELECT queue, client_id INTO s FROM session WHERE id = session_id;
    found_queue := s.queue; client := s.client_id;
    IF client IS NULL THEN SELECT filter INTO label FROM subscription WHERE queue = s.queue LIMIT 1; END IF;
  EXCEPTION WHEN OTHERS THEN
    IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  END;
  client := coalesce(client, nullif(known_name, ''));
  label := substr(coalesce(client, label, convert_to(session_id::text, 'UTF8')), 1, 256);
  is_news := NOT EXISTS (SELECT FROM failed_session f
    WHERE f.id = session_id AND f.error = why AND f.noted > now() - interval '1 min');
  IF is_news OR read_from > 0 THEN
    INSERT INTO failed_session AS f VALUES (session_id, found_queue, read_from, label, why)
      ON CONFLICT (id) DO UPDATE SET queue = found_queue, error = why, noted = now(),
        at = CASE WHEN read_from > 0 THEN read_from ELSE f.at END;
  END IF;
END $$;

-- In place of a release() that has failed. Changes only the session's row, as if its owner had been
-- expelled.
CREATE FUNCTION abandon(n int, session_id uuid, held_claim bigint, keeps_will bool) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE s session;
BEGIN
  SELECT * INTO s FROM session WHERE id = session_id AND claim = held_claim AND node = n FOR UPDATE;
  IF NOT FOUND THEN RETURN NULL; END IF;
  IF NOT keeps_will THEN s.will := NULL; END IF;
  s.presence := NULL;
  s := orphaned(s);
  INSERT INTO mail(node, kind, sessions) SELECT w, ascii('f'), ARRAY[s.id] FROM unnest(s.waiting) w;
  UPDATE session SET node = NULL, waiting = NULL, presence = NULL, sent = s.sent, flags = s.flags,
      expires = s.expires, will = s.will, former_will = NULL, will_due = s.will_due,
      due = nullif(CASE WHEN s.will IS NULL THEN s.expires ELSE s.will_due END, 'infinity')
    WHERE id = s.id;
  RETURN NULL;
END $$;

CREATE FUNCTION failed_sessions(most int) RETURNS TABLE(name bytea, error text)
LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT f.name, f.error FROM failed_session f ORDER BY f.id LIMIT most;
END $$;

-- Part of sweep(). Removes the failed sessions that have ended from the list. A shared subscription
-- is never loaded, so it leaves the list when its error, which is noted once a minute, has stopped.
CREATE FUNCTION sweep_failed_sessions() RETURNS void LANGUAGE plpgsql AS $$
DECLARE f failed_session;
BEGIN
  FOR f IN SELECT * FROM failed_session ORDER BY random() LIMIT 20 FOR UPDATE SKIP LOCKED LOOP
    BEGIN
      DELETE FROM failed_session WHERE id = f.id AND CASE
        WHEN f.queue IS NULL THEN f.noted < now() - interval '10 min'
        ELSE NOT EXISTS (SELECT FROM session s WHERE s.id = f.id AND s.queue = f.queue
          AND (s.client_id IS NOT NULL OR f.noted > now() - interval '3 min')) END;
    EXCEPTION WHEN OTHERS THEN
      IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
    END;
  END LOOP;
END $$;

COMMENT ON FUNCTION is_data_error IS 'inherits';
COMMENT ON FUNCTION read_chunks IS 'inherits';
COMMENT ON FUNCTION verify_sessions IS 'inherits';
COMMENT ON FUNCTION sweep_failed_sessions IS 'inherits';
