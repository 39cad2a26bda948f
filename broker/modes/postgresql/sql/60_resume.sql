-- What a released session needs beside its positions. release() and subscribe() call these functions.

-- release_request::resume in broker/modes/postgresql/inbox/store.hpp. Valid only with the flag
-- has_resume_state.
ALTER TABLE session ADD resume bytea;

-- Deletes the chunks of a locked session that lie wholly within one of these ranges of positions. The
-- caller writes the row.
CREATE FUNCTION free_finished(s session, froms bigint[], tos bigint[]) RETURNS session
LANGUAGE plpgsql AS $$
DECLARE freed record; freed_bytes bigint := 0;
BEGIN
  FOR i IN 1 .. cardinality(froms) LOOP
    -- The next owner skips what is left. Only messages that return to a group can come twice.
    EXIT WHEN i > 16 AND is_out_of_time();
    WITH gone AS (DELETE FROM chunk WHERE queue = s.queue AND last > froms[i] AND last <= tos[i]
                    AND last - count >= froms[i] RETURNING count, size)
      SELECT coalesce(sum(count), 0) AS messages, coalesce(sum(size), 0) AS bytes INTO freed FROM gone;
    s.messages := s.messages - freed.messages;
    freed_bytes := freed_bytes + freed.bytes;
  END LOOP;
  s.bytes := s.bytes - freed_bytes;
  PERFORM count_bytes(-freed_bytes);
  RETURN s;
END $$;

-- A member leaves a group, and returns the messages that it has taken from there, from position
-- `unsent_from` on. Both rows are locked. Each of these chunks has one message. As in give_back(), a
-- QoS 2 message that an earlier connection may have received stays.
CREATE FUNCTION return_unsent(member_id uuid, member_queue bigint, group_id uuid, unsent_from bigint)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE moved record; was_sent bigint; taken_end bigint;
BEGIN
  SELECT s.sent, end_of_taken(s) INTO was_sent, taken_end FROM session s WHERE s.id = member_id;
  -- For give_back(). The release sets the flag too, but the node may fail before it.
  UPDATE session SET flags = flags | flag_has_left_group()
    WHERE id = member_id
      AND EXISTS (SELECT FROM chunk WHERE queue = member_queue AND last <= taken_end AND origin = group_id);
  SELECT count(*) AS count, sum(size) AS size, array_agg(last ORDER BY last) AS lasts INTO moved
    FROM chunk WHERE queue = member_queue AND last > unsent_from AND last <= taken_end AND origin = group_id
      AND (last > was_sent OR least(get_byte(member, 0), get_byte(messages, 0) & 3) < 2);
  IF moved.count = 0 THEN RETURN; END IF;
  IF NOT return_to_group(member_queue, moved.lasts, moved.size, group_id, true) THEN RETURN; END IF;
  UPDATE session SET messages = messages - moved.count, bytes = bytes - moved.size WHERE id = member_id;
END $$;

COMMENT ON FUNCTION free_finished IS 'inherits';
COMMENT ON FUNCTION return_unsent IS 'inherits';
