-- The queues whose publishers wait (broker/modes/postgresql/inbox/writer/back_pressure.hpp).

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

-- Declared groups that block their publishers (broker/modes/postgresql/inbox/writer/group_gates.hpp).

-- What each group can take before append_to_groups() would find it full. The columns are those of
-- group_room in store.hpp.
CREATE FUNCTION find_room_of_groups(ids uuid[], messages_max bigint, bytes_max bigint, total_bytes_max bigint,
                                    space_max bigint, counts_spools bool,
                                    share_prefixes bytea[], share_messages bigint[], share_bytes bigint[])
RETURNS TABLE(at int, removed bigint, stored_messages bigint, stored_bytes bigint,
              room_messages bigint, room_bytes bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
  g record; has_cap bool; share bigint;
  rooms queue_room := room_of_queues(total_bytes_max, 0);
  spare bigint := space_left(space_max, used_space(counts_spools));
BEGIN
  FOR g IN SELECT u.at, s.id, s.next, s.messages, s.bytes, s.base_messages, s.base_bytes,
        find_capacity(s.queue, share_prefixes) AS own
      FROM unnest(ids) WITH ORDINALITY u(id, at) JOIN session s ON s.id = ANY(ARRAY[u.id])
  LOOP
    at := g.at; removed := g.next - g.messages; stored_messages := g.messages; stored_bytes := g.bytes;
    has_cap := g.own IS NOT NULL OR space_max = 0;
    share := CASE WHEN has_member_that_keeps_up(g.id) THEN rooms.connected ELSE rooms.offline END;
    room_messages := greatest(coalesce(share_messages[g.own], messages_max)
      - CASE WHEN has_cap THEN g.messages ELSE greatest(g.messages - g.base_messages, 0) END, 0);
    room_bytes := greatest(least(coalesce(share_bytes[g.own], bytes_max), share)
      - CASE WHEN has_cap THEN g.bytes ELSE greatest(g.bytes - g.base_bytes, 0) END, 0);
    IF NOT has_cap AND spare > 0 THEN
      room_messages := greatest(room_messages, spare / space_of(1, 0) + 1);
      room_bytes := greatest(room_bytes, spare);
    END IF;
    RETURN NEXT;
  END LOOP;
END $$;

-- The receivers that make inbound rules pause.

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
