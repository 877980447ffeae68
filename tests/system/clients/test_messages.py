"""Sequences of messages, valid or not, get the responses that Postgres gives."""

import struct

from system.clients.comparison import Comparison
from system.clients.raw_client import SYNC, bind, close, describe, execute, message, parse, query, responses

IDS = "SELECT id FROM items ORDER BY id"
BY_ID = "SELECT quantity * $2 AS product FROM orders WHERE item = $1 ORDER BY 1"
COPY = query("COPY orders FROM STDIN")
ONE = query("SELECT 1 AS one")


def queries(*texts):
    return [query(text) for text in texts]


EXTENDED = {
    "inferred types": [parse(BY_ID), describe("S"), bind(b"1", b"2"), describe("P"), execute(), SYNC],
    "declared types": [parse(BY_ID, types=[21, 20]), describe("S"), bind(b"\0\1", struct.pack("!q", 5 * 10**9), formats=[1], result_formats=[1]), execute(), SYNC],
    "a lookup": [parse("SELECT total FROM totals WHERE item = $1"), describe("S"), bind(b"1"), execute(), bind(None), execute(), SYNC],
    "a value is not SQL": [parse("SELECT id FROM items WHERE name = $1"), bind(b"' OR '' = '"), execute(), SYNC],
    "a placeholder in quotes": [parse("SELECT $$ $1 $$ AS a, '$2' AS b /* $3 /* ; */ */"), describe("S"), bind(), execute(), SYNC],
    "an invalid text value": [parse(BY_ID), bind(b"x", b"1"), execute(), SYNC, ONE],
    "an invalid date": [parse("SELECT id FROM items WHERE day = $1"), bind(b"nonsense"), execute(), SYNC],
    "an invalid binary value": [parse(BY_ID), bind(b"\0\0\0\0\0", b"\0\0\0\1", formats=[1]), execute(), SYNC],
    "invalid UTF-8 in a value": [parse("SELECT $1::text AS a"), bind(b"\xff"), execute(), SYNC],
    "too few values": [parse(BY_ID), bind(b"1"), execute(), SYNC],
    "too many formats": [parse(BY_ID), bind(b"1", b"1", formats=[0, 0, 0]), SYNC],
    "a suspended portal": [parse(IDS), bind(portal="p"), execute("p", 2), execute("p", 2), execute("p", 2), SYNC, execute("p"), SYNC],
    "two portals": [query("BEGIN"), parse(IDS), bind(portal="a"), bind(portal="b"), execute("a", 1), SYNC, execute("b", 1), execute("a"), SYNC, query("COMMIT"), execute("b"), SYNC],
    "a repeated statement name": [parse(IDS, "s"), parse(IDS, "s"), SYNC, close("S", "s"), close("S", "s"), parse(IDS, "s"), SYNC],
    "a repeated portal name": [parse(IDS), bind(portal="p"), bind(portal="p"), SYNC],
    "unknown names": [bind(statement="s"), SYNC, execute("p"), SYNC, describe("S", "s"), SYNC, describe("P", "p"), SYNC],
    "messages are skipped until Sync": [parse("SELEC"), bind(), execute(), ONE, SYNC, ONE],
    "an empty statement": [parse(""), bind(), describe("P"), execute(), SYNC, query(" ; -- nothing")],
    "two statements in Parse": [parse("SELECT 1; SELECT 2"), SYNC],
    "DEALLOCATE": [parse(IDS, "s"), SYNC, *queries("DEALLOCATE s", "DEALLOCATE s"), parse(IDS, "s"), SYNC, query("DISCARD ALL"), bind(statement="s"), SYNC],
}
MALFORMED = {
    "stray COPY messages": [message("c"), message("d", b"x"), message("f", "no"), ONE],
    "a string without an end": [message("Q", b"SELECT 1"), ONE],
    "bytes after the end": [message("Q", "SELECT 1", b"x"), ONE],
    "a short Bind": [parse(IDS), message("B", "", "", b"\0"), SYNC, ONE],
    "a negative length of a value": [parse(BY_ID), message("B", "", "", struct.pack("!hhi", 0, 2, -2)), SYNC, ONE],
    "an unknown kind of Describe": [describe("X"), SYNC, ONE],
    "an unknown format": [parse(BY_ID), bind(b"1", b"1", formats=[2]), SYNC, ONE],
    "invalid UTF-8 in a query": [message("Q", b"SELECT '\xff'\0"), ONE],
    "an unknown message": [message("?"), ONE],
    "a password after the login": [message("p", "secret"), ONE],
    "a failed COPY": [COPY, message("d", b"7\t7\t7\n"), message("f", "no"), query("SELECT count(*) FROM orders")],
    "an invalid row of COPY": [COPY, message("d", b"7\t7\t7\n8\tx"), message("d", b"\t8\n"), message("c"), query("SELECT count(*) FROM orders")],
    "Sync during COPY": [COPY, SYNC, message("H"), message("c"), ONE],
}
SESSIONS = {
    "transaction states": queries("COMMIT", "BEGIN", "BEGIN", "SELECT 1 / 0", "SELECT 1", "COMMIT WORK", "START TRANSACTION", "ROLLBACK TRANSACTION", "END"),
    "savepoints": queries("SAVEPOINT a", "BEGIN", "SAVEPOINT a", "SET TIME ZONE 'Asia/Tokyo'", "SELECT nothing", "ROLLBACK TO a", "SHOW TimeZone", "RELEASE b", "ROLLBACK"),
    "read-only": queries("BEGIN READ ONLY", "DELETE FROM orders", "ROLLBACK", "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY", "CREATE TABLE t (a int)", "TRUNCATE orders", "COPY orders FROM STDIN"),
    "a time zone": queries("SET TIME ZONE 'Asia/Tokyo'", "SELECT instant, instant::date AS day FROM items WHERE id = 2", "BEGIN", "SET LOCAL timezone = 'America/New_York'", "SHOW TIME ZONE", "COMMIT", "SHOW timezone", "SET TIME ZONE 'Mars'"),
    "the functions of types": queries("SELECT typname::text, typreceive::text FROM pg_type WHERE typsend != 0 AND oid IN (23, 1007, 1082) ORDER BY oid"),
    "a statement timeout": queries("SET statement_timeout = '50ms'", "SHOW statement_timeout", "SELECT 1 AS one WHERE pg_sleep(60)::text = ''", "RESET ALL", "SHOW statement_timeout"),
    "a search path": queries("SET search_path = pg_catalog", "SELECT id FROM items", "SELECT count(*) FROM public.items", "SELECT 'public.items'::regclass::text AS name", "RESET search_path", "SELECT count(*) FROM items"),
    "invalid settings": queries("SET nothing = 1", "SHOW nothing", "SET statement_timeout = 'x'", "SET server_version = '1'", "BEGIN", "DISCARD ALL", "ROLLBACK"),
    "cursors": queries(f"DECLARE c CURSOR FOR {IDS}", "BEGIN", f"DECLARE c NO SCROLL CURSOR FOR {IDS}", f"DECLARE h BINARY CURSOR WITH HOLD FOR {IDS}", "FETCH c", "MOVE 1 IN c", "FETCH ALL FROM c", "COMMIT", "FETCH c", "FETCH 2 h", "CLOSE h", "CLOSE h"),
    "a syntax error stops the whole script": queries("DELETE FROM orders; SELEC 1", "SELECT count(*) FROM orders"),
    "error codes": queries(
        "SELECT * FROM nowhere", "SELECT nothing FROM items", "SELECT nothing(1)", "SELECT 1::nothing", "SELECT 'x'::int", "SELECT 2147483647 + id FROM items",
        "SELECT id, count(*) FROM items", "SELECT id FROM items, names", "SELECT (SELECT id FROM items)", "SELECT 1 + true", "SELECT $1", "CREATE TABLE items (a int)",
        "DROP TABLE nowhere", "DROP TABLE orders", "INSERT INTO orders VALUES (1, 1, 1)", "INSERT INTO orders VALUES (5, 5, NULL)", "UPDATE totals SET total = 0",
    ),
}


class Messages(Comparison):
    def compare(self, sequences):
        database = self.connections[1].info.dbname
        for name, messages in sequences.items():
            with self.subTest(name):
                self.assert_same(lambda url, messages=messages: "\n".join(responses(self.port(url), database, messages)))

    def port(self, url):
        return self.connections[self.urls.index(url)].info.port

    def test_the_extended_protocol(self):
        self.compare(EXTENDED)

    def test_malformed_and_misplaced_messages(self):
        self.compare(MALFORMED)

    def test_transactions_settings_and_cursors(self):
        self.compare(SESSIONS)
