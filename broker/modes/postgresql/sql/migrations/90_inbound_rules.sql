-- The commit marks of inbound rules.

-- commit_mark in rules/queue/message_queue.hpp
CREATE TABLE commit_mark(
  consumer text,
  part text,
  time_ms bigint NOT NULL,
  last bigint NOT NULL,
  PRIMARY KEY (consumer, part)
) WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
