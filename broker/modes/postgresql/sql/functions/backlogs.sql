-- Queues without a cap, which only the database's space bounds. broker/core/queue_room.hpp has the rules.

-- The space that messages take, with the overhead of a row for each one. The census counts them.
CREATE FUNCTION space_of(messages bigint, bytes bigint) RETURNS bigint LANGUAGE sql IMMUTABLE
  AS $$ SELECT bytes + 128 * messages $$;

CREATE FUNCTION used_space(counts_spools bool) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  RETURN space_of((SELECT coalesce(totals[3], 0) FROM census), queued_bytes() + counted_bytes())
    - CASE WHEN counts_spools THEN 0 ELSE (SELECT coalesce(sum(bytes), 0) FROM spool_source) END;
END $$;

-- What is left of the space for declared groups, whose part is the largest.
CREATE FUNCTION space_left(space_max bigint, used bigint) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  RETURN greatest(space_max / 8 * 7 - used, 0);
END $$;

-- Part of append(), for locked queues that grow while nothing slows their publishers. `space_max` is
-- what all long queues share.
CREATE FUNCTION raise_bases(ids uuid[], space_max bigint, counts_spools bool) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE used bigint := used_space(counts_spools);
BEGIN
  IF space_left(space_max, used) = 0 THEN RETURN; END IF;
  UPDATE session SET base_messages = messages, base_bytes = bytes
    WHERE id = ANY(ids) AND (space_of(messages, bytes) < 2 * (space_max / 4 * 3 - used)
                             OR client_id IS NULL AND is_declared(id));
END $$;

CREATE FUNCTION has_member_that_keeps_up(group_id uuid) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN EXISTS (SELECT FROM subscription b JOIN session s ON s.id = ANY(ARRAY[b.session])
                 WHERE b.key = group_id AND s.node + 0 IS NOT NULL AND s.pace = s.claim);
END $$;

-- The position after which a session has no messages of groups. It takes those only while its queue
-- holds less than a window or slow_member_max(), so a search for them can skip most of a backlog.
CREATE FUNCTION end_of_taken(s session) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE chunks_max constant int := 200000;
BEGIN
  IF s.base_messages <= chunks_max THEN RETURN s.next; END IF;
  RETURN coalesce((SELECT last FROM chunk WHERE queue = s.queue AND last > s.acked
                   ORDER BY last OFFSET chunks_max LIMIT 1), s.next);
END $$;

COMMENT ON FUNCTION space_of IS 'inherits';
COMMENT ON FUNCTION space_left IS 'inherits';
COMMENT ON FUNCTION raise_bases IS 'inherits';
COMMENT ON FUNCTION has_member_that_keeps_up IS 'inherits';
COMMENT ON FUNCTION end_of_taken IS 'inherits';
