-- What operators ask about sessions and shared subscriptions. broker/modes/postgresql/admin/queries.hpp calls these.

-- Offline sessions ----------------------------------------------------------------------------------

CREATE TYPE session_summary AS (
  place bytea, client_id bytea, user_name bytea, expiry_s bigint, subscriptions bigint,
  messages bigint, bytes bigint, in_flight bigint, filters bytea[], options int[], identifiers int[],
  queue bigint, owner text, dropped bigint, drop_reason text, dropped_ms bigint, overflowed bigint,
  overflowed_ms bigint, expired bigint, expired_ms bigint, is_group bool);

-- With the subscriptions that have one of the keys, or with NULL all. Expired messages are left out
-- of the counts as far as they are in the first `chunks_max` chunks. Only the owner of a connected
-- session knows how far it has sent: `owner_sent`.
CREATE FUNCTION summarize(s session, keys uuid[], chunks_max int, owner_sent bigint DEFAULT NULL)
RETURNS session_summary LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
  r session_summary; expired record; passed record; now_ms bigint := unix_ms(now());
  sent bigint := greatest(s.acked, coalesce(owner_sent, CASE WHEN s.flags & flag_sent_is_estimate() = 0 THEN s.sent END));
BEGIN
  r.client_id := name_of(s); r.is_group := s.client_id IS NULL;
  r.user_name := s.user_name; r.expiry_s := s.expiry_s;
  r.queue := s.queue;
  IF s.drops_queue = s.queue THEN
    r.dropped := s.dropped; r.drop_reason := s.drop_reason; r.dropped_ms := unix_ms(s.dropped_at);
    r.overflowed := s.overflowed; r.overflowed_ms := unix_ms(s.overflowed_at);
    r.expired := s.expired; r.expired_ms := unix_ms(s.expired_at);
  END IF;
  SELECT count(*), array_agg(b.filter) FILTER (WHERE b.wanted),
      array_agg(b.options) FILTER (WHERE b.wanted), array_agg(b.identifier) FILTER (WHERE b.wanted)
    INTO r.subscriptions, r.filters, r.options, r.identifiers
    FROM (SELECT x.*, keys IS NULL OR x.key = ANY(keys) AS wanted FROM subscription x
          WHERE x.queue = s.queue) b;
  IF s.messages = 0 THEN RETURN r; END IF;
  -- A chunk that was sent in part counts in proportion.
  SELECT coalesce(sum(k.part), 0) AS count, coalesce(sum(k.size * k.part / k.count), 0) AS size,
      coalesce(sum(k.part - greatest(s.acked - (k.last - k.count), 0)), 0) AS unacknowledged
    INTO passed
    FROM (SELECT c.*, least(c.count, sent - (c.last - c.count)) AS part FROM (
            (SELECT last, count, size FROM chunk WHERE queue = s.queue AND last > s.acked AND last <= sent
             ORDER BY last LIMIT 65535)  -- no more can be in flight
            UNION ALL (SELECT last, count, size FROM chunk WHERE queue = s.queue AND last > sent
                       ORDER BY last LIMIT 1)) c) k
    WHERE k.part > 0;
  SELECT coalesce(sum(k.part), 0) AS count, coalesce(sum(k.size * k.part / k.count), 0) AS size
    INTO expired
    FROM (SELECT c.count, c.size, c.expires_ms, least(c.count, c.last - sent) AS part FROM chunk c
          WHERE c.queue = s.queue AND c.last > sent ORDER BY c.last LIMIT chunks_max) k
    WHERE k.expires_ms <= now_ms;
  r.in_flight := passed.unacknowledged;
  r.messages := greatest(s.messages - passed.count - expired.count, 0);
  r.bytes := CASE WHEN r.messages > 0 THEN s.bytes - passed.size - expired.size END;
  RETURN r;
EXCEPTION WHEN OTHERS THEN  -- a damaged session can still be listed and ended
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
  r.messages := s.messages; r.bytes := s.bytes;
  RETURN r;
END $$;

-- No row if the client has no persistent session. `owner` is the live node that has it, if any.
CREATE FUNCTION find_session(session_id uuid) RETURNS SETOF session_summary
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE s session; r session_summary;
BEGIN
  SELECT * INTO s FROM session WHERE id = session_id;
  IF NOT FOUND OR NOT s.stored OR s.client_id IS NULL OR has_expired(s.expires, s.expiry_s) THEN RETURN; END IF;
  r := summarize(s, NULL, 10000);
  r.owner := (SELECT name FROM node WHERE id = s.node AND NOT expelled);
  RETURN NEXT r;
END $$;

-- The same for a name that may be that of a group.
CREATE FUNCTION find_group_or_session(group_id uuid, session_id uuid) RETURNS SETOF session_summary
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT r.* FROM session s, summarize(s, '{}', 32) r WHERE s.id = group_id;
  IF NOT FOUND THEN RETURN QUERY SELECT * FROM find_session(session_id); END IF;
END $$;

-- Of connected sessions, which their owner has sent up to these positions.
CREATE FUNCTION summarize_connected(ids uuid[], queues bigint[], sents bigint[])
RETURNS SETOF session_summary LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE c record; s session;
BEGIN
  FOR c IN SELECT * FROM unnest(ids, queues, sents) u(id, queue, sent) LOOP
    SELECT * INTO s FROM session WHERE id = c.id;
    CONTINUE WHEN s.queue IS DISTINCT FROM c.queue;
    RETURN NEXT summarize(s, '{}', greatest(10000 / cardinality(ids), 32), c.sent);
  END LOOP;
END $$;

-- Those with the most drops among the groups, the offline sessions and those of node `n`. It looks at
-- the 10,000 rows with the most.
CREATE FUNCTION most_dropped(n int, most int) RETURNS SETOF session_summary
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE s session; r session_summary;
BEGIN
  FOR s IN SELECT * FROM (SELECT * FROM session WHERE dropped > 0 ORDER BY dropped DESC LIMIT 10000) t
      WHERE t.drops_queue = t.queue AND t.stored
        AND (t.client_id IS NULL OR t.node = n OR t.node IS NULL AND NOT has_expired(t.expires, t.expiry_s))
      LIMIT most LOOP
    r := summarize(s, '{}', 32);
    r.owner := (SELECT name FROM node WHERE id = s.node);
    RETURN NEXT r;
  END LOOP;
END $$;

-- A regular expression for the filters, encoded as 'escape', that have a topic in common with this one.
CREATE FUNCTION overlap_pattern(filter bytea) RETURNS text LANGUAGE plpgsql AS $$
DECLARE levels text[] := string_to_array(encode(filter, 'escape'), '/'); rest text := '(/#)?'; here text;
BEGIN
  FOR i IN REVERSE cardinality(levels)..1 LOOP
    here := CASE levels[i] WHEN '#' THEN '.*' WHEN '+' THEN '(#|[^/]*' || rest || ')'
      ELSE '(#|([+]|' || regexp_replace(levels[i], '[^a-zA-Z0-9]', E'\\\\\\&', 'g') || ')' || rest || ')' END;
    rest := CASE levels[i] WHEN '#' THEN '(/.*)?' ELSE '/' || here END;
  END LOOP;
  RETURN '^([$]share/[^/]+/)?' || CASE WHEN levels[1] LIKE '$%' THEN '(?![+#])' ELSE '(?![$])' END || here || '$';
END $$;

-- As in broker/operate/text_search.hpp.
CREATE FUNCTION has_part(whole bytea, part bytea, ignores_case bool) RETURNS bool LANGUAGE sql IMMUTABLE AS $$
  SELECT CASE WHEN ignores_case
    THEN position(decode(lower(encode(part, 'escape') COLLATE "C"), 'escape')
                  IN decode(lower(encode(whole, 'escape') COLLATE "C"), 'escape'))
    ELSE position(part IN whole) END > 0 $$;

-- The offline sessions after a place, by client ID; with `keys` the subscribers of these filters, by
-- id. Reads at most `scan_max` rows. Unless the list ends, the last row has only the next place.
-- With `overlapping`, only sessions with a subscription that overlaps with that filter.
CREATE FUNCTION list_sessions(after_id uuid, after_name bytea, prefix bytea, part bytea,
                              of_user bytea, keys uuid[], most int, scan_max int, overlapping bytea,
                              ignores_case bool)
RETURNS SETOF session_summary LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
  short_prefix bytea := substr(prefix, 1, 128); by_name bool := cardinality(keys) = 0;
  candidates refcursor; s session; last_id uuid; last_name bytea; r session_summary;
  scanned int := 0; listed int := 0;
  pattern text := CASE WHEN overlapping <> '' THEN overlap_pattern(overlapping) END;
BEGIN
  IF after_name < short_prefix AND by_name THEN
    after_name := short_prefix; after_id := '00000000-0000-0000-0000-000000000000';
  END IF;
  IF NOT by_name THEN
    keys := keys || ARRAY(SELECT g.session FROM subscription g
                          WHERE g.key = ANY(keys) AND g.options & option_group() <> 0);
    OPEN candidates FOR SELECT t.* FROM (
        SELECT DISTINCT b.session FROM unnest(keys) u(key),
          LATERAL (SELECT x.session FROM subscription x WHERE x.key = u.key AND x.session > after_id
                   ORDER BY x.session LIMIT scan_max) b
        ORDER BY b.session LIMIT scan_max) m JOIN session t ON t.id = m.session ORDER BY m.session;
  ELSIF of_user <> '' THEN
    OPEN candidates FOR SELECT * FROM session t
      WHERE t.node IS NULL AND t.stored AND t.user_name <> ''
        AND (substr(t.user_name, 1, 128), substr(t.client_id, 1, 128), t.id)
          > (substr(of_user, 1, 128), after_name, after_id)
      ORDER BY substr(t.user_name, 1, 128), substr(t.client_id, 1, 128), t.id LIMIT scan_max;
  ELSE
    OPEN candidates FOR SELECT * FROM session t
      WHERE t.node IS NULL AND t.stored AND t.client_id IS NOT NULL
        AND (substr(t.client_id, 1, 128), t.id) > (after_name, after_id)
      ORDER BY substr(t.client_id, 1, 128), t.id LIMIT scan_max;
  END IF;
  LOOP
    FETCH candidates INTO s;
    IF NOT FOUND OR by_name AND (substr(s.client_id, 1, length(short_prefix)) <> short_prefix
        OR of_user <> '' AND substr(s.user_name, 1, 128) <> substr(of_user, 1, 128)) THEN
      RETURN;
    END IF;
    IF pattern IS NOT NULL THEN
      keys := ARRAY(SELECT x.key FROM subscription x WHERE x.queue = s.queue AND encode(x.filter, 'escape') ~ pattern);
    END IF;
    IF has_part(s.client_id, part, ignores_case) AND s.node IS NULL AND s.stored
        AND NOT has_expired(s.expires, s.expiry_s) AND substr(s.client_id, 1, length(prefix)) = prefix
        AND (of_user = '' OR s.user_name = of_user) AND (pattern IS NULL OR keys <> '{}') THEN
      EXIT WHEN listed = most;
      listed := listed + 1;
      RETURN NEXT summarize(s, keys, 32);
    END IF;
    last_id := s.id; last_name := s.client_id; scanned := scanned + 1;
    EXIT WHEN scanned = scan_max;
  END LOOP;
  r.place := uuid_send(last_id) || coalesce(substr(last_name, 1, 128), '');
  RETURN NEXT r;
END $$;

-- The client IDs of a user's persistent sessions. One snapshot covers the offline sessions and the
-- owned ones, so none escapes by changing hands. It reads all owned rows, which have no index by user.
CREATE FUNCTION sessions_of_user(of_user bytea, after_name bytea, most int) RETURNS SETOF bytea
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  RETURN QUERY SELECT s.client_id FROM (
      SELECT t.client_id, t.user_name, t.expires, t.expiry_s FROM session t WHERE t.node IS NOT NULL AND t.stored
      UNION ALL
      SELECT t.client_id, t.user_name, t.expires, t.expiry_s FROM session t
        WHERE t.node IS NULL AND t.stored AND t.user_name <> ''
          AND substr(t.user_name, 1, 128) = substr(of_user, 1, 128)) s
    WHERE s.user_name = of_user AND s.client_id > after_name
      AND NOT has_expired(s.expires, s.expiry_s)
    ORDER BY s.client_id LIMIT most;
END $$;

-- The first chunks of a stored session after `owner_sent`, up to about 16 MiB. Each has the first
-- position that is of interest, and the first that was never sent.
CREATE FUNCTION peek_queue(session_id uuid, owner_sent bigint, most int)
RETURNS TABLE(first bigint, sent bigint, last bigint, count int, member bytea, messages bytea)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE s session;
BEGIN
  SELECT * INTO s FROM session t WHERE t.id = session_id AND t.stored;
  RETURN QUERY SELECT greatest(s.acked, owner_sent),
      CASE WHEN s.node IS NULL AND s.flags & flag_sent_is_estimate() = 0 THEN s.sent ELSE 0 END,
      k.last, k.count, k.member, k.messages || coalesce((SELECT b.message FROM body b WHERE b.id = k.body), '')
    FROM (SELECT c.*, sum(c.size) OVER (ORDER BY c.last ROWS UNBOUNDED PRECEDING) - c.size AS bytes_before
          FROM chunk c WHERE c.queue = s.queue AND c.last > greatest(s.acked, owner_sent)
          ORDER BY c.last LIMIT most) k
    WHERE k.bytes_before < 16 << 20 ORDER BY k.last;
END $$;

-- Shared subscriptions ------------------------------------------------------------------------------

-- The messages of each group in a member's queue. Beyond 1,000 chunks, it extrapolates.
CREATE FUNCTION count_held(s session) RETURNS TABLE(of_group uuid, held bigint) LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN QUERY SELECT k.origin, (count(*) * s.messages / sum(sum(k.count)) OVER ())::bigint
    FROM (SELECT origin, count FROM chunk WHERE queue = s.queue AND last > s.acked ORDER BY last LIMIT 1000) k
    GROUP BY k.origin;
EXCEPTION WHEN OTHERS THEN  -- a damaged member can still be listed and ended
  IF NOT is_data_error(SQLSTATE) THEN RAISE; END IF;
END $$;

-- The groups whose "$share/name/filter" begins with `start`, or with `is_whole` equals it. The arrays
-- have the first `members_max` members. An offline one has no node. A withheld one counts as offline.
CREATE FUNCTION list_shares(start bytea, is_whole bool, after bytea, most int, members_max int)
RETURNS TABLE(share bytea, queued bigint, queued_bytes bigint, lost bigint, held bigint, connected bigint,
              offline bigint, client_ids bytea[], nodes text[], persistent bool[], qos int[], holds bigint[])
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off AS $$
DECLARE ids uuid[]; filters bytea[]; counts jsonb;
BEGIN
  IF is_whole THEN  -- the id is that of group_key() in inbox/store/store.hpp
    SELECT array_agg(s.id), array_agg(start) INTO ids, filters FROM session s
      WHERE s.id = encode(substr(sha256(decode('00', 'hex') || start), 1, 16), 'hex')::uuid AND start > after
        AND (SELECT true FROM subscription x WHERE x.queue = s.queue LIMIT 1);
  ELSE
    SELECT array_agg(b.session), array_agg(b.filter) INTO ids, filters
      FROM (SELECT x.session, x.filter FROM subscription x
            WHERE x.options & option_group() <> 0 AND x.filter > after
              AND substr(x.filter, 1, length(start)) = start
            ORDER BY x.filter LIMIT most) b;
  END IF;
  -- By member and group. A member of many groups is read once.
  SELECT jsonb_object_agg(s.id::text || h.of_group, h.held) INTO counts
    FROM session s, count_held(s) h
    WHERE s.id = ANY(ARRAY(SELECT DISTINCT y.session FROM subscription y WHERE y.key = ANY(ids)))
      AND s.messages > 0 AND h.of_group IS NOT NULL;
  RETURN QUERY SELECT b.filter, g.messages, g.bytes,
      CASE WHEN g.drops_queue = g.queue THEN g.dropped ELSE 0 END, m.*
    FROM unnest(ids, filters) b(session, filter)
      JOIN session g ON g.id = ANY(ARRAY[b.session]),
      LATERAL (
        SELECT coalesce(sum(t.count), 0)::bigint, count(*) FILTER (WHERE t.is_served),
            count(*) FILTER (WHERE NOT t.is_served),
            array_agg(t.client_id) FILTER (WHERE t.rank <= members_max),
            array_agg(coalesce(t.node, '')) FILTER (WHERE t.rank <= members_max),
            array_agg(t.stored) FILTER (WHERE t.rank <= members_max),
            array_agg(t.options & option_qos()) FILTER (WHERE t.rank <= members_max),
            array_agg(t.count) FILTER (WHERE t.rank <= members_max)
          FROM (SELECT u.*, u.node IS NOT NULL AND u.options & option_withheld() = 0 AS is_served,
              row_number() OVER (ORDER BY u.node IS NULL, u.count DESC) AS rank FROM (
            SELECT s.client_id, s.stored, y.options,
                (SELECT o.name FROM node o WHERE o.id = s.node AND NOT o.expelled AND s.expires IS NULL) AS node,
                coalesce((counts ->> (s.id::text || g.id))::bigint, 0) AS count
              FROM (SELECT x.session, x.options FROM subscription x WHERE x.key = g.id
                    UNION ALL
                    SELECT x.session, x.options FROM subscription x
                      WHERE x.route = g.id AND x.options & option_withheld() <> 0) y
                JOIN session s ON s.id = ANY(ARRAY[y.session]) OFFSET 0) u) t) m
    ORDER BY b.filter;
END $$;

-- The group then ends with its last member. See is_declared().
CREATE FUNCTION remove_declaration(n int, group_id uuid) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off AS $$
BEGIN
  PERFORM FROM session WHERE id = group_id FOR UPDATE;
  DELETE FROM subscription WHERE key = group_id AND session = '00000000-0000-0000-0000-000000000000';
  PERFORM drop_group_if_unused(group_id);
  RETURN NULL;
END $$;

COMMENT ON FUNCTION has_part IS 'inherits';
COMMENT ON FUNCTION count_held IS 'inherits';
