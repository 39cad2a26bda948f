-- The commit marks of inbound rules (commit_mark in rules/queue/message_queue.hpp).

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
