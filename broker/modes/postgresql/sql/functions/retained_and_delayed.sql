-- Retained and delayed messages. broker/modes/postgresql/inbox/kept_messages.hpp says how nodes use them.

-- Each key occurs once.
CREATE FUNCTION keep_messages(n int, keys uuid[], stamps bigint[], expiries bigint[],
                              messages bytea[], delays bigint[], delayed_messages bytea[])
RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE base bigint; sign_bit bigint := 1::bigint << 63;
BEGIN
  IF cardinality(keys) > 0 THEN
    UPDATE retained_version SET version = version + cardinality(keys)
      RETURNING version - cardinality(keys) INTO base;
    INSERT INTO retained AS r
      SELECT u.key, base + u.at, u.stamp, nullif(u.expires_ms, 9223372036854775807), n, u.message
        FROM unnest(keys, stamps, expiries, messages) WITH ORDINALITY u(key, stamp, expires_ms, message, at)
      ON CONFLICT (key) DO UPDATE SET version = excluded.version, stamp = excluded.stamp,
          expires_ms = excluded.expires_ms, node = n, message = excluded.message
        WHERE excluded.stamp = 0 OR excluded.stamp # sign_bit >= r.stamp # sign_bit;
  END IF;
  INSERT INTO delayed(due, message) SELECT now() + u.delay_s * interval '1 s', u.message
    FROM unnest(delays, delayed_messages) u(delay_s, message);
  PERFORM count_bytes(sum(length(m))) FROM unnest(delayed_messages) m;
  RETURN NULL;
END $$;

-- A page of what other nodes have written. The last row has no message, and the next cursor.
CREATE FUNCTION load_retained(n int, after bigint, page_rows int, page_bytes int)
RETURNS TABLE(version bigint, stamp bigint, message bytea)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE r record; bytes bigint := 0; seen bigint := after;
BEGIN
  FOR r IN SELECT x.version, x.stamp, x.node, x.message FROM retained x WHERE x.version > after
      ORDER BY x.version LIMIT page_rows LOOP
    seen := r.version;
    CONTINUE WHEN r.node = n;
    version := r.version; stamp := r.stamp; message := r.message;
    RETURN NEXT;
    bytes := bytes + length(r.message);
    EXIT WHEN bytes >= page_bytes;
  END LOOP;
  version := seen; stamp := 0; message := NULL;
  RETURN NEXT;
END $$;

-- Deletes the delayed messages that the node has published and retained messages that have expired,
-- and claims delayed messages that are due. Returns their ids.
CREATE FUNCTION claim_delayed(n int, published bigint[], most int) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE gone int[] := ARRAY(SELECT id FROM node WHERE expelled); freed bigint; result bytea;
BEGIN
  WITH removed AS (DELETE FROM delayed WHERE id = ANY(published) RETURNING length(message) AS size)
    SELECT sum(size) INTO freed FROM removed;
  PERFORM count_bytes(-freed);
  DELETE FROM retained WHERE key = ANY(ARRAY(
    SELECT key FROM retained WHERE expires_ms <= (extract(epoch FROM now()) * 1000)::bigint
      LIMIT 1000 FOR UPDATE SKIP LOCKED));
  UPDATE delayed SET node = NULL WHERE id = ANY(ARRAY(
    SELECT id FROM delayed WHERE node = ANY(gone) ORDER BY node, due LIMIT 10000 FOR UPDATE SKIP LOCKED));
  WITH claimed AS (
    UPDATE delayed SET node = n WHERE id = ANY(ARRAY(
      SELECT id FROM delayed WHERE due <= now() AND node IS NULL
        ORDER BY due LIMIT most FOR UPDATE SKIP LOCKED)) RETURNING id, due)
    SELECT string_agg(int8send(id), '' ORDER BY due, id) INTO result FROM claimed;
  RETURN result;
END $$;

CREATE FUNCTION load_delayed(ids bigint[]) RETURNS TABLE(message bytea)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT d.message FROM delayed d WHERE d.id = ANY(ids) ORDER BY d.due, d.id;
END $$;
