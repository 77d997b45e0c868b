"""asyncpg and ADBC, which use the binary format, on the table that run.sh creates."""

import asyncio
import datetime
import decimal
import sys

import adbc_driver_postgresql.dbapi as adbc
import asyncpg

url = sys.argv[1]
SOLD = datetime.datetime(2026, 1, 2, 0, 0, 0, 1, datetime.timezone.utc)
PRICE = decimal.Decimal("0.25")


def expect(name, seen, wanted):
    assert seen == wanted, f"{name}: {seen!r}"
    print("ok", name)


async def with_asyncpg():
    async with asyncpg.create_pool(url, min_size=2) as pool:
        row = await pool.fetchrow("select * from sales where sold = $1 and price = $2 and id = any($3)", SOLD, PRICE, [1, 2])
        expect("asyncpg: values", tuple(row), (1, "south", PRICE, SOLD, [1, None]))
        async with pool.acquire() as connection, connection.transaction():
            ids = [id async for (id,) in connection.cursor("select id + $1 from sales order by 1", 1, prefetch=7)]
        expect("asyncpg: cursor", ids, list(range(1, 91)))


asyncio.run(with_asyncpg())

with adbc.connect(url) as connection, connection.cursor() as cursor:
    cursor.execute("select * from sales order by id")
    row = cursor.fetch_arrow_table().to_pylist()[1]
    expect("ADBC: values", list(row.values()), [1, "south", str(PRICE), SOLD, [1, None]])
    cursor.execute("select count(*) from sales where id < $1", [5])
    expect("ADBC: parameter", cursor.fetchall(), [(5,)])
    expect("ADBC: schema", connection.adbc_get_table_schema("sales").names, list(row))
    objects = str(connection.adbc_get_objects().read_all().to_pylist())
    expect("ADBC: objects", ("sold" in objects, "hidden" in objects), (True, False))
