-- `dunlin store import` (broker/cli/import_writer.hpp). No node runs meanwhile.

-- Each session, will, retained and delayed message that was imported. So a repeated import brings
-- back nothing that has been delivered or removed since.
CREATE TABLE imported(
  id uuid PRIMARY KEY,
  epoch bigint NOT NULL DEFAULT 0,      -- of the session's last CONNECT
  source_ms bigint NOT NULL DEFAULT 0); -- when the node that had the session ran last
