-- The dead letters of rules.

-- The rules keep the limits.
CREATE FUNCTION add_dead_letters(n int, rules text[], times bigint[], codes int[], reasons bytea[],
                                 records bytea[]) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE r text; l dead_letter_list; added record;
BEGIN
  FOR r IN SELECT DISTINCT u FROM unnest(rules) u ORDER BY u LOOP
    INSERT INTO dead_letter_list AS d (rule) VALUES (r)
      ON CONFLICT (rule) DO UPDATE SET next = d.next RETURNING * INTO l;
    WITH new AS (
      INSERT INTO dead_letter
        SELECT r, l.next + row_number() OVER (ORDER BY u.at) - 1, u.time_ms, u.code, u.reason, u.record
          FROM unnest(rules, times, codes, reasons, records) WITH ORDINALITY
            u(rule, time_ms, code, reason, record, at)
          WHERE u.rule = r
        RETURNING length(reason) + length(record) AS size)
      SELECT count(*) AS letters, sum(size) AS bytes INTO added FROM new;
    UPDATE dead_letter_list SET next = next + added.letters, bytes = bytes + added.bytes WHERE rule = r;
  END LOOP;
  RETURN NULL;
END $$;

-- By number, so that two nodes that remove the same letters remove no others.
CREATE FUNCTION remove_dead_letters(n int, r text, before bigint) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE l dead_letter_list;
BEGIN
  SELECT * INTO l FROM dead_letter_list WHERE rule = r FOR UPDATE;
  IF NOT FOUND OR before <= l.first THEN RETURN NULL; END IF;
  WITH gone AS (DELETE FROM dead_letter WHERE rule = r AND number >= l.first AND number < before
                RETURNING length(reason) + length(record) AS size)
    UPDATE dead_letter_list
      SET first = least(before, next), bytes = bytes - (SELECT coalesce(sum(size), 0) FROM gone)
      WHERE rule = r;
  RETURN NULL;
END $$;

-- Then deletes the oldest letters of each rule in `limited` that exceed its limits, but not the newest.
-- Returns their numbers. After a limit was lowered, the work is spread over several calls.
CREATE FUNCTION add_and_trim_dead_letters(n int, rules text[], times bigint[], codes int[], reasons bytea[],
                                          records bytea[], limited text[], messages_max bigint[], bytes_max bigint[])
RETURNS bytea LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE l dead_letter_list; gone bigint; counts bytea := '';
BEGIN
  PERFORM add_dead_letters(n, rules, times, codes, reasons, records);
  FOR i IN 1 .. cardinality(limited) LOOP
    SELECT * INTO l FROM dead_letter_list WHERE rule = limited[i];
    gone := 0;
    WHILE gone < least(l.next - l.first - 1, cardinality(rules) + 10000)
        AND (l.next - l.first - gone > messages_max[i] OR l.bytes > bytes_max[i]) LOOP
      l.bytes := l.bytes - (SELECT length(d.reason) + length(d.record) FROM dead_letter d
                            WHERE d.rule = l.rule AND d.number = l.first + gone);
      gone := gone + 1;
    END LOOP;
    IF gone > 0 THEN PERFORM remove_dead_letters(n, l.rule, l.first + gone); END IF;
    counts := counts || int8send(gone);
  END LOOP;
  RETURN counts;
END $$;

-- Ends with the letter that reaches `bytes_max`.
CREATE FUNCTION list_dead_letters(r text, from_number bigint, most bigint, bytes_max bigint)
RETURNS SETOF dead_letter
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE d dead_letter;
BEGIN
  FOR d IN SELECT * FROM dead_letter
      WHERE rule = r AND number >= (SELECT greatest(first, from_number) FROM dead_letter_list WHERE rule = r)
      ORDER BY number LIMIT most LOOP
    RETURN NEXT d;
    bytes_max := bytes_max - length(d.record);
    EXIT WHEN bytes_max <= 0;
  END LOOP;
END $$;

-- Lets one node at a time retry the dead letters of a rule.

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
