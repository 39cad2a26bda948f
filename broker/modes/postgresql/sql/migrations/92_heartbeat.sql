-- The length of each node's lease.

ALTER TABLE node ADD lease_ms int;      -- NULL: release 0.4

-- A 0.4 node expels any node after 5 s, which is safe only for a lease of up to 4 s. A trigger also
-- refuses the 0.4 node if that comes second.
CREATE OR REPLACE FUNCTION check_lease() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE other text;
BEGIN
  PERFORM pg_advisory_xact_lock(1685417580, -92);  -- of two that join at once, one sees the other
  SELECT n.name INTO other FROM dunlin.node n WHERE NOT n.expelled
    AND CASE WHEN NEW.lease_ms IS NULL THEN n.lease_ms > 4000 ELSE n.lease_ms IS NULL END;
  IF NOT FOUND THEN RETURN NEW; END IF;
  IF NEW.lease_ms IS NULL THEN
    RAISE 'node % has a lease above 4 s, which release 0.4 does not support; restart that node with '
      'a store.postgresql.lease_ms of at most 4s', other USING ERRCODE = 'DN003';
  END IF;
  RAISE 'store.postgresql.lease_ms is above 4 s, but node % runs release 0.4; set at most 4s until '
    'that node is upgraded or expelled', other USING ERRCODE = 'DN003';
END $$;
CREATE TRIGGER check_lease BEFORE INSERT ON node
  FOR EACH ROW WHEN (NEW.lease_ms IS NULL OR NEW.lease_ms > 4000) EXECUTE FUNCTION check_lease();
