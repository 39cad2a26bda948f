-- Queues without a cap, which only the database's space bounds. broker/core/queue_room.hpp has the rules.

-- Limits and back-pressure apply to the length above the base. Only append() lowers the base, so it
-- can exceed the length.
ALTER TABLE session
  ADD base_messages bigint NOT NULL DEFAULT 0,
  ADD base_bytes bigint NOT NULL DEFAULT 0;

ALTER TABLE node ADD keeps_backlogs bool NOT NULL DEFAULT false;  -- false: release 0.8
