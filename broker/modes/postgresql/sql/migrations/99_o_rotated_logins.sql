-- Sessions that have passed to another user.

-- While `inherited_queue` equals `queue`, the point-to-point messages before the position
-- `inherited_end` were for a former user, and are dropped.
ALTER TABLE session ADD inherited_queue bigint, ADD inherited_end bigint;
