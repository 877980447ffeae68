-- Postgres: the changes that are made while the pipeline runs.

-- Inserts, with a new country and with nulls.
INSERT INTO customers VALUES (101, 'Customer 101', 'KE');
INSERT INTO orders
SELECT n, n % 101 + 1, n / 100.0, NULL, timestamp '2026-03-01' + n * interval '1 second', NULL
FROM generate_series(2001, 2500) n;

-- Updates on both sides of the join, of the join column and of the grouping column.
UPDATE orders SET amount = amount + 0.01, due = due + 7 WHERE id % 3 = 0;
UPDATE orders SET details = details || '{"express": true}' WHERE id % 10 = 1;
UPDATE orders SET customer_id = 101 WHERE id % 50 = 0;
UPDATE customers SET name = upper(name), country = 'DE' WHERE id % 9 = 0;

-- Primary key changes. Those of customers cascade to their orders.
UPDATE orders SET id = id + 10000 WHERE id % 25 = 7;
UPDATE customers SET id = id + 1000 WHERE id % 20 = 4;

-- Deletes. The second one removes a whole group of the aggregate.
DELETE FROM orders WHERE id % 11 = 0;
DELETE FROM customers WHERE country = 'JP';
