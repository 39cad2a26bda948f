-- Messages with many receivers, which are stored once. migrations/81_bodies.sql says how they are counted.

-- Returns the id of a body with this message. The slices of a broadcast find the body of the first
-- one. The lock keeps sweep_bodies() from deleting it before the caller's chunks are committed.
CREATE FUNCTION store_body(packed bytea) RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE hash bytea := sha256(packed); found_id bigint;
BEGIN
  SELECT id INTO found_id FROM body WHERE digest = hash LIMIT 1 FOR KEY SHARE SKIP LOCKED;
  IF FOUND THEN RETURN found_id; END IF;
  INSERT INTO body(id, message, digest) VALUES (nextval('body_number'), packed, hash)
    RETURNING id INTO found_id;
  RETURN found_id;
END $$;

CREATE FUNCTION sweep_bodies(most int) RETURNS void LANGUAGE plpgsql AS $$
DECLARE b bigint;
BEGIN
  FOR b IN SELECT id FROM body WHERE due <= now() ORDER BY due LIMIT most FOR UPDATE SKIP LOCKED LOOP
    UPDATE body SET due = now() + interval '1 min'
      WHERE id = b AND EXISTS (SELECT FROM chunk k WHERE k.body = b);
    IF NOT FOUND THEN DELETE FROM body WHERE id = b; END IF;
    EXIT WHEN is_out_of_time();
  END LOOP;
END $$;
