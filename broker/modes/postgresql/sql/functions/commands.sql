-- Commands (broker/commands/store.hpp). The nodes compute the transitions; these functions load
-- records and write them back conditionally. A client has the id of its session, and no call
-- locks a session.

CREATE FUNCTION count_commands(n int, more_bytes bigint, more_receipts bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO command_total AS t VALUES (n % 16, coalesce(more_bytes, 0), coalesce(more_receipts, 0))
  ON CONFLICT (part) DO UPDATE
    SET bytes = t.bytes + excluded.bytes, receipts = t.receipts + excluded.receipts;
END $$;

-- STABLE, so that all rows are of one snapshot. `at` counts the clients from 1.
--   kind 't': a = the time, b = bytes, c = receipts
--   kind 'c': a = the next number, b = the node of the connection, c = the deliverable commands,
--             data = the user; NULL: no session
--   kind 'r': a = the version, data = the record; it may come twice
--   kind 'm': a = the number, data = the content
CREATE FUNCTION load_commands(clients uuid[], opens_after bigint[], with_awaiting bool[],
                              firsts_after bigint[], with_content bool[], with_session bool[],
                              with_count bool[], id_clients int[], ids uuid[], content_bytes_max bigint)
RETURNS TABLE(kind text, at int, a bigint, b bigint, c bigint, data bytea)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN QUERY SELECT 't', 0, floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint,
    sum(t.bytes)::bigint, sum(t.receipts)::bigint, NULL::bytea FROM command_total t;
  IF true = ANY(with_session) THEN
    RETURN QUERY SELECT 'c', u.at::int, (SELECT k.next FROM command_client k WHERE k.id = u.id),
        s.owner::bigint,
        (SELECT count(x.content) FROM command x WHERE u.counts AND x.is_open AND x.client = u.id),
        CASE WHEN s.owner IS NOT NULL OR s.is_kept THEN coalesce(s.user_name, '') END
      FROM unnest(clients, with_session, with_count) WITH ORDINALITY u(id, wanted, counts, at) LEFT JOIN LATERAL (
        SELECT x.user_name, x.stored AND NOT has_expired(x.expires, x.expiry_s) AS is_kept,
          (SELECT o.id FROM node o WHERE o.id = x.node AND NOT o.expelled AND x.expires IS NULL) AS owner
        FROM session x WHERE x.id = u.id LIMIT 1) s ON true
      WHERE u.wanted;
  END IF;
  IF cardinality(ids) > 0 THEN
    RETURN QUERY SELECT 'r', u.at, m.version, 0::bigint, 0::bigint, m.record
      FROM unnest(id_clients, ids) u(at, id), LATERAL (
        SELECT x.version, x.record FROM command x WHERE x.id = u.id LIMIT 1) m;
  END IF;
  IF 0 <= ANY(opens_after) OR true = ANY(with_awaiting) THEN
    RETURN QUERY SELECT 'r', u.at::int, m.version, 0::bigint, 0::bigint, m.record
      FROM unnest(clients, opens_after, with_awaiting) WITH ORDINALITY u(id, after, awaiting, at), LATERAL (
        SELECT x.version, x.record FROM command x
        WHERE x.is_open AND x.client = u.id AND x.number > coalesce(u.after, 0) AND x.number < coalesce((
          SELECT y.number FROM command y
          WHERE u.after IS NULL AND y.is_open AND y.client = u.id AND y.content IS NOT NULL
          ORDER BY y.number LIMIT 1), 9223372036854775807)
        ORDER BY x.number) m
      WHERE u.after IS NOT NULL OR u.awaiting;
  END IF;
  IF cardinality(array_remove(firsts_after, NULL)) = 0 THEN RETURN; END IF;
  RETURN QUERY SELECT 'r', u.at::int, m.version, 0::bigint, 0::bigint, m.record
    FROM unnest(clients, firsts_after) WITH ORDINALITY u(id, after, at), LATERAL (
      SELECT x.version, x.record FROM command x
      WHERE x.is_open AND x.client = u.id AND x.number > u.after AND x.content IS NOT NULL
      ORDER BY x.number LIMIT 1) m;
  IF NOT FOUND OR true <> ALL(with_content) THEN RETURN; END IF;
  RETURN QUERY SELECT 'm', f.at::int, f.number, 0::bigint, 0::bigint, f.content FROM (
      SELECT u.at, m.number, m.content,
        sum(length(m.content)) OVER (ROWS UNBOUNDED PRECEDING) - length(m.content) AS bytes_before
      FROM unnest(clients, firsts_after, with_content) WITH ORDINALITY u(id, after, wanted, at), LATERAL (
        SELECT x.number, x.content FROM command x
        WHERE x.is_open AND x.client = u.id AND x.number > u.after AND x.content IS NOT NULL
        ORDER BY x.number LIMIT 1) m
      WHERE u.wanted) f
    WHERE f.bytes_before < content_bytes_max;
END $$;

-- The first five arrays describe clients, whose `nexts` are NULL without a submission. The others
-- describe commands: a NULL in `old_versions` inserts one, and a NULL in `records` deletes one. In an
-- update, any content but NULL keeps the stored one. Returns the clients that were not written.
CREATE FUNCTION commit_commands(n int, clients uuid[], old_nexts bigint[], nexts bigint[],
                                byte_changes bigint[], receipt_changes bigint[], owners uuid[],
                                ids uuid[], old_versions bigint[], numbers bigint[], dues bigint[],
                                expiries bigint[], versions bigint[], opens bool[], records bytea[],
                                contents bytea[]) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE outdated uuid[];
BEGIN
  INSERT INTO command_node VALUES (n) ON CONFLICT DO NOTHING;
  INSERT INTO command_client SELECT u, 0 FROM unnest(clients) u ORDER BY u
  ON CONFLICT (id) DO UPDATE SET next = 0 WHERE false;  -- only locks
  outdated := ARRAY(
    SELECT u.id FROM unnest(clients, old_nexts, nexts) u(id, old, next)
    WHERE u.next IS NOT NULL AND u.old <> (SELECT k.next FROM command_client k WHERE k.id = u.id)
    UNION ALL
    SELECT u.client FROM unnest(owners, ids, old_versions) u(client, id, old)
    WHERE u.old IS DISTINCT FROM (SELECT m.version FROM command m WHERE m.id = u.id));

  IF array_position(old_versions, NULL) IS NOT NULL THEN
    UPDATE command_client k SET next = u.next FROM unnest(clients, nexts) u(id, next)
    WHERE k.id = ANY(ARRAY[u.id]) AND u.next IS NOT NULL AND u.id <> ALL(outdated);
    INSERT INTO command SELECT u.client, u.id, u.number, u.due, u.expires, u.version, u.is_open, u.record, u.content
    FROM unnest(owners, ids, old_versions, numbers, dues, expiries, versions, opens, records, contents)
      u(client, id, old, number, due, expires, version, is_open, record, content)
    WHERE u.old IS NULL AND u.client <> ALL(outdated);
  END IF;
  UPDATE command m SET due_ms = u.due, version = u.version, is_open = u.is_open, record = u.record,
    content = CASE WHEN u.content IS NOT NULL THEN m.content END
  FROM unnest(owners, ids, old_versions, dues, versions, opens, records, contents)
    u(client, id, old, due, version, is_open, record, content)
  WHERE m.id = ANY(ARRAY[u.id])
    AND u.old IS NOT NULL AND u.record IS NOT NULL AND u.client <> ALL(outdated);
  IF array_position(records, NULL) IS NOT NULL OR cardinality(outdated) > 0 THEN
    DELETE FROM command m USING unnest(owners, ids, records) u(client, id, record)
    WHERE m.id = ANY(ARRAY[u.id])
      AND u.record IS NULL AND u.client <> ALL(outdated);
    DELETE FROM command_client k WHERE k.id = ANY(clients)
      AND (SELECT m.id FROM command m WHERE m.client = k.id LIMIT 1) IS NULL;
  END IF;
  PERFORM count_commands(n, sum(u.bytes)::bigint, sum(u.receipts)::bigint)
  FROM unnest(clients, byte_changes, receipt_changes) u(id, bytes, receipts) WHERE u.id <> ALL(outdated);
  RETURN (SELECT string_agg(DISTINCT uuid_send(u), '') FROM unnest(outdated) u);
END $$;

-- The first row has the totals. A command that waits for a client of another node is left to that
-- node for a while, so its sweep wakes the session even if the two nodes cannot reach each other.
-- If that node sweeps, only it ends the command: it may hold a PUBACK or reply that came in time.
CREATE FUNCTION due_commands(n int, most int) RETURNS TABLE(record bytea, bytes bigint, receipts bigint)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE now_ms bigint := floor(extract(epoch FROM clock_timestamp()) * 1000);
BEGIN
  RETURN QUERY SELECT NULL::bytea, sum(t.bytes)::bigint, sum(t.receipts)::bigint FROM command_total t;
  RETURN QUERY SELECT m.record, 0::bigint, 0::bigint FROM command m
    WHERE m.due_ms <= now_ms AND (m.content IS NULL OR least(m.expires_ms, m.due_ms + 5000) <= now_ms
      OR coalesce((SELECT s.node FROM session s WHERE s.id = m.client), n) = n)
      AND (NOT m.is_open OR (
        SELECT o.id FROM session s JOIN command_node k ON k.id = s.node JOIN node o ON o.id = s.node
        WHERE s.id = m.client AND o.id <> n AND NOT o.expelled) IS NULL)
    ORDER BY m.due_ms LIMIT most;
END $$;

CREATE FUNCTION list_commands(of_client uuid, opens bool[], first bigint, most int)
RETURNS TABLE(record bytea) LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY SELECT m.record FROM unnest(opens) u(is_open), LATERAL (
      SELECT x.number, x.record FROM command x
      WHERE x.is_open = u.is_open AND x.client = of_client AND x.number >= first
      ORDER BY x.number LIMIT most) m
    ORDER BY m.number LIMIT most;
END $$;

-- For `dunlin store import`. A command that was imported before is skipped, even if it has been
-- deleted since. Returns how many are new.
CREATE FUNCTION import_commands(marks uuid[], sizes bigint[], owed bool[], owners uuid[], ids uuid[],
                                old_versions bigint[], numbers bigint[], dues bigint[],
                                expiries bigint[], versions bigint[], opens bool[], records bytea[],
                                contents bytea[]) RETURNS int LANGUAGE plpgsql AS $$
DECLARE i int; added int := 0; bytes bigint := 0; receipts bigint := 0;
BEGIN
  FOR i IN SELECT u.at + 1 FROM mark_imported(marks) u(at) LOOP
    INSERT INTO command VALUES (owners[i], ids[i], numbers[i], dues[i], expiries[i], versions[i],
                                opens[i], records[i], contents[i]) ON CONFLICT DO NOTHING;
    CONTINUE WHEN NOT FOUND;
    INSERT INTO command_client AS k VALUES (owners[i], numbers[i] + 1)
    ON CONFLICT (id) DO UPDATE SET next = greatest(k.next, excluded.next);
    added := added + 1; bytes := bytes + sizes[i]; receipts := receipts + owed[i]::int;
  END LOOP;
  PERFORM count_commands(0, bytes, receipts);
  RETURN added;
END $$;

-- The list of commands across clients (broker/commands/search.hpp).

-- The records after a position, by client and number. `command_id` is empty for all IDs. A search
-- by ID or for open commands costs one index lookup per client, whatever else the client has.
-- It returns only records that contain `part`.
-- Deliveries wait behind this call, so it ends early; its last row then has only a position.
CREATE FUNCTION command_slice(after_client uuid, after_number bigint, command_id bytea, opens bool[],
                              part bytea, bytes_max bigint)
RETURNS TABLE(place bytea, record bytea)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  until CONSTANT timestamptz := clock_timestamp() + interval '5 ms';
  client_rows_max CONSTANT int := 200;
  last_number CONSTANT bigint := 9223372036854775807;
  owner uuid; previous uuid; at_number bigint; taken int; bytes bigint := 0;
BEGIN
  -- One statement for all clients, which yields a row also for a client without a match.
  FOR owner, at_number, record IN SELECT k.id, m.number, m.record
    FROM (SELECT c.id, CASE WHEN c.id = after_client THEN after_number ELSE -1 END AS above
          FROM command_client c WHERE c.id >= after_client ORDER BY c.id) k LEFT JOIN LATERAL (
      -- The key is that of command_key() in ../commands/database_store.cpp.
      SELECT last_number AS number, x.record FROM command x
      WHERE command_id <> '' AND k.above < last_number AND x.id = encode(
        substr(uuid_send(k.id), 1, 4) || substr(sha256(uuid_send(k.id) || command_id), 5, 12), 'hex')::uuid
      UNION ALL (
        (SELECT x.number, x.record FROM command x
         WHERE command_id = '' AND true = ANY(opens) AND x.is_open AND x.client = k.id AND x.number > k.above
         ORDER BY x.number LIMIT client_rows_max)
        UNION ALL
        (SELECT x.number, x.record FROM command x
         WHERE command_id = '' AND false = ANY(opens) AND NOT x.is_open AND x.client = k.id AND x.number > k.above
         ORDER BY x.number LIMIT client_rows_max)
        ORDER BY number)) m ON true
    ORDER BY k.id
  LOOP
    IF owner IS DISTINCT FROM previous THEN
      IF previous > after_client AND clock_timestamp() >= until THEN  -- each call makes progress
        RETURN QUERY SELECT uuid_send(previous) || int8send(last_number), NULL::bytea;
        RETURN;
      END IF;
      previous := owner; taken := 0;
    END IF;
    CONTINUE WHEN record IS NULL;
    place := uuid_send(owner) || int8send(at_number);
    IF position(part IN record) > 0 THEN RETURN NEXT; END IF;
    taken := taken + 1;
    bytes := bytes + length(record);
    IF taken = client_rows_max OR bytes >= bytes_max THEN
      RETURN QUERY SELECT place, NULL::bytea;
      RETURN;
    END IF;
  END LOOP;
END $$;

COMMENT ON FUNCTION count_commands IS 'inherits';
