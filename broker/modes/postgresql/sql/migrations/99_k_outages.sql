-- Outages, in which no client can return and which therefore do not count against its deadlines.

-- `asynchronous_commit` is the node's key of that name; see check_settings().
ALTER TABLE node ADD beat_at timestamptz, ADD asynchronous_commit bool NOT NULL DEFAULT false;

-- The recent times in which nodes were running but none had a heartbeat.
CREATE TABLE outage(began timestamptz, ended timestamptz, PRIMARY KEY (began, ended));
