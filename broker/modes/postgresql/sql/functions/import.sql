-- The calls of `dunlin store import` (broker/cli/import_writer.hpp). No node runs meanwhile.

-- An import has no lane that could count its bytes.
CREATE FUNCTION book_imported_bytes() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  UPDATE cluster SET bytes = bytes + counted_bytes();
  PERFORM count_bytes(-counted_bytes());
END $$;

-- Marks them as imported. Returns the indexes, from 0, of those that were not yet.
CREATE FUNCTION mark_imported(ids uuid[]) RETURNS TABLE(at int) LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY WITH marked AS (
      INSERT INTO imported(id) SELECT unnest(ids) ON CONFLICT DO NOTHING RETURNING id)
    SELECT min(u.at)::int - 1 FROM unnest(ids) WITH ORDINALITY u(id, at) JOIN marked USING (id)
      GROUP BY u.id ORDER BY 1;
END $$;

-- Creates sessions with empty queues. One replaces an earlier import of its client ID if it is newer
-- and no node has claimed that one. Returns the index, from 0, and the queue of each that it creates.
CREATE FUNCTION import_sessions(source bigint, ids uuid[], epochs bigint[], client_ids bytea[],
                                users bytea[], expiry_times bigint[], ends_ms bigint[],
                                flag_sets int[], positions bigint[])
RETURNS TABLE(at int, new_queue bigint) LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE known imported; s session; ends timestamptz; c record;
BEGIN
  FOR c IN SELECT * FROM unnest(ids, epochs, client_ids, users, expiry_times, ends_ms, flag_sets,
      positions) WITH ORDINALITY u(id, epoch, client_id, user_name, expiry_s, end_ms, flags, first, at)
  LOOP
    SELECT * INTO known FROM imported WHERE id = c.id;
    CONTINUE WHEN (known.epoch, known.source_ms) >= (c.epoch, source);
    SELECT * INTO s FROM session WHERE id = c.id FOR UPDATE;
    CONTINUE WHEN s.claim <> 0 OR s.id IS NULL AND known.id IS NOT NULL;
    IF s.id IS NOT NULL THEN
      PERFORM drop_queue(s);
      DELETE FROM session WHERE id = s.id;
      DELETE FROM ended_session WHERE queue = s.queue;  -- it is only replaced
    END IF;
    INSERT INTO imported VALUES (c.id, c.epoch, source)
      ON CONFLICT (id) DO UPDATE SET epoch = c.epoch, source_ms = source;
    ends := CASE WHEN c.expiry_s = 4294967295 THEN 'infinity' ELSE to_timestamp(c.end_ms / 1000.0) END;
    at := c.at - 1; new_queue := nextval('claim_number');
    INSERT INTO session(id, queue, next, acked, released, sent, expiry_s, expires, due, flags, stored,
                        client_id, user_name)
      VALUES (c.id, new_queue, c.first, c.first, c.first, c.first, c.expiry_s, ends,
              nullif(ends, 'infinity'), c.flags, true, c.client_id, c.user_name);
    RETURN NEXT;
  END LOOP;
  PERFORM book_imported_bytes();
END $$;

-- `sents`: the client may have received the messages below this position. `bodies` has results of
-- store_body() or NULL, and `sizes` includes these.
CREATE FUNCTION import_chunks(ids uuid[], queues bigint[], lasts bigint[], sents bigint[],
                              counts int[], expiries bigint[], packs bytea[], bodies bigint[],
                              sizes int[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
BEGIN
  INSERT INTO chunk(queue, last, expires_ms, count, size, messages, body)
    SELECT * FROM unnest(queues, lasts, expiries, counts, sizes, packs, bodies);
  UPDATE session s SET next = k.last, sent = k.sent, messages = s.messages + k.count,
      bytes = s.bytes + k.size
    FROM (SELECT u.id, max(u.last) AS last, max(u.sent) AS sent, sum(u.count) AS count,
                 sum(u.size) AS size
          FROM unnest(ids, lasts, sents, counts, sizes) u(id, last, sent, count, size)
          GROUP BY u.id) k
    WHERE s.id = k.id;
  PERFORM count_bytes(sum(size)) FROM unnest(sizes) size;
  PERFORM book_imported_bytes();
END $$;

-- The will is due after its delay, and any CONNECT before that cancels it. It is left out if
-- the client's session came from another node, or has been used since. Returns whether it was added.
CREATE FUNCTION import_will(source bigint, mark uuid, session_id uuid, client bytea, packed bytea,
                            delay_s bigint) RETURNS bool LANGUAGE plpgsql AS $$
DECLARE wanted timestamptz := now() + delay_s * interval '1 s';
BEGIN
  IF EXISTS (SELECT FROM imported WHERE id = session_id AND source_ms <> source)
      OR NOT EXISTS (SELECT FROM mark_imported(ARRAY[mark])) THEN
    RETURN false;
  END IF;
  INSERT INTO session(id, queue, stored, expires, client_id, user_name)
    VALUES (session_id, nextval('claim_number'), false, now(), client, '') ON CONFLICT DO NOTHING;
  UPDATE session SET will = packed, will_delay_s = delay_s, will_due = least(wanted, expires),
      due = least(wanted, expires), flags = flags | flag_will_is_soft()
    WHERE id = session_id AND claim = 0;
  RETURN FOUND;
END $$;
