-- The spools of rules, and the connections of expelled nodes. broker/modes/postgresql/spool says how nodes use them.

CREATE FUNCTION append_entries(owner int, sources bigint[], rules text[], sequences bigint[],
                               first_messages bigint[], times bigint[], counts int[],
                               record_sets bytea[]) RETURNS void
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  INSERT INTO spool SELECT * FROM unnest(sources, sequences, first_messages, times, counts, record_sets);
  INSERT INTO spool_source AS s
    SELECT u.source, u.rule, owner, min(u.sequence), max(u.sequence) + 1,
        max(u.first_message + u.count), sum(length(u.records))
      FROM unnest(sources, rules, sequences, first_messages, counts, record_sets)
        u(source, rule, sequence, first_message, count, records)
      GROUP BY u.source, u.rule
    ON CONFLICT (source) DO UPDATE SET next_sequence = excluded.next_sequence,
        next_message = excluded.next_message, bytes = s.bytes + excluded.bytes;
  PERFORM count_bytes(sum(length(r))) FROM unnest(record_sets) r;
END $$;

-- Appends entries, and removes those of `sent_sources` before `befores`.
CREATE FUNCTION write_spools(n int, sources bigint[], rules text[], sequences bigint[],
                             first_messages bigint[], times bigint[], counts int[],
                             record_sets bytea[], sent_sources bigint[], befores bigint[])
RETURNS bytea LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE c record; s spool_source; freed bigint;
BEGIN
  IF cardinality(sources) > 0 THEN
    PERFORM append_entries(n, sources, rules, sequences, first_messages, times, counts, record_sets);
  END IF;
  FOR c IN SELECT * FROM unnest(sent_sources, befores) u(source, before) LOOP
    SELECT * INTO s FROM spool_source WHERE source = c.source AND node = n;
    CONTINUE WHEN NOT FOUND OR c.before <= s.first_sequence;
    WITH gone AS (DELETE FROM spool
                  WHERE source = s.source AND sequence >= s.first_sequence AND sequence < c.before
                  RETURNING length(records) AS size)
      SELECT coalesce(sum(size), 0) INTO freed FROM gone;
    PERFORM count_bytes(-freed);
    IF c.before >= s.next_sequence THEN
      DELETE FROM spool_source WHERE source = s.source;
    ELSE
      UPDATE spool_source SET first_sequence = c.before, bytes = bytes - freed WHERE source = s.source;
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

-- Ends with the entry that reaches `bytes_max`.
CREATE FUNCTION read_spool(of_source bigint, first bigint, before bigint, bytes_max bigint)
RETURNS SETOF spool LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE e spool;
BEGIN
  FOR e IN SELECT * FROM spool WHERE source = of_source AND sequence >= first AND sequence < before
      ORDER BY sequence LOOP
    RETURN NEXT e;
    bytes_max := bytes_max - length(e.records);
    EXIT WHEN bytes_max <= 0;
  END LOOP;
END $$;

-- The sources that no live node sends. An expulsion waits for the node's writes, so they are final.
CREATE FUNCTION abandoned_spools()
RETURNS TABLE(source bigint, rule text, node int, first_sequence bigint, next_sequence bigint,
              next_message bigint, messages bigint, bytes bigint, oldest_ms bigint)
LANGUAGE plpgsql SET enable_bitmapscan = off SET enable_sort = off AS $$
BEGIN
  RETURN QUERY SELECT s.source, s.rule, s.node, e.sequence, s.next_sequence, s.next_message,
      s.next_message - e.first_message, s.bytes, e.stored_ms
    FROM spool_source s,
      LATERAL (SELECT p.sequence, p.first_message, p.stored_ms FROM spool p
               WHERE p.source = s.source AND p.sequence >= s.first_sequence
               ORDER BY p.sequence LIMIT 1) e
    WHERE s.node <> ALL(ARRAY(SELECT x.id FROM node x WHERE NOT x.expelled));
END $$;

-- Gives node `n` abandoned sources of these rules, the oldest first. Returns eight bigints for each:
-- the position of its rule in `rules`, and the numbers of spool_state in rules/spool.hpp.
CREATE FUNCTION adopt_spools(n int, rules text[], most int) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE a record; result bytea := '';
BEGIN
  FOR a IN SELECT * FROM abandoned_spools() WHERE rule = ANY(rules) ORDER BY oldest_ms, source
      LIMIT most LOOP
    -- Another node may have been faster.
    PERFORM FROM spool_source WHERE source = a.source AND node = a.node FOR UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    UPDATE spool_source SET node = n WHERE source = a.source;
    result := result || int8send(array_position(rules, a.rule)) || int8send(a.source)
      || int8send(a.first_sequence) || int8send(a.next_sequence) || int8send(a.next_message)
      || int8send(a.messages) || int8send(a.bytes) || int8send(a.oldest_ms);
  END LOOP;
  RETURN result;
END $$;

-- For each rule that has any: its dead letters, and the totals of its abandoned sources.
CREATE FUNCTION survey_spools()
RETURNS TABLE(rule text, letters bigint, letter_bytes bigint, dropped bigint, first bigint,
              messages bigint, bytes bigint, oldest_ms bigint) LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT coalesce(l.rule, a.rule), l.next - l.first, l.bytes, l.dropped, l.first,
      a.messages, a.bytes, a.oldest_ms
    FROM dead_letter_list l FULL JOIN (
      SELECT s.rule, sum(s.messages)::bigint AS messages, sum(s.bytes)::bigint AS bytes,
          min(s.oldest_ms) AS oldest_ms
        FROM abandoned_spools() s GROUP BY s.rule) a ON a.rule = l.rule;
END $$;

-- Lost connections ----------------------------------------------------------------------------------

-- Part of the transaction that takes a connected session from an expelled node.
CREATE FUNCTION note_lost_connection(s session) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO lost_connection
    VALUES (s.claim, extract(epoch FROM now()) * 1000, s.client_id, s.presence) ON CONFLICT DO NOTHING;
END $$;

CREATE FUNCTION load_lost_connections(most int)
RETURNS TABLE(client_id bytea, time_ms bigint, lost_presence bytea) LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT c.client_id, c.time_ms, int8send(c.claim) || c.presence
    FROM lost_connection c ORDER BY c.claim LIMIT most;
END $$;

-- Replaces lost connections by their events, in new sources of one entry that wait for adoption.
-- Does nothing if another node has done so for any of them.
CREATE FUNCTION spool_lost_connections(n int, claims bigint[], sources bigint[], rules text[],
                                       counts int[], record_sets bytea[], time_ms bigint)
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE locked bigint; size int[] := ARRAY[cardinality(sources)];
BEGIN
  PERFORM FROM lost_connection WHERE claim = ANY(claims) ORDER BY claim FOR UPDATE;
  GET DIAGNOSTICS locked = ROW_COUNT;
  IF locked < cardinality(claims) THEN RETURN NULL; END IF;
  DELETE FROM lost_connection WHERE claim = ANY(claims);
  PERFORM append_entries(0, sources, rules, array_fill(0::bigint, size), array_fill(0::bigint, size),
                         array_fill(time_ms, size), counts, record_sets);
  RETURN NULL;
END $$;
