-- The longest queues, for operators (broker/modes/postgresql/admin/stored_backlogs.hpp).

ALTER TABLE chunk ADD arrived timestamptz NOT NULL DEFAULT now();

-- An index on the length would slow every append, so the census finds them.
ALTER TABLE census
  ADD partial_longest uuid[] NOT NULL DEFAULT '{}',
  ADD longest uuid[] NOT NULL DEFAULT '{}';
