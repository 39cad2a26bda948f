-- Nodes whose process seems to have ended. decisions/2027-01-05-fence-at-once-and-expel-later.md

-- `locked_on` identifies the primary on which the connection of the last beat held the node's lock.
ALTER TABLE node ADD fenced bool NOT NULL DEFAULT false, ADD locked_on timestamptz;
