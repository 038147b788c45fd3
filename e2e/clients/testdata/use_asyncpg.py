"""Uses asyncpg as an application would. The argument is a connection string."""

import asyncio
import datetime
import decimal
import io
import sys
import uuid

import asyncpg

START = datetime.datetime(2024, 3, 1, tzinfo=datetime.timezone.utc)


def same(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


async def fails(error, awaitable):
    try:
        await awaitable
    except error as e:
        return e
    raise AssertionError(f"no {error.__name__}")


async def values(c):
    for name, value in [
        ("int8", 2**62), ("float8", 0.1), ("numeric", decimal.Decimal("-12.340")), ("text", "Tromsø"),
        ("bytea", b"\x00\xff"), ("bool", True), ("timestamptz", START), ("date", START.date()),
        ("interval", datetime.timedelta(days=1, seconds=2)), ("uuid", uuid.UUID(int=7)), ("jsonb", '{"a": 1}'),
        ("text[]", ["a", None]), ("int4[]", [[1, 2], [3, 4]]),
    ]:
        same(await c.fetchval(f"SELECT $1::{name}", value), value)
    # asyncpg learns about an enum from the catalogs, with a recursive query.
    await c.execute("CREATE TYPE mood AS ENUM ('calm', 'windy')")
    same(await c.fetchval("SELECT $1::mood[]", ["windy"]), ["windy"])


async def table(c):
    await c.execute("CREATE TABLE m (ts timestamptz PRIMARY KEY, n int NOT NULL)")
    rows = [(START + datetime.timedelta(minutes=n), n) for n in range(100)]
    await c.executemany("INSERT INTO m VALUES ($1, $2)", rows[:10])
    same(await c.copy_records_to_table("m", records=rows[10:]), "COPY 90")
    async with c.transaction(isolation="repeatable_read"):
        same([tuple(r) async for r in c.cursor("SELECT * FROM m ORDER BY ts", prefetch=30)], rows)
        savepoint = c.transaction()
        await savepoint.start()
        e = await fails(asyncpg.UniqueViolationError, c.execute("INSERT INTO m VALUES ($1, 0)", START))
        same(e.constraint_name, "m_pkey")
        await savepoint.rollback()
        same(await c.execute("DELETE FROM m WHERE n >= $1", 2), "DELETE 98")
    out = io.BytesIO()
    await c.copy_from_query("SELECT n FROM m ORDER BY n", output=out, format="csv")
    same(out.getvalue(), b"0\n1\n")


async def main(dsn):
    options = {"dsn": dsn}
    if "://" not in dsn:
        options = dict(pair.split("=") for pair in dsn.replace("dbname", "database").split())
    # Returning a connection to the pool resets its session, with UNLISTEN among others.
    async with asyncpg.create_pool(min_size=1, max_size=1, **options) as pool:
        for step in (values, table):
            async with pool.acquire() as c:
                await step(c)
        await fails(asyncio.TimeoutError, pool.execute("SELECT pg_sleep(600)", timeout=0.1))
        same(await pool.fetchval("SELECT 1"), 1)
    print("ok")


asyncio.run(main(sys.argv[1]))
