-- Postgres: the tables and the rows that exist before the connector starts.
CREATE TABLE customers (
  id int PRIMARY KEY,
  name text NOT NULL,
  country text NOT NULL
);

CREATE TABLE orders (
  id int PRIMARY KEY,
  customer_id int NOT NULL REFERENCES customers ON UPDATE CASCADE ON DELETE CASCADE,
  amount numeric(10, 2) NOT NULL,
  due date,
  placed_at timestamp NOT NULL,
  details jsonb
);

INSERT INTO customers
SELECT n, 'Customer ' || n, (ARRAY['BR', 'DE', 'FR', 'IN', 'JP', 'US'])[n % 6 + 1]
FROM generate_series(1, 100) n;

INSERT INTO orders
SELECT n, n * 37 % 100 + 1, n * 7919 % 50000 / 100.0, date '2026-02-01' + n % 90,
  timestamp '2026-01-01' + n * interval '17 minutes 3.125 seconds',
  jsonb_build_object('gift', n % 5 = 0, 'items', jsonb_build_array('tea', n % 7))
FROM generate_series(1, 2000) n;

-- 32 KB that Postgres stores out of line (TOAST) and omits from later updates of the row.
UPDATE orders
SET details = (SELECT jsonb_build_object('serials', jsonb_agg(md5(n::text))) FROM generate_series(1, 1000) n)
WHERE id = 3;
