-- The queues that are about to lose messages, for operators (sql/functions/census.sql).

-- The number of queues at risk, and of their messages. `at_risk` omits those in `longest`.
ALTER TABLE census
  ADD partial_at_risk bigint[],
  ADD at_risk bigint[];
