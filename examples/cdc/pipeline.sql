-- Tidemill SQL. Columns, types and primary keys are inferred from the change events.
CREATE SOURCE TABLE customers WITH (KAFKA_TOPIC='shop.public.customers', FORMAT='DEBEZIUM_JSON');
CREATE SOURCE TABLE orders WITH (KAFKA_TOPIC='shop.public.orders', FORMAT='DEBEZIUM_JSON');

CREATE MATERIALIZED VIEW order_details AS
  SELECT o.id AS id, c.name AS customer, c.country, o.amount, o.due, o.placed_at, o.details
  FROM orders o JOIN customers c ON o.customer_id = c.id;

CREATE MATERIALIZED VIEW revenue AS
  SELECT country, COUNT(*) AS order_count, SUM(amount) AS total
  FROM order_details
  GROUP BY country;
