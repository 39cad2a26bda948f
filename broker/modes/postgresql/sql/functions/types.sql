-- The types that the functions of several files use. This file is installed first.

-- How many bytes one queue may hold, given store.postgresql.bytes_max: a quarter of what is left.
CREATE TYPE queue_room AS (
  connected bigint,                     -- also a group with a connected member
  offline bigint,                       -- these leave a sixteenth of the limit to the former
  is_tight bool);                       -- half is used, so an offline queue cannot exceed its room
