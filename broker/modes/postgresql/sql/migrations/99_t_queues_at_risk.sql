-- The queues that are about to lose messages, for operators (sql/functions/census.sql).

-- Their number, and that of their messages. `at_risk` is without those in `longest`.
ALTER TABLE census
  ADD partial_at_risk bigint[],
  ADD at_risk bigint[];
