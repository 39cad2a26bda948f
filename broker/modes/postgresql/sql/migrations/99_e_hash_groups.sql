-- Groups whose strategy selects the member for each message.

-- Of a group in which some members are ahead of others.
ALTER TABLE session
  ADD scanned bigint[],                 -- for each member by id: up to here, no message is for it
  ADD scanned_for uuid;                 -- a hash of all that has decided which member gets a message
