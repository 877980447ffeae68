SET 'auto.offset.reset' = 'earliest';

CREATE STREAM shipments (id STRING KEY, carrier STRING)
  WITH (KAFKA_TOPIC = 'shipments', VALUE_FORMAT = 'JSON');
CREATE TABLE customers (name STRING PRIMARY KEY, city STRING)
  WITH (KAFKA_TOPIC = 'customers', VALUE_FORMAT = 'JSON');

-- A dropped stream must stay dropped when the command topic is replayed.
CREATE STREAM dropped (id STRING KEY, carrier STRING) WITH (KAFKA_TOPIC = 'shipments', VALUE_FORMAT = 'JSON');
DROP STREAM dropped;

CREATE TABLE hourly AS
  SELECT customer, AS_VALUE(customer) AS buyer, WINDOWSTART AS start_ms, COUNT(*) AS orders, SUM(cents) AS total
  FROM orders WINDOW TUMBLING (SIZE 1 HOUR, RETENTION 7 DAYS, GRACE PERIOD 1 DAY) GROUP BY customer;

CREATE TABLE visits AS
  SELECT customer, AS_VALUE(customer) AS buyer, WINDOWSTART AS start_ms, WINDOWEND AS end_ms, COUNT(*) AS orders
  FROM orders WINDOW SESSION (30 MINUTES, RETENTION 7 DAYS, GRACE PERIOD 1 DAY) GROUP BY customer;

CREATE TABLE cities AS
  SELECT city, AS_VALUE(city) AS town, COUNT(*) AS residents FROM customers GROUP BY city;

CREATE STREAM located AS
  SELECT o.customer, o.id AS order_id, c.city AS city FROM orders o JOIN customers c ON o.customer = c.name;

CREATE STREAM shipped AS
  SELECT o.id, AS_VALUE(o.id) AS order_id, o.cents AS cents, s.carrier AS carrier
  FROM orders o JOIN shipments s WITHIN 1 HOUR GRACE PERIOD 1 DAY ON o.id = s.id;

SET 'processing.guarantee' = 'exactly_once_v2';

CREATE TABLE totals AS
  SELECT customer, AS_VALUE(customer) AS buyer, COUNT(*) AS orders, SUM(cents) AS total, MIN(cents) AS lowest,
    MAX(cents) AS highest, AVG(cents) AS mean, TOPK(cents, 2) AS top_two, COUNT_DISTINCT(item) AS item_count,
    ARRAY_SORT(COLLECT_LIST(item)) AS items
  FROM orders GROUP BY customer;
