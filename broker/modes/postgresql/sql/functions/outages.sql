-- Outages, in which no client can return and which therefore do not count against its deadlines.

-- The first heartbeat after an outage records it. A claim or a sweep may be earlier.
CREATE FUNCTION unrecorded_outage() RETURNS SETOF outage LANGUAGE sql STABLE AS $$
  SELECT max(beat_at), now() FROM node WHERE NOT expelled HAVING max(beat_at) < now() - interval '1.5 s' $$;

CREATE FUNCTION recent_outages() RETURNS SETOF outage LANGUAGE sql STABLE AS $$
  SELECT * FROM outage UNION ALL SELECT * FROM unrecorded_outage() $$;

-- An interval of `length_s` that had not ended when an outage began starts again at its end. The
-- client gets at least 5 s for its next attempt, but no more than twice the outage. Applying this
-- twice changes nothing, so it is done when a deadline is met, and not to all rows at once.
CREATE FUNCTION after_outages(deadline timestamptz, length_s bigint) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN greatest(deadline, (
    SELECT max(ended + least(greatest(length_s, 5) * interval '1 s', 2 * (ended - began)))
      FROM recent_outages() WHERE began < deadline));
END $$;

-- For those that only read a session, which the sweep may not have reached since an outage.
CREATE FUNCTION has_expired(expires timestamptz, expiry_s bigint) RETURNS bool LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN expires <= now() THEN expiry_s = 0 OR after_outages(expires, expiry_s) <= now() ELSE false END $$;

CREATE FUNCTION extend_deadlines(s session) RETURNS session LANGUAGE plpgsql AS $$
BEGIN
  IF s.expires IS NULL THEN RETURN s; END IF;  -- its client is connected
  IF s.stored AND s.expiry_s > 0 THEN s.expires := after_outages(s.expires, s.expiry_s); END IF;
  IF s.will IS NOT NULL THEN
    s.will_due := after_outages(s.will_due, least(s.will_delay_s, s.expiry_s));
  END IF;
  RETURN s;
END $$;

-- Part of sweep().
CREATE FUNCTION forget_outages() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM outage WHERE began IN (
    SELECT began FROM outage WHERE ended + 2 * (ended - began) < now() FOR UPDATE SKIP LOCKED);
END $$;

COMMENT ON FUNCTION unrecorded_outage IS 'inherits';
COMMENT ON FUNCTION recent_outages IS 'inherits';
COMMENT ON FUNCTION after_outages IS 'inherits';
COMMENT ON FUNCTION has_expired IS 'inherits';
COMMENT ON FUNCTION extend_deadlines IS 'inherits';
COMMENT ON FUNCTION forget_outages IS 'inherits';
