UPDATE shop SET tags = '{q,b,q}', scores = '{7,0,9}', doc = '[{"sku":"y"},{"sku":"b","qty":1}]' WHERE id = 2;
UPDATE shop SET email = 'BOB@example.com', doc = '"text"' WHERE id = 4;
DELETE FROM sale WHERE id % 5 = 0;
INSERT INTO sale VALUES (20, 3, 1.5, '2026-04-01');
UPDATE device SET labels = labels || 'a=>2', price = price * 2;
