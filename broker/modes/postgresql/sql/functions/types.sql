-- The types that the functions of several files use. This file is installed first.

-- How many bytes one queue may hold, given store.postgresql.bytes_max: a quarter of what is left.
CREATE TYPE queue_room AS (
  connected bigint,                     -- also a group with a connected member
  offline bigint,                       -- these leave a sixteenth of the limit to the former
  is_tight bool);                       -- half is used, so an offline queue cannot exceed its room

-- queue_limits in broker/modes/postgresql/inbox/store/store.hpp. limits_row() in limit_parameters.hpp
-- sends the fields in this order.
CREATE TYPE queue_limits AS (
  messages_max bigint,
  window_max bigint,
  bytes_max bigint,
  drops_oldest bool,
  grace_ms bigint,
  total_bytes_max bigint,
  incoming_bytes bigint,
  share_prefixes bytea[],
  share_messages bigint[],
  share_bytes bigint[],
  space_max bigint,
  counts_spools bool,
  blocking_groups uuid[]);
