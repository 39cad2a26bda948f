-- The longest queues, for operators (broker/modes/postgresql/admin/stored_backlogs.hpp).

ALTER TABLE chunk ADD arrived timestamptz NOT NULL DEFAULT now();

-- An index on the length would slow every append, so the census finds them.
ALTER TABLE census
  ADD partial_longest uuid[] NOT NULL DEFAULT '{}',
  ADD longest uuid[] NOT NULL DEFAULT '{}';

-- The ten longest of the `earlier` ones and of the rows in these pages. The numbers are those of
-- broker/operate/receiver_backlog.hpp.
CREATE FUNCTION longest_of_slice(earlier uuid[], first_page bigint, end_page bigint) RETURNS uuid[]
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE low tid := format('(%s,0)', first_page); high tid := format('(%s,0)', end_page);
BEGIN
  RETURN ARRAY(SELECT s.id FROM (
      SELECT id, messages, bytes FROM session
        WHERE ctid >= low AND ctid < high AND (messages > 500 OR bytes > 1 << 20)
      UNION SELECT id, messages, bytes FROM session WHERE id = ANY(earlier)) s
    ORDER BY space_of(s.messages, s.bytes) DESC LIMIT 10);
END $$;

-- Those that the census has found, and the `declared` groups.
CREATE FUNCTION describe_backlogs(declared uuid[], total_bytes_max bigint, counts_spools bool)
RETURNS TABLE(receiver bytea, is_group bool, is_connected bool, length_messages bigint, length_bytes bigint,
              base_of_messages bigint, base_of_bytes bigint, oldest_s bigint, expires_in_s bigint,
              lifetime_s bigint, lost bigint, used bigint, room_bytes bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE s session; rooms queue_room;
BEGIN
  FOR s IN SELECT * FROM session t WHERE t.id = ANY(declared || (SELECT longest FROM census)) AND t.messages > 0 LOOP
    IF used IS NULL THEN
      used := used_space(counts_spools); rooms := room_of_queues(total_bytes_max, 0);
    END IF;
    receiver := name_of(s); is_group := s.client_id IS NULL;
    is_connected := CASE WHEN is_group THEN has_connected_member(s.id) ELSE s.node IS NOT NULL END;
    length_messages := s.messages; length_bytes := s.bytes;
    base_of_messages := least(s.base_messages, s.messages); base_of_bytes := least(s.base_bytes, s.bytes);
    oldest_s := (SELECT extract(epoch FROM now() - c.arrived) FROM chunk c
                 WHERE c.queue = s.queue AND c.last > s.acked ORDER BY c.last LIMIT 1);
    expires_in_s := CASE WHEN NOT (is_group OR is_connected) AND isfinite(s.expires)
                         THEN extract(epoch FROM s.expires - now()) END;
    lifetime_s := coalesce(s.expiry_s, 0);
    lost := CASE WHEN s.drops_queue = s.queue THEN s.dropped ELSE 0 END;
    room_bytes := CASE WHEN is_connected THEN rooms.connected ELSE rooms.offline END;
    RETURN NEXT;
  END LOOP;
END $$;
