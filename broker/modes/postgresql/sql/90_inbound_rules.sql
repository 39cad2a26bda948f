-- What inbound rules need: their commit marks, and the receivers that make them pause.

-- commit_mark in rules/queue/message_queue.hpp
CREATE TABLE commit_mark(
  consumer text,
  part text,
  time_ms bigint NOT NULL,
  last bigint NOT NULL,
  PRIMARY KEY (consumer, part)
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);

CREATE FUNCTION save_commit_marks(n int, consumers text[], parts text[], times bigint[], lasts bigint[])
RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO commit_mark SELECT * FROM unnest(consumers, parts, times, lasts)
    ON CONFLICT (consumer, part) DO UPDATE SET time_ms = excluded.time_ms, last = excluded.last
    WHERE excluded.part <> 'created' OR excluded.time_ms < commit_mark.time_ms;  -- creation_mark in rules/spool.hpp
  RETURN NULL;
END $$;

CREATE FUNCTION load_commit_marks(of_consumer text)
RETURNS TABLE(part text, time_ms bigint, last bigint) LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT m.part, m.time_ms, m.last FROM commit_mark m WHERE m.consumer = of_consumer;
END $$;

-- The connected sessions and the groups among `ids` that have grown by over half of a limit, each with the
-- number of messages that have left its queue. A full queue that drops its oldest would only seem to move.
CREATE FUNCTION find_long_queues(ids uuid[], messages_max bigint, bytes_max bigint, drops_oldest bool,
                                 share_prefixes bytea[], share_messages bigint[], share_bytes bigint[])
RETURNS TABLE(at int, removed bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
  RETURN QUERY SELECT u.at::int, s.next - s.messages
    FROM unnest(ids) WITH ORDINALITY u(id, at) JOIN session s ON s.id = ANY(ARRAY[u.id]),
      LATERAL (SELECT CASE WHEN s.client_id IS NULL AND cardinality(share_prefixes) > 0
                           THEN find_capacity(s.queue, share_prefixes) END AS own OFFSET 0) c
    WHERE (s.node IS NOT NULL OR s.client_id IS NULL)
      AND (s.messages - s.base_messages > coalesce(share_messages[c.own], messages_max) / 2
           OR s.bytes - s.base_bytes > coalesce(share_bytes[c.own], bytes_max) / 2)
      AND NOT (drops_oldest AND s.messages >= coalesce(share_messages[c.own], messages_max));
END $$;
