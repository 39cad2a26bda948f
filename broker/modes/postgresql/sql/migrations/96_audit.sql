-- The audit log of the cluster (broker/modes/postgresql/admin/database_audit.hpp).

CREATE TABLE audit(
  kind bytea,
  id bytea,                             -- sorts by time
  searched bytea NOT NULL,              -- the text that a search looks at
  entry bytea NOT NULL,                 -- AuditEntry of proto/api.proto
  PRIMARY KEY (kind, id));
