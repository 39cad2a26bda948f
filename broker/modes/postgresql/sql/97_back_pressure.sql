-- The queues whose publishers wait (broker/modes/postgresql/inbox/back_pressure.hpp).

-- claim() sets these columns. They are valid only while abs(pace) equals `claim`, because rows
-- that releases before 0.6 claimed have stale values.
ALTER TABLE session
  ADD pace bigint,                      -- `claim`, negated while the client is slow (client_pace.hpp)
  ADD client_hash bigint,               -- as the shards know a member of a group
  ADD former_expiry_s bigint;           -- before the claim; NULL: the claim has created the session

-- The sessions and groups among `ids` that are over half full while only the broker delays their
-- delivery. `removed` rises as their messages leave.
CREATE FUNCTION find_lagging_queues(ids uuid[], messages_max bigint, window_max bigint, bytes_max bigint,
                                    drops_oldest bool, total_bytes_max bigint,
                                    share_prefixes bytea[], share_messages bigint[], share_bytes bigint[])
-- The columns are those of lagging_queue in store.hpp. Back-pressure ends below half, and outlasts a
-- connection, so the result also has shorter queues and those whose receivers are away.
RETURNS TABLE(at int, removed bigint, unfinished bigint, stored_messages bigint, stored_bytes bigint,
              capacity_messages bigint, capacity_bytes bigint, is_away bool, name bytea)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  q record; members record; dealt record; gone int[];
  -- A slow client is recognized only when it has fallen behind by a part of 1 MiB.
  room bigint := greatest((room_of_queues(total_bytes_max, 0)).connected, 1 << 20);
BEGIN
  FOR q IN SELECT u.at, s.id, s.queue, s.acked, s.next, s.messages, s.bytes, s.node, s.client_id,
        least(s.base_messages, s.messages) AS base_messages, least(s.base_bytes, s.bytes) AS base_bytes,
        s.pace = s.claim AS keeps_up,
        CASE WHEN s.client_id IS NULL AND cardinality(share_prefixes) > 0
             THEN find_capacity(s.queue, share_prefixes) END AS own
      FROM unnest(ids) WITH ORDINALITY u(id, at) JOIN session s ON s.id = ANY(ARRAY[u.id])
  LOOP
    capacity_messages := coalesce(share_messages[q.own], messages_max);
    capacity_bytes := least(coalesce(share_bytes[q.own], bytes_max), room);
    stored_messages := q.messages - q.base_messages; stored_bytes := q.bytes - q.base_bytes;
    CONTINUE WHEN stored_bytes <= capacity_bytes / 8 AND stored_messages <= capacity_messages / 8;
    IF gone IS NULL THEN gone := ARRAY(SELECT id FROM node WHERE expelled); END IF;
    at := q.at; removed := greatest(q.acked, q.next - q.messages);
    unfinished := greatest(q.next - removed - q.base_messages, 0);
    capacity_messages := capacity_messages + CASE WHEN q.node IS NULL OR drops_oldest THEN 0 ELSE window_max END;
    IF q.client_id IS NOT NULL THEN
      is_away := q.node IS NULL OR q.node = ANY(gone);
      name := q.client_id;
      IF q.keeps_up OR is_away THEN RETURN NEXT; END IF;
      CONTINUE;
    END IF;
    dealt := dealt_max(messages_max, window_max, bytes_max, drops_oldest, total_bytes_max);
    SELECT count(*) = 0 AS are_away, bool_or(s.pace = s.claim) AS one_keeps_up,
        bool_or(s.pace IS DISTINCT FROM s.claim
                AND (s.messages > dealt.messages / 2 OR s.bytes > dealt.bytes / 2)) AS one_is_behind
      INTO members FROM subscription b JOIN session s ON s.id = ANY(ARRAY[b.session])
      WHERE b.key = q.id AND s.node + 0 IS NOT NULL AND s.node + 0 <> ALL(gone);
    is_away := members.are_away;
    name := coalesce((SELECT b.filter FROM subscription b WHERE b.queue = q.queue LIMIT 1), '');
    IF is_away OR members.one_keeps_up AND NOT (members.one_is_behind AND has_affinity(q.queue, q.acked)) THEN
      RETURN NEXT;
    END IF;
  END LOOP;
END $$;
