-- Lets one node at a time retry the dead letters of a rule.

CREATE TABLE dead_letter_retry(
  rule text PRIMARY KEY,
  node int NOT NULL);                   -- the row has no effect once this node is expelled

-- NULL: another node has the claim.
CREATE FUNCTION claim_dead_letters(n int, r text) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  -- The lock comes first, so that the next statement knows a node that has only just joined.
  INSERT INTO dead_letter_retry AS d VALUES (r, n) ON CONFLICT (rule) DO UPDATE SET node = d.node;
  UPDATE dead_letter_retry d SET node = n WHERE d.rule = r
    AND (d.node = n OR NOT EXISTS (SELECT FROM node x WHERE x.id = d.node AND NOT x.expelled));
  RETURN CASE WHEN FOUND THEN '\x01'::bytea END;
END $$;

CREATE FUNCTION release_dead_letters(n int, r text) RETURNS bytea LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM dead_letter_retry WHERE rule = r AND node = n;
  RETURN NULL;
END $$;
