-- The queues whose publishers wait (broker/modes/postgresql/inbox/writer/back_pressure.hpp).

-- claim() sets these columns. They are valid only while abs(pace) equals `claim`, because rows
-- that releases before 0.6 claimed have stale values.
ALTER TABLE session
  ADD pace bigint,                      -- `claim`, negated while the client is slow (client_pace.hpp)
  ADD client_hash bigint,               -- as the shards know a member of a group
  ADD former_expiry_s bigint;           -- before the claim; NULL: the claim has created the session
