-- Lets one node at a time retry the dead letters of a rule.

CREATE TABLE dead_letter_retry(
  rule text PRIMARY KEY,
  node int NOT NULL);                   -- the row has no effect once this node is expelled
