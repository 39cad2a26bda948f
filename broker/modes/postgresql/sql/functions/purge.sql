-- Removes the messages of a revoked subscription from an inbox, when its session goes offline.
-- This only frees their room: the next owner filters whatever is left (cursor::keep_only).

CREATE FUNCTION little_endian_int(bytes bytea, at int) RETURNS int LANGUAGE sql IMMUTABLE AS $$
  SELECT get_byte(bytes, at) + get_byte(bytes, at + 1) * 256 + get_byte(bytes, at + 2) * 65536
    + get_byte(bytes, at + 3) * 16777216 $$;

-- Reads the delivery at offset `at` of a chunk (broker/modes/postgresql/inbox/store/pack.cpp).
-- A relabeled point-to-point message gets an empty topic, which every session wants.
CREATE FUNCTION read_delivery(pack bytea, INOUT at int, OUT topic text) LANGUAGE plpgsql AS $$
DECLARE
  has_identifiers constant int := 8; has_expiry constant int := 8; has_properties constant int := 16;
  is_relabeled_p2p constant int := 64; flags int;
BEGIN
  at := at + CASE WHEN get_byte(pack, at) & has_identifiers = 0 THEN 1
                  ELSE 5 + little_endian_int(pack, at + 1) END;
  flags := get_byte(pack, at);
  at := at + 1 + 8 * (flags & has_expiry <> 0)::int + 4 * (flags & has_properties <> 0)::int;
  topic := encode(substr(pack, at + 7, get_byte(pack, at + 4) * 256 + get_byte(pack, at + 5)), 'escape');
  IF flags & is_relabeled_p2p <> 0 THEN topic := ''; END IF;
  at := at + 4 + little_endian_int(pack, at);
END $$;

CREATE FUNCTION matches_any(filters text[], topic text) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE levels text[] := string_to_array(topic, '/'); filter text; wanted text[];
BEGIN
  <<candidates>>
  FOREACH filter IN ARRAY filters LOOP
    wanted := string_to_array(filter, '/');
    CONTINUE WHEN starts_with(topic, '$') AND wanted[1] IN ('+', '#');
    FOR i IN 1 .. cardinality(wanted) LOOP
      IF wanted[i] = '#' THEN RETURN true; END IF;
      CONTINUE candidates WHEN i > cardinality(levels) OR wanted[i] NOT IN ('+', levels[i]);
    END LOOP;
    IF cardinality(wanted) = cardinality(levels) THEN RETURN true; END IF;
  END LOOP;
  RETURN false;
END $$;

-- The runs of unacknowledged messages that a filter matches, each as a chunk of its own. When the
-- time is up, all the rest is one run.
CREATE FUNCTION matching_runs(k chunk, acked bigint, filters text[]) RETURNS chunk[]
LANGUAGE plpgsql AS $$
DECLARE
  pack bytea := k.messages || coalesce((SELECT message FROM body WHERE id = k.body), '');
  runs chunk[] := '{}'; run chunk := k; d record; at int := 0; run_at int := 0;
  topic text; is_wanted bool;
BEGIN
  run.count := 0; run.body := NULL;
  FOR remaining IN REVERSE k.count .. 1 LOOP
    d := read_delivery(pack, at);
    IF d.topic IS DISTINCT FROM topic THEN
      IF is_out_of_time() THEN run.count := run.count + remaining; at := length(pack); EXIT; END IF;
      topic := d.topic;
      is_wanted := topic = '' OR matches_any(filters, topic);
    END IF;
    IF is_wanted AND k.last - remaining >= acked THEN
      run.count := run.count + 1;
    ELSE
      IF run.count > 0 THEN
        run.last := k.last - remaining; run.size := at - run_at;
        run.messages := substr(pack, run_at + 1, run.size);
        runs := array_append(runs, run);
      END IF;
      run.count := 0; run_at := d.at;
    END IF;
    at := d.at;
  END LOOP;
  IF run.count = 0 THEN RETURN runs; END IF;
  run.last := k.last; run.size := at - run_at; run.messages := substr(pack, run_at + 1, run.size);
  RETURN array_append(runs, run);
END $$;

-- For a locked session without an owner. The caller writes the row.
CREATE FUNCTION purge_inbox(before session) RETURNS session LANGUAGE plpgsql AS $$
DECLARE
  s session := before; k chunk; runs chunk[]; run chunk; filters text[]; lost bigint := 0;
BEGIN
  IF EXISTS (SELECT FROM failed_session WHERE id = s.id) THEN RETURN s; END IF;
  filters := ARRAY(SELECT regexp_replace(encode(b.filter, 'escape'),
                                         '^([$]withheld/[^/]+/)?([$]share/[^/]+/)?', '')
                   FROM subscription b WHERE b.queue = s.queue)
    || ('+/p2p/' || encode(s.client_id, 'escape'));
  FOR k IN SELECT * FROM chunk c WHERE c.queue = s.queue AND c.last > s.acked ORDER BY c.last LOOP
    EXIT WHEN is_out_of_time();
    runs := matching_runs(k, s.acked, filters);
    CONTINUE WHEN (runs[1]).count = least(k.count, k.last - s.acked);
    DELETE FROM chunk c WHERE c.queue = k.queue AND c.last = k.last;
    s.messages := s.messages - k.count; s.bytes := s.bytes - k.size;
    lost := lost + least(k.count, k.last - s.acked);
    FOREACH run IN ARRAY runs LOOP
      INSERT INTO chunk SELECT (run).*;
      s.messages := s.messages + run.count; s.bytes := s.bytes + run.size;
      lost := lost - run.count;
    END LOOP;
  END LOOP;
  PERFORM count_bytes(s.bytes - before.bytes);
  s.acked := greatest(s.acked, coalesce((SELECT c.last - c.count FROM chunk c
    WHERE c.queue = s.queue AND c.last > s.acked ORDER BY c.last LIMIT 1), s.next));
  s.sent := greatest(s.sent, s.acked);
  -- A node counts and logs them. The row has no client_id, because the session has not ended.
  IF lost > 0 THEN
    INSERT INTO ended_session(queue, reason, messages, overflowed, expired)
      VALUES (nextval('claim_number'), 'purged ' || encode(s.client_id, 'hex'), lost, 0, 0);
  END IF;
  RETURN s;
EXCEPTION WHEN OTHERS THEN
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  RETURN before;  -- a damaged chunk must not fail the release
END $$;

-- Whether append() may do the purge that the sweep has yet to do. Messages of a group that the session
-- has left must return to it first, which needs the group's lock.
CREATE FUNCTION may_purge_early(flags int) RETURNS bool LANGUAGE sql IMMUTABLE
  AS $$ SELECT flags & (flag_awaits_purge() | flag_has_left_group()) = flag_awaits_purge() $$;

-- Part of append(), for such a session if it is offline and has no room. The new chunk may also have
-- messages of the lost subscription, so the queue takes all of it first. It exceeds its limits only once.
CREATE FUNCTION append_and_purge(s session, wanted int, pack bytea, pack_size int, pack_body bigint,
                                 pack_expires_ms bigint, messages_max bigint, bytes_max bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  s.next := s.next + wanted; s.messages := s.messages + wanted; s.bytes := s.bytes + pack_size;
  INSERT INTO chunk VALUES (s.queue, s.next, pack_expires_ms, wanted, pack_size, NULL, NULL, pack, pack_body);
  PERFORM count_bytes(pack_size);
  s := purge_inbox(s);
  PERFORM write_queue(s);
  IF NOT is_out_of_time() AND (s.messages - s.base_messages >= messages_max OR s.bytes - s.base_bytes >= bytes_max) THEN
    UPDATE session SET flags = flags & ~flag_awaits_purge() WHERE id = s.id;
  END IF;
END $$;

COMMENT ON FUNCTION may_purge_early IS 'inherits';
COMMENT ON FUNCTION append_and_purge IS 'inherits';
COMMENT ON FUNCTION little_endian_int IS 'inherits';
COMMENT ON FUNCTION read_delivery IS 'inherits';
COMMENT ON FUNCTION matches_any IS 'inherits';
COMMENT ON FUNCTION matching_runs IS 'inherits';
COMMENT ON FUNCTION purge_inbox IS 'inherits';
