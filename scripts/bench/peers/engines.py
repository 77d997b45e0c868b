"""The jobs in DuckDB, Polars or PySpark: `python engines.py ENGINE THREADS`.

The process prints the engine's version. Then it reads an order from each line of its input, and prints a line with
the answer. Each engine computes in its own operators, and no row passes through Python.
"""

import json
import math
import os
import sys

ITERATIONS, DIMENSIONS, RATE, KEY_CHARACTERS = 10, 10, 0.1, 10
FEATURES = [f"x{i}" for i in range(DIMENSIONS)]
CENTRES = [[math.sin((c + 1) * (i + 1)) / 2 for i in range(DIMENSIONS)] for c in range(8)]
WORD = "[a-z']+"


def descend(size, gradient_at):
    weights = [0.0] * DIMENSIONS
    for _ in range(ITERATIONS):
        weights = [w - RATE * g / size for w, g in zip(weights, gradient_at(weights))]
    return weights


def cluster(means_at):
    """`means_at` gives a row for each cluster that has points: its number, then its mean."""
    centres = list(CENTRES)
    for _ in range(ITERATIONS):
        for c, *mean in means_at(centres):
            centres[c] = mean
    return [x for centre in centres for x in centre]


class Sql:
    """The queries that DuckDB and Spark share."""

    def row(self, query):
        return self.rows(query)[0]

    def words(self, inputs, **_):
        self.lines(inputs[0])
        counts = f"select word, count(*) % 1000 n from (select {self.WORDS} word from lines) group by word"
        return self.row(f"select sum(length(word) * n * n) from ({counts})")

    def sums(self, inputs, **_):
        self.csv("a", inputs[0], {"k": "string", "v": "int"})
        return self.row("select sum(s % 1000) from (select sum(v) s from a group by k)")

    def join(self, inputs, **_):
        for name, path in zip("ab", inputs):
            self.csv(name, path, {"k": "string", "v": "int"})
        return self.row("select sum(a.v * b.v % 1000) from a join b using (k)")

    def sort(self, inputs, output, **_):
        self.lines(inputs[0])
        self.save(f"select value from lines order by substr(value, 1, {KEY_CHARACTERS})", output)
        return []

    def squares(self, size, **_):
        squares = f"select cast(x as double) * x s from range({size}) t(x)"
        return self.row(f"select sum(s) from ({squares}) where cast(s as bigint) % 2 = 1")

    def ranks(self, inputs, **_):
        self.csv("a", inputs[0], {"page": "int", "target": "int"})
        self.keep("links", "select *, count(*) over (partition by page) degree from a")
        self.keep("ranks", "select distinct page, 1e0 rank from links")
        gained = "select target page, 0.15e0 + 0.85e0 * sum(rank / degree) rank"
        for _ in range(ITERATIONS):
            self.keep("ranks", f"{gained} from links join ranks using (page) group by target")
        return self.row("select sum(page * rank) from ranks")

    def logistic(self, inputs, size, **_):
        self.csv("a", inputs[0], dict.fromkeys(["y", *FEATURES], "double"))
        self.keep("points", "select * from a")

        def gradient_at(weights):
            dot = " + ".join(f"{w:.17e} * {x}" for w, x in zip(weights, FEATURES))
            sums = ", ".join(f"sum(s * {x})" for x in FEATURES)
            return self.row(f"select {sums} from (select *, (1 / (1 + exp(-y * ({dot}))) - 1) * y s from points)")

        return descend(size, gradient_at)

    def k_means(self, inputs, **_):
        self.csv("a", inputs[0], dict.fromkeys(["y", *FEATURES], "double"))
        self.keep("points", f"select {', '.join(FEATURES)} from a")

        def distance(centre):
            return " + ".join(f"({x} - {at:.17e}) * ({x} - {at:.17e})" for x, at in zip(FEATURES, centre))

        def means_at(centres):
            names = [f"d{c}" for c in range(len(centres))]
            distances = ", ".join(f"{distance(centre)} {name}" for centre, name in zip(centres, names))
            nearest = f"select *, least({', '.join(names)}) d from (select *, {distances} from points)"
            cases = " ".join(f"when {name} then {c}" for c, name in enumerate(names))
            means = ", ".join(f"avg({x})" for x in FEATURES)
            return self.rows(f"select case d {cases} end, {means} from ({nearest}) group by 1")

        return cluster(means_at)


class DuckDb(Sql):
    WORDS = f"unnest(regexp_extract_all(lower(value), $${WORD}$$))"

    def __init__(self, threads):
        import duckdb

        self.version = duckdb.__version__
        self.db = duckdb.connect(config={"threads": threads})
        self.db.execute("set enable_progress_bar = false")

    def csv(self, name, path, columns):
        self.db.read_csv(path, header=False, auto_detect=False, columns=columns).create_view(name)

    def lines(self, path):
        self.csv("lines", path, {"value": "string"})

    def keep(self, name, query):
        self.db.execute(f"create or replace table {name} as {query}")

    def rows(self, query):
        return self.db.execute(query).fetchall()

    def save(self, query, output):
        os.mkdir(output)
        self.db.sql(query).write_csv(f"{output}/part-0", header=False)


class Spark(Sql):
    WORDS = f'explode(regexp_extract_all(lower(value), "{WORD}", 0))'

    def __init__(self, threads):
        os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
        from pyspark.sql import SparkSession

        settings = {
            "spark.driver.memory": "4g",
            "spark.log.level": "ERROR",
            "spark.sql.shuffle.partitions": threads,
            "spark.ui.enabled": False,
            "spark.ui.showConsoleProgress": False,
        }
        self.spark = SparkSession.builder.master(f"local[{threads}]").config(map=settings).getOrCreate()
        self.version = self.spark.version

    def csv(self, name, path, columns):
        schema = ", ".join(f"{column} {kind}" for column, kind in columns.items())
        self.spark.read.csv(path, schema=schema).createOrReplaceTempView(name)

    def lines(self, path):
        self.spark.read.text(path).createOrReplaceTempView("lines")

    def keep(self, name, query):
        self.spark.sql(query).localCheckpoint().createOrReplaceTempView(name)

    def rows(self, query):
        return self.spark.sql(query).collect()

    def save(self, query, output):
        self.spark.sql(query).write.text(output)


class Polars:
    def __init__(self, threads):
        # Polars reads this when it is imported.
        os.environ["POLARS_MAX_THREADS"] = str(threads)
        global pl
        import polars as pl

        self.version = pl.__version__

    def csv(self, path, **schema):
        return pl.scan_csv(path, has_header=False, schema=schema)

    def total(self, frame, term):
        return frame.select(term.sum()).collect(engine="streaming").row(0)

    def words(self, inputs, **_):
        word = pl.col("word")
        lists = self.csv(inputs[0], word=pl.String).select(word.str.to_lowercase().str.extract_all(WORD))
        counts = lists.explode("word").group_by("word").len()
        return self.total(counts, word.str.len_bytes() * (pl.col("len").cast(pl.Int64) % 1000) ** 2)

    def sums(self, inputs, **_):
        return self.total(self.csv(inputs[0], k=pl.String, v=pl.Int64).group_by("k").sum(), pl.col("v") % 1000)

    def join(self, inputs, **_):
        left, right = (self.csv(path, k=pl.String, v=pl.Int64) for path in inputs)
        return self.total(left.join(right, on="k"), pl.col("v") * pl.col("v_right") % 1000)

    def sort(self, inputs, output, **_):
        os.mkdir(output)
        records = self.csv(inputs[0], line=pl.String).sort(pl.col("line").str.slice(0, KEY_CHARACTERS))
        records.sink_csv(f"{output}/part-0", include_header=False)
        return []

    def squares(self, size, **_):
        squares = pl.LazyFrame().select(s=pl.int_range(size).cast(pl.Float64) ** 2)
        return self.total(squares.filter(pl.col("s") % 2 == 1), pl.col("s"))

    def ranks(self, inputs, **_):
        links = self.csv(inputs[0], page=pl.Int32, target=pl.Int32)
        links = links.with_columns(degree=pl.len().over("page")).collect()
        ranks = links.select("page").unique().with_columns(rank=1.0)
        for _ in range(ITERATIONS):
            shares = links.join(ranks, on="page").select(page="target", share=pl.col("rank") / pl.col("degree"))
            ranks = shares.group_by("page").sum().select("page", rank=0.15 + 0.85 * pl.col("share"))
        return self.total(ranks.lazy(), pl.col("page") * pl.col("rank"))

    def logistic(self, inputs, size, **_):
        points = self.csv(inputs[0], **dict.fromkeys(["y", *FEATURES], pl.Float64)).collect().lazy()
        y = pl.col("y")

        def gradient_at(weights):
            dot = sum(w * pl.col(x) for w, x in zip(weights, FEATURES))
            scaled = points.with_columns(s=(1 / (1 + (-y * dot).exp()) - 1) * y)
            return self.total(scaled, pl.col(FEATURES) * pl.col("s"))

        return descend(size, gradient_at)

    def k_means(self, inputs, **_):
        points = self.csv(inputs[0], **dict.fromkeys(["y", *FEATURES], pl.Float64)).drop("y").collect().lazy()

        def means_at(centres):
            distances = {
                f"d{c}": sum((pl.col(x) - at) ** 2 for x, at in zip(FEATURES, centre))
                for c, centre in enumerate(centres)
            }
            nearest = pl.coalesce(pl.when(pl.col(d) == pl.col("d")).then(c) for c, d in enumerate(distances))
            measured = points.with_columns(**distances).with_columns(d=pl.min_horizontal(*distances))
            return measured.group_by(c=nearest).agg(pl.col(FEATURES).mean()).collect(engine="streaming").rows()

        return cluster(means_at)


engine = {"duckdb": DuckDb, "polars": Polars, "pyspark": Spark}[sys.argv[1]](int(sys.argv[2]))
print(json.dumps(engine.version), flush=True)
for line in sys.stdin:
    order = json.loads(line)
    job = getattr(engine, order["job"].replace("-", "_"))
    print(json.dumps([float(number) for number in job(**order)]), flush=True)
