CREATE STREAM flights (
  year STRING, month STRING, day STRING, dep_time STRING, sched_dep_time STRING, dep_delay STRING,
  arr_time STRING, sched_arr_time STRING, arr_delay STRING, carrier STRING, flight STRING, tailnum STRING,
  origin STRING, dest STRING, air_time STRING, distance STRING, hour STRING, minute STRING, time_hour STRING
) WITH (KAFKA_TOPIC='flights', VALUE_FORMAT='DELIMITED');

CREATE MATERIALIZED VIEW departures AS
  SELECT origin, time_hour, COUNT(*) AS scheduled, COUNT(delay) AS departed, COALESCE(SUM(delay), 0) AS delay_minutes
  FROM (SELECT origin, time_hour, CAST(NULLIF(dep_delay, 'NA') AS BIGINT) AS delay FROM flights) AS delays
  GROUP BY origin, time_hour;
