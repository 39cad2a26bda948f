-- The audit log of the cluster (broker/modes/postgresql/admin/database_audit.hpp).

CREATE FUNCTION audit_kinds() RETURNS bytea[] IMMUTABLE RETURN '{change,secret_read,token}'::bytea[];

-- Can be repeated. Unless `kept_max` is 0, it deletes all but so many entries of each kind.
CREATE FUNCTION write_audit(kinds bytea[], ids bytea[], texts bytea[], entries bytea[], kept_max int)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE k bytea;
BEGIN
  PERFORM check_settings();
  INSERT INTO audit SELECT * FROM unnest(kinds, ids, texts, entries) ON CONFLICT DO NOTHING;
  IF kept_max = 0 THEN RETURN; END IF;
  FOREACH k IN ARRAY audit_kinds() LOOP
    DELETE FROM audit WHERE kind = k
      AND id <= (SELECT a.id FROM audit a WHERE a.kind = k ORDER BY a.id DESC OFFSET kept_max LIMIT 1);
  END LOOP;
END $$;

-- The newest matches. An empty argument matches all.
CREATE FUNCTION read_audit(of_kind bytea, part bytea, before_id bytea, most int, ignores_case bool)
RETURNS SETOF bytea LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  IF before_id = '' THEN before_id := '~'; END IF;
  RETURN QUERY SELECT e.entry FROM unnest(audit_kinds()) k,
    LATERAL (SELECT a.id, a.entry FROM audit a
             WHERE a.kind = k AND a.id < before_id AND has_part(a.searched, part, ignores_case)
             ORDER BY a.id DESC LIMIT most) e
    WHERE of_kind IN ('', k) ORDER BY e.id DESC LIMIT most;
END $$;
