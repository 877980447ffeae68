CREATE EXTENSION citext;
CREATE EXTENSION hstore;
CREATE TYPE address AS (street text, zip int);
CREATE TABLE shop (id int PRIMARY KEY, name text, email citext, tags text[], scores int[], doc jsonb, codes varchar(3)[]);
INSERT INTO shop VALUES
  (1, 'Zulu yankee X-ray', 'Ann@Example.com', '{z,a,m}', '{3,1,2,1}', '[{"sku":"z","qty":2,"sizes":["m",null]},{"sku":"a","Note":{"x":1}}]', '{ab}'),
  (2, 'b a', 'ann@example.COM', '{m}', '{}', '{"sku":"not a list","qty":7}', '{ab,cd}'),
  (3, NULL, 'bob@example.com', NULL, '{10,9,8}', '[]', NULL),
  (4, E'1\u00a0000 €, ٣ «नमस्ते»', NULL, '{a,z}', '{0,5}', NULL, '{}');
CREATE TABLE sale (id int PRIMARY KEY, shop_id int, total numeric(8, 2), sold date);
INSERT INTO sale SELECT n, 1 + n * n % 3, n * 37 % 11, date '2026-03-01' + n * 7 % 13 FROM generate_series(1, 12) n;
CREATE TABLE plan (id int PRIMARY KEY, "interval" int, top int, größe int, "list price" int, rowtime int, "Name" text);
INSERT INTO plan VALUES (1, 5, 2, 3, 4, 7, 'x'), (2, NULL, 1, 1, 1, 1, 'y');
CREATE TABLE device (id int PRIMARY KEY, labels hstore, price money, ip inet, active bit(1), during tstzrange, spot point, home address);
INSERT INTO device VALUES
  (1, 'bb=>"say \"1\"", c=>NULL, a=>1', 1234567.5, '10.0.0.1', '1', '[2026-01-01 00:00Z,2026-07-01 00:00Z)', '(1,2.5)', '(Main,5)'),
  (2, '', -0.5, '::1/64', '0', '[2026-01-01 00:00Z,)', NULL, NULL);
CREATE TABLE country (code char(3) PRIMARY KEY, label varchar(5), note text);
INSERT INTO country VALUES ('de', 'de ', 'de '), ('fr', 'fr', 'fr'), ('usa', 'de', NULL);
CREATE TABLE depot (code varchar(4) PRIMARY KEY, doc jsonb);
INSERT INTO depot VALUES ('de ', '{"de ": 1}'), ('de', '{"de": 2}'), ('fr  ', NULL), ('it', NULL);
