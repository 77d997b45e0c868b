"""Prints, as JSON, what psycopg and SQLAlchemy see of the server at the URL in the first argument."""

import datetime as dt
import decimal
import json
import sys
import threading
import uuid

import psycopg
import sqlalchemy

url, edge_query = sys.argv[1:]
seen = {}

PARAMETERS = [
    True, -3, 2**40, 2**70, 0.1, "é'", b"\x00\\", uuid.UUID(int=5),
    decimal.Decimal("-12345678901234567890.000000001230"), decimal.Decimal("1E+5"), decimal.Decimal("0.00001"),
    dt.date(1900, 3, 1), dt.time(1, 2, 3, 4), dt.datetime(1969, 1, 1, 1, 1, 1, 1),
    dt.datetime(2026, 1, 1, tzinfo=dt.timezone(dt.timedelta(hours=5, minutes=30))),
    dt.timedelta(days=-2, seconds=5, microseconds=7), [1, None], [dt.date(2026, 1, 1)],
]

with psycopg.connect(url, options="-c TimeZone=Europe/Berlin") as connection:
    raw = connection.execute(edge_query, binary=True).pgresult
    seen["binary bytes"] = [raw.get_value(0, at) for at in range(raw.nfields)]
    for mark in "%t", "%b":
        query = "select " + ", ".join([mark] * len(PARAMETERS))
        seen[f"parameters {mark}"] = connection.execute(query, PARAMETERS).fetchone()
    seen["prepared"] = [
        connection.execute("select shop || %s from sales where id = %s", [suffix, 1], prepare=True).fetchone()
        for suffix in ("!", None)
    ]
    connection.pgconn.prepare(b"described", b"select shop || $1, price * $2, date_trunc($3, sold) from sales where id = any($4) limit $5")
    described = connection.pgconn.describe_prepared(b"described")
    seen["described"] = [[described.param_type(at) for at in range(5)], [described.ftype(at) for at in range(3)]]
    for binary in False, True:
        with connection.cursor("named", binary=binary) as cursor:
            cursor.execute("select * from sales where id > %s order by id", [0])
            seen[f"cursor {binary}"] = [cursor.fetchmany(2), cursor.fetchall()]
    with connection.cursor().copy("copy (select * from sales order by id) to stdout (format binary)") as copy:
        seen["binary copy"] = [bytes(chunk) for chunk in copy]
    with connection.pipeline():
        cursors = [connection.execute("select qty from sales where id = %s", [n]) for n in (1, 2)]
    seen["pipeline"] = [cursor.fetchall() for cursor in cursors]
    try:
        with connection.transaction():
            threading.Timer(0.5, connection.cancel).start()
            connection.execute("select sum(a * b) from generate_series(1::bigint, 1000000) a(a), generate_series(1, 1000000) b(b)")
    except psycopg.errors.QueryCanceled:
        seen["after a cancellation"] = connection.execute("select count(*) from sales").fetchone()

engine = sqlalchemy.create_engine("postgresql+psycopg:" + url.split(":", 1)[1], pool_pre_ping=True)
inspector = sqlalchemy.inspect(engine)
seen["names"] = [inspector.get_table_names(), inspector.get_view_names()]
sales = sqlalchemy.Table("sales", sqlalchemy.MetaData(), schema="public", autoload_with=engine)
seen["reflected"] = [(column.name, str(column.type), column.nullable) for column in sales.c]
with engine.connect() as connection:
    totals = sqlalchemy.select(sales.c.shop, sqlalchemy.func.sum(sales.c.price)).where(sales.c.qty.in_([3, 4]))
    seen["totals"] = connection.execute(totals.group_by(sales.c.shop).order_by(sales.c.shop).limit(5)).all()

print(json.dumps(seen, default=repr))
