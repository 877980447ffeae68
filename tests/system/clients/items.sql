CREATE TABLE items (
    id integer PRIMARY KEY, flag boolean, small smallint, big bigint, ratio real, weight double precision,
    price numeric(20, 6), exact numeric, name varchar(40) NOT NULL, code char(4), note text, data bytea, day date,
    clock time, moment timestamp, instant timestamptz, span interval, uid uuid, doc jsonb, tags text[], counts integer[]
);
INSERT INTO items VALUES
    (1, true, -7, 5000000000, 1.5, -1.5e-300, -10000.0001, 12345678901234567890.250, 'it''s \ $1; -- é', 'ab', 'a
b', '\x00ff27', '1999-12-31', '01:02:03.456', '1969-12-31 23:59:59.123', '2026-03-29 01:30:00.123+00', '3 days 00:00:01.5',
     'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{"a": [1, null]}', '{x,"y z",""}', '{1,-2}'),
    (2, false, 100, 100, 0, 0, 0, 0, '', '', '', '', '2026-03-01', '00:00', '2026-03-01 10:05', '2026-03-01 10:05+00', '0',
     '00000000-0000-0000-0000-000000000000', '{}', '{}', '{}');
INSERT INTO items (id, name) VALUES (3, 'nulls');
CREATE TABLE orders (item integer, line integer DEFAULT 1, quantity integer NOT NULL, PRIMARY KEY (item, line));
INSERT INTO orders VALUES (1, 1, 100), (1, 2, 9), (2, 1, 4);
CREATE VIEW names AS SELECT id, note FROM items;
CREATE MATERIALIZED VIEW totals AS SELECT item, sum(quantity) AS total FROM orders GROUP BY item;
