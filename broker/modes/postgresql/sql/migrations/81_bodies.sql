-- A message with many receivers is stored once, in `body`, and counts once in queued_bytes().
--
-- Functions call count_bytes() with the `size` of a chunk, which includes its body. Triggers correct
-- that, so the total is right whichever function appends or deletes the chunk. A reference count that
-- the sweep corrects would leave the total too low until that sweep.

ALTER TABLE body ADD digest bytea;      -- SHA-256 of `message`; NULL if version 0.4 has stored it
CREATE INDEX ON body(digest) WHERE digest IS NOT NULL;

-- This function is in a migration, so that all releases share it.
CREATE OR REPLACE FUNCTION count_body_once() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE change bigint;
BEGIN
  IF TG_TABLE_NAME = 'body' THEN
    change := CASE WHEN TG_OP = 'INSERT' THEN length(NEW.message) ELSE -length(OLD.message) END;
  ELSIF TG_OP = 'INSERT' THEN
    change := length(NEW.messages) - NEW.size;
  ELSE
    change := OLD.size - length(OLD.messages);
    -- This may have been the last reference, so the next sweep looks at the body.
    PERFORM FROM dunlin.body WHERE id = OLD.body AND due > now() FOR NO KEY UPDATE SKIP LOCKED;
    IF FOUND THEN UPDATE dunlin.body SET due = now() WHERE id = OLD.body; END IF;
  END IF;
  PERFORM set_config('dunlin.bytes',
    (coalesce(nullif(current_setting('dunlin.bytes', true), '')::bigint, 0) + change)::text, true);
  RETURN NULL;
END $$;
CREATE TRIGGER count_body AFTER INSERT OR DELETE ON body
  FOR EACH ROW EXECUTE FUNCTION count_body_once();
CREATE TRIGGER count_new_reference AFTER INSERT ON chunk
  FOR EACH ROW WHEN (NEW.body IS NOT NULL) EXECUTE FUNCTION count_body_once();
CREATE TRIGGER count_old_reference AFTER DELETE ON chunk
  FOR EACH ROW WHEN (OLD.body IS NOT NULL) EXECUTE FUNCTION count_body_once();

UPDATE cluster SET bytes = bytes + (SELECT coalesce(sum(length(message)), 0) FROM body)
  - (SELECT coalesce(sum(size - length(messages)), 0) FROM chunk WHERE body IS NOT NULL);
