-- Subscriptions and their routes (broker/modes/postgresql/inbox/subscriptions.hpp).
--
-- SUBACK waits until every node has loaded the version of the routes that subscribe() has returned.
-- The version rises when routes are added or removed, and when another server has become the primary.
-- So a server from which a node has loaded its routes has every subscription that was acknowledged,
-- even if it has been deposed since, and match_subscriptions() needs no confirm() there.

-- `server` is what load_routes() has returned, in its binary form.
CREATE FUNCTION is_server(server bigint) RETURNS bool LANGUAGE sql STABLE
  AS $$ SELECT int8send(server) = timestamptz_send(pg_postmaster_start_time()) $$;

CREATE FUNCTION current_routes_version() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
  UPDATE routes_version SET version = version + 1, server = pg_postmaster_start_time()
    WHERE server <> pg_postmaster_start_time();
  RETURN (SELECT version FROM routes_version);
END $$;

-- Negative options remove a subscription. `group_keys` has the key of a group's filter, and NULL for
-- other subscriptions. `routes` has NULL for those that need none. Returns the version of the routes.
-- `withheld_groups` has the id of the group that a placeholder keeps, and NULL for other subscriptions.
CREATE FUNCTION subscribe(n int, keys uuid[], sessions uuid[], queues bigint[], option_sets int[],
                          identifiers int[], filters bytea[], group_keys uuid[], routes uuid[],
                          patterns bytea[], shapes bytea[], unsent_froms bigint[], withheld_groups uuid[])
RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE c record; group_queue bigint; v bigint; others int[];
BEGIN
  PERFORM pg_advisory_xact_lock_shared(1685417580, -1);  -- excludes prune_routes()
  -- The groups, the members that leave them, and the sessions that lose a permission.
  PERFORM FROM session WHERE id = ANY(array_remove(withheld_groups, NULL) || ARRAY(
      SELECT unnest(CASE WHEN u.group_key IS NULL THEN ARRAY[u.session]
                         WHEN u.options < 0 THEN ARRAY[u.key, u.session] ELSE ARRAY[u.key] END)
      FROM unnest(keys, sessions, option_sets, group_keys) u(key, session, options, group_key)
      WHERE u.group_key IS NOT NULL OR u.options = option_revoked())) ORDER BY id FOR UPDATE;
  IF cardinality(keys) < batch_sessions_min() THEN
    others := ARRAY(SELECT generate_series(1, cardinality(keys)));
  ELSE
    others := subscribe_plain(keys, sessions, queues, option_sets, identifiers, filters, group_keys, routes,
                              withheld_groups);
  END IF;
  FOR c IN SELECT keys[at] AS key, sessions[at] AS session, queues[at] AS queue, option_sets[at] AS options,
        identifiers[at] AS identifier, filters[at] AS filter, group_keys[at] AS group_key,
        coalesce(routes[at], withheld_groups[at],
                 CASE WHEN is_placeholder(filters[at]) THEN mark_forbidden() END) AS route,
        unsent_froms[at] AS unsent_from, withheld_groups[at] AS withheld_group
      FROM unnest(others) at LOOP
    IF c.options < 0 THEN
      DELETE FROM subscription WHERE key = c.key AND session = c.session;
      IF c.options = option_revoked() THEN
        UPDATE session SET flags = flags | flag_out_of_step() | flag_awaits_purge()
          WHERE id = c.session AND flags <> flags | flag_out_of_step() | flag_awaits_purge();
      END IF;
      IF c.group_key IS NOT NULL THEN
        PERFORM return_unsent(c.session, c.queue, c.key, c.unsent_from);
        PERFORM drop_group_if_unused(c.key);
      ELSIF c.withheld_group IS NOT NULL THEN
        PERFORM drop_group_if_unused(c.withheld_group);
      END IF;
      CONTINUE;
    END IF;
    IF c.group_key IS NOT NULL THEN
      INSERT INTO session(id, queue, stored, next, acked, sent)
        SELECT c.key, nextval('claim_number'), true, p, p, p FROM first_group_position() p
        ON CONFLICT (id) DO UPDATE SET stored = true RETURNING queue INTO group_queue;
      -- Its route has its id as the key. If the route exists, the inbox may have messages, so any
      -- member keeps it, also one that needs none.
      INSERT INTO subscription VALUES (c.group_key, c.key, group_queue,
          option_group() | option_retain_as_published() | 2, 0, c.filter, c.key)
        ON CONFLICT DO NOTHING;
    END IF;
    INSERT INTO subscription AS b
      VALUES (c.key, c.session, c.queue, c.options, c.identifier, c.filter, c.route)
      ON CONFLICT (key, session)
      DO UPDATE SET options = c.options, identifier = c.identifier, route = c.route
      WHERE (b.options, b.identifier, b.route) IS DISTINCT FROM (c.options, c.identifier, c.route);
  END LOOP;
  IF NOT array_remove(routes, NULL) <@ ARRAY(SELECT key FROM route WHERE key = ANY(routes)) THEN
    UPDATE routes_version SET version = version + 1 RETURNING version INTO v;
    INSERT INTO route SELECT k, v, p, s, CASE WHEN g IS NULL THEN '' ELSE f END
      FROM unnest(routes, patterns, shapes, group_keys, filters) u(k, p, s, g, f)
      WHERE k IS NOT NULL ON CONFLICT DO NOTHING;
  END IF;
  RETURN int8send(current_routes_version());
END $$;

-- Removes the routes that no subscription uses. Returns the version of the routes. It gives up if a
-- subscribe() is slow, because all later ones wait behind its lock request.
CREATE FUNCTION prune_routes(n int) RETURNS bytea
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET lock_timeout = '100ms' AS $$
DECLARE
  unused uuid[] := ARRAY(SELECT r.key FROM route r
    WHERE (SELECT true FROM subscription b WHERE b.route = r.key LIMIT 1) IS NULL);
BEGIN
  IF cardinality(unused) > 0 THEN
    PERFORM pg_advisory_xact_lock(1685417580, -1);
    DELETE FROM route r WHERE r.key = ANY(unused)
      AND (SELECT true FROM subscription b WHERE b.route = r.key LIMIT 1) IS NULL;
    IF FOUND THEN UPDATE routes_version SET version = version + 1, pruned = version + 1; END IF;
  END IF;
  RETURN int8send(current_routes_version());
EXCEPTION WHEN lock_not_available THEN
  RETURN (SELECT int8send(version) FROM routes_version);
END $$;

-- The routes that were added since version `after`, or all if any were removed. At least one row.
CREATE FUNCTION load_routes(after bigint)
RETURNS TABLE(version bigint, pattern bytea, shape bytea, group_filter bytea, replaces bool,
              server timestamptz) LANGUAGE plpgsql AS $$
BEGIN
  RETURN QUERY SELECT v.version, r.pattern, r.shape, r.group_filter, v.pruned > after,
      pg_postmaster_start_time()
    FROM routes_version v LEFT JOIN route r ON r.version > after OR v.pruned > after;
END $$;

COMMENT ON FUNCTION is_server IS 'inherits';
COMMENT ON FUNCTION current_routes_version IS 'inherits';
