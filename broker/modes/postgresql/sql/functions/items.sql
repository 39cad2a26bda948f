-- The catalog and the bans. broker/modes/postgresql/admin/shared_items.hpp says how nodes use them.

-- An expiry of 0 is none.
CREATE FUNCTION put_items(n int, f int, keys uuid[], stamps bigint[], expiries bigint[],
                          item_values bytea[]) RETURNS bytea LANGUAGE plpgsql AS $$
DECLARE base bigint; sign_bit bigint := 1::bigint << 63;
BEGIN
  UPDATE item_version SET version = version + cardinality(keys)
    RETURNING version - cardinality(keys) INTO base;
  DELETE FROM item WHERE (family, key) IN (SELECT x.family, x.key FROM item x
    WHERE x.expires_ms <= (extract(epoch FROM now()) * 1000)::bigint LIMIT 1000);
  INSERT INTO item AS i
    SELECT DISTINCT ON (u.key) f, u.key, base + u.at, u.stamp, item_expiry(f, u.expires_ms), u.value
      FROM unnest(keys, stamps, expiries, item_values) WITH ORDINALITY u(key, stamp, expires_ms, value, at)
      ORDER BY u.key, u.at DESC
    ON CONFLICT (family, key) DO UPDATE SET version = excluded.version, stamp = excluded.stamp,
        expires_ms = excluded.expires_ms, value = excluded.value
      WHERE excluded.stamp # sign_bit >= i.stamp # sign_bit;
  RETURN NULL;
END $$;

-- Like put_items(), unless one of the items has changed after the version `seen`. Then it writes
-- nothing, and returns one byte.
CREATE FUNCTION change_items(n int, f int, keys uuid[], stamps bigint[], expiries bigint[],
                             item_values bytea[], seen bigint) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  PERFORM FROM item_version FOR UPDATE;
  IF EXISTS (SELECT FROM item i WHERE i.family = f AND i.key = ANY (keys) AND i.version > seen) THEN
    RETURN '\x01'::bytea;
  END IF;
  RETURN put_items(n, f, keys, stamps, expiries, item_values);
END $$;

CREATE FUNCTION load_items(f int, after bigint, page int)
RETURNS TABLE(version bigint, value bytea, expires_ms bigint)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  RETURN QUERY SELECT i.version, i.value, i.expires_ms FROM item i WHERE i.family = f AND i.version > after
    ORDER BY i.version LIMIT page;
END $$;

-- A node that missed a removal from the catalog (family 1) would keep the user. So a removal stays for
-- 30 days by the database's clock, however old its stamp is.
CREATE FUNCTION item_expiry(f int, wanted_ms bigint) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  IF wanted_ms = 0 OR f <> 1 THEN RETURN nullif(wanted_ms, 0); END IF;
  RETURN greatest(wanted_ms, unix_ms(now() + interval '720 hours'));
END $$;

-- An item that has changed meanwhile has another version.
CREATE FUNCTION set_item_expiries(n int, f int, versions bigint[], expiries bigint[]) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  PERFORM FROM item_version FOR UPDATE;
  FOR k IN 1 .. cardinality(versions) LOOP
    UPDATE item i SET expires_ms = item_expiry(f, expiries[k])
      WHERE i.family = f AND i.version = versions[k] AND i.expires_ms IS NULL;
  END LOOP;
  RETURN NULL;
END $$;

-- For a node that cannot write its cache: the removals after its cursor stay for as long as it calls.
CREATE FUNCTION keep_unread_items(n int, f int, after bigint) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE soon_ms bigint := unix_ms(now() + interval '1 day');
BEGIN
  PERFORM FROM item_version FOR UPDATE;
  UPDATE item i SET expires_ms = item_expiry(f, i.expires_ms)
    WHERE i.family = f AND i.key = ANY(ARRAY(SELECT x.key FROM item x
      WHERE x.family = f AND x.version > after AND x.expires_ms < soon_ms LIMIT 1000));
  RETURN NULL;
END $$;

COMMENT ON FUNCTION item_expiry IS 'inherits';
