-- The types that generated tables use, and the functions that model the limits listed in README.md.

CREATE EXTENSION hstore;
CREATE EXTENSION citext;
CREATE EXTENSION ltree;
CREATE TYPE mood AS ENUM ('sad', 'so, so', 'Très "bien"');
CREATE DOMAIN price AS numeric(8, 2) CHECK (VALUE > -1000000);
CREATE DOMAIN label AS varchar(30);

-- The text of the type's output function. A cast to text differs for char(n), boolean and inet.
CREATE FUNCTION output(anyelement) RETURNS text STRICT LANGUAGE sql AS 'SELECT concat($1)';

-- Debezium sends an interval as microseconds, with 30.4375 days in a month.
CREATE FUNCTION microseconds(i interval) RETURNS bigint STRICT RETURN
    ((extract(year FROM i) * 12 + extract(month FROM i)) * 2629800 + extract(epoch FROM i - date_trunc('month', i))) * 1000000;

-- Debezium sends a bit string as a little-endian number, so a varbit loses its leading zeros.
CREATE FUNCTION without_leading_zeros(b varbit) RETURNS varbit STRICT RETURN
    coalesce(nullif(ltrim(b::text, '0'), ''), '0')::varbit;

CREATE FUNCTION little_endian(b varbit) RETURNS bytea STRICT RETURN (
    SELECT coalesce(string_agg(set_byte('\x00', 0, reverse(rpad(substr(digits, start, 8), 8, '0'))::bit(8)::int), '' ORDER BY start), '')
    FROM reverse(ltrim(b::text, '0')) AS digits, generate_series(1, length(digits), 8) AS start);

-- SQL's TIME and TIMESTAMP have milliseconds, rounded down.
CREATE FUNCTION in_milliseconds(t time) RETURNS time STRICT RETURN
    CASE WHEN t = '24:00' THEN t ELSE t - (extract(microseconds FROM t)::int % 1000) * interval '1 microsecond' END;

CREATE FUNCTION in_milliseconds(t timestamp) RETURNS timestamp STRICT RETURN date_trunc('milliseconds', t);

-- Debezium sends an hstore as JSON text without spaces, in the order of the keys.
CREATE FUNCTION compact_json(h hstore) RETURNS text STRICT RETURN (
    SELECT '{' || coalesce(string_agg(to_json(key)::text || ':' || coalesce(to_json(value)::text, 'null'), ',' ORDER BY key COLLATE "C"), '') || '}'
    FROM each(h));

-- Debezium sends a point as a struct that also has its well-known binary form, little-endian.
CREATE FUNCTION point_struct(p point) RETURNS jsonb STRICT RETURN (
    SELECT jsonb_build_object('x', p[0], 'y', p[1], 'srid', NULL, 'wkb', encode('\x0101000000' || string_agg(byte, '' ORDER BY n DESC), 'base64'))
    FROM generate_series(1, 16) AS n, substr(float8send(p[1]) || float8send(p[0]), n, 1) AS byte);
