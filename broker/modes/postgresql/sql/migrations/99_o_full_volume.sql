-- Draining or ending a session has to free a full volume.
--
-- These statements stop no node, but wait for a running vacuum. So the file's name puts them before
-- the migrations that lock tables exclusively in the same transaction.

-- The space of deleted chunks is free only after a vacuum, which a few megabytes now cause.
ALTER TABLE chunk SET (autovacuum_vacuum_threshold = 2000, toast.autovacuum_vacuum_threshold = 2000);

-- The end of a session writes to these tables, which are usually empty. They get their first pages
-- here, and keep them.
ALTER TABLE dropped_queue SET (vacuum_truncate = false);
ALTER TABLE ended_session SET (vacuum_truncate = false);
INSERT INTO dropped_queue(queue, after) VALUES (0, 0);
INSERT INTO ended_session(queue, reason, messages) VALUES (0, '', 0);
DELETE FROM dropped_queue WHERE queue = 0;
DELETE FROM ended_session WHERE queue = 0;
