-- Large messages are in the TOAST table of `chunk`. A throttled vacuum frees their pages more slowly
-- than nodes fill them, so the table would keep growing, and new pages cost more than reused ones.
--
-- The statement's lock, SHARE UPDATE EXCLUSIVE, stops no node. But it waits for a running vacuum, so the
-- file's name puts it before the migrations that lock tables exclusively in the same transaction.
ALTER TABLE chunk SET (toast.autovacuum_vacuum_cost_delay = 0);
