-- The catalog and the bans. broker/modes/postgresql/admin/shared_items.hpp says how nodes use them.

-- One row. Its lock makes versions visible in their order, so a reader needs only a cursor.
CREATE TABLE item_version(version bigint NOT NULL)
  WITH (fillfactor = 10, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
INSERT INTO item_version VALUES (0);

CREATE TABLE item(
  family int,
  key uuid,
  version bigint NOT NULL,
  stamp bigint NOT NULL,                -- the higher one wins, unsigned
  expires_ms bigint,                    -- Unix time at which the row may go
  value bytea NOT NULL,
  PRIMARY KEY (family, key));
CREATE INDEX ON item(family, version);
CREATE INDEX ON item(expires_ms) WHERE expires_ms IS NOT NULL;
