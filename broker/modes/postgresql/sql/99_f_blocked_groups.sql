-- Declared groups that block their publishers (broker/modes/postgresql/inbox/group_gates.hpp).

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
