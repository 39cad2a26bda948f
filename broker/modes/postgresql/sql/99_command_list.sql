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
