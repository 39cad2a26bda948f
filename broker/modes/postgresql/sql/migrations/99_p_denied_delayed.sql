-- A delayed message that waits for its permission stays claimed, so claims must not visit those.

CREATE INDEX delayed_unclaimed ON delayed(due) WHERE node IS NULL;
CREATE INDEX delayed_claimed ON delayed(node, due) WHERE node IS NOT NULL;
