"""Uses psycopg 3 as an application would. The argument is a connection string."""

import datetime
import sys

import psycopg

START = datetime.datetime(2024, 3, 1, tzinfo=datetime.timezone.utc)
ROWS = [(START + datetime.timedelta(minutes=n), n, "Tromsø €") for n in range(100)]


def same(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


with psycopg.connect(sys.argv[1]) as c:
    c.execute("CREATE TABLE m (ts timestamptz PRIMARY KEY, n int NOT NULL, place text)")
    c.cursor().executemany("INSERT INTO m VALUES (%s, %s, %s)", ROWS[:10])  # in pipeline mode
    with c.cursor().copy("COPY m FROM STDIN") as copy:
        for row in ROWS[10:]:
            copy.write_row(row)
    c.commit()

    # Django's iterator() and SQLAlchemy's stream_results use named cursors.
    for binary in (False, True):
        with c.cursor("named", binary=binary) as cursor:
            cursor.itersize = 30
            cursor.execute("SELECT * FROM m WHERE n >= %s ORDER BY ts", [5])
            same([column.name for column in cursor.description], ["ts", "n", "place"])
            same(list(cursor), ROWS[5:])
    with c.cursor("held", scrollable=True, withhold=True) as cursor:
        cursor.execute("SELECT n FROM m ORDER BY n")
        c.commit()
        cursor.scroll(50)
        cursor.scroll(-10)
        same(cursor.fetchone(), (40,))

    for n in range(8):  # psycopg prepares a statement after five runs
        same(c.execute("SELECT n FROM m WHERE ts = %s", [ROWS[n][0]]).fetchall(), [(n,)])
    try:
        with c.transaction():
            c.execute("INSERT INTO m (ts) VALUES (now())")
        raise AssertionError("no error")
    except psycopg.errors.NotNullViolation as e:
        same(e.diag.column_name, "n")
    same(c.execute("SELECT count(*) FROM m").fetchone(), (100,))

with psycopg.connect(sys.argv[1], client_encoding="WIN1252") as c:
    same(c.info.encoding, "cp1252")
    same(c.execute("SELECT place FROM m WHERE place = %s LIMIT 1", ["Tromsø €"]).fetchone(), ("Tromsø €",))

print("ok")
