"""The jobs in DuckDB, Polars, Spark SQL or Spark's RDD API: `python engines.py ENGINE THREADS`.

The process prints the engine's version. Then it reads an order from each line of its input, and prints a line with
the answer. Only the RDD API passes rows through Python. The other engines compute in their own operators.
"""

import csv
import json
import math
import os
import re
import shutil
import sys
from operator import add, mul

ITERATIONS, DIMENSIONS, RATE, KEY_CHARACTERS = 10, 10, 0.1, 10
FEATURES = [f"x{i}" for i in range(DIMENSIONS)]
CENTRES = [[math.sin((c + 1) * (i + 1)) / 2 for i in range(DIMENSIONS)] for c in range(8)]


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


def start_spark(threads):
    os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
    os.environ["PYSPARK_PYTHON"] = sys.executable
    # Spark starts the daemon with `python -m`, which looks in the working directory, a temporary one.
    shutil.copy(os.path.join(os.path.dirname(__file__), "reaping_daemon.py"), ".")
    from pyspark.sql import SparkSession

    settings = {
        "spark.driver.memory": "4g",
        "spark.log.level": "ERROR",
        "spark.python.daemon.module": "reaping_daemon",
        "spark.sql.shuffle.partitions": threads,
        "spark.ui.enabled": False,
        "spark.ui.showConsoleProgress": False,
    }
    return SparkSession.builder.master(f"local[{threads}]").config(map=settings).getOrCreate()


class WordCounts:
    """An engine's `count_words` finds `pattern` in the lower-case line, or splits the line at spaces without one."""

    def words(self, inputs, **_):
        return self.count_words(inputs[0], "[a-z']+")

    def words_split(self, inputs, **_):
        return self.count_words(inputs[0], None)

    def words_unrecognised(self, inputs, **_):
        return self.count_words(inputs[0], "[a-z]+(?:'[a-z]+)?")


class Sql(WordCounts):
    """The queries that DuckDB and Spark share."""

    def row(self, query):
        return self.rows(query)[0]

    def statements(self, texts, **_):
        """Runs SQL that the benchmark `records` has written. The answer is the last statement's row, if it has one."""
        results = [self.rows(text) for text in texts]
        return results[-1][0] if results[-1] else []

    def count_words(self, path, pattern):
        self.lines(path)
        words = self.MATCHES.format(pattern) if pattern else self.SPLIT
        counts = f"select word, count(*) % 1000 n from (select {words} word from lines) group by word"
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
            # Without the point's own squared length, which is the same for all centres. Spark compiles less this way.
            terms = (f"{-2 * at:.17e} * {x}" for x, at in zip(FEATURES, centre))
            return " + ".join([f"{sum(at * at for at in centre):.17e}", *terms])

        def means_at(centres):
            names = [f"d{c}" for c in range(len(centres))]
            distances = ", ".join(f"{distance(centre)} {name}" for centre, name in zip(centres, names))
            nearest = f"select *, least({', '.join(names)}) d from (select *, {distances} from points)"
            cases = " ".join(f"when {name} then {c}" for c, name in enumerate(names))
            means = ", ".join(f"avg({x})" for x in FEATURES)
            return self.rows(f"select case d {cases} end, {means} from ({nearest}) group by 1")

        return cluster(means_at)


class DuckDb(Sql):
    MATCHES = "unnest(regexp_extract_all(lower(value), $${}$$))"
    SPLIT = "unnest(string_split(value, ' '))"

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


class SparkSql(Sql):
    MATCHES = 'explode(regexp_extract_all(lower(value), "{}", 0))'
    SPLIT = "explode(split(value, ' '))"

    def __init__(self, threads):
        self.spark = start_spark(threads)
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


def pair(line):
    key, value = line.split(",")
    return key, int(value)


def numbers(line):
    return list(map(float, line.split(",")))


def latest_amounts(events):
    latest = events.keyBy(lambda event: event["id"]).reduceByKey(lambda a, b: b if b["created"] > a["created"] else a)
    return [latest.map(lambda row: math.floor(row[1]["amount"])).sum()]


def purchases(events):
    return [events.filter(lambda event: event["kind"] == "purchase").map(lambda event: math.floor(event["amount"])).sum()]


def ranked_amounts(events):
    history = sorted(events, key=lambda event: event["created"])
    return sum(place * math.floor(event["amount"]) for place, event in enumerate(history, 1))


class WidePrograms:
    """The wide programs of the benchmark `records`, as written: no column or day is chosen by hand."""

    def parquet(self, path):
        return self.spark.read.parquet(path).rdd

    def wide_sum(self, inputs, **_):
        return purchases(self.parquet(inputs[0]))

    def wide_distinct(self, inputs, **_):
        events = self.parquet(inputs[0]).map(lambda event: {**event.asDict(), "gross": event["amount"] * 1.25})
        return [events.filter(lambda event: event["gross"] > 1000).map(lambda event: event["customer"]).distinct().count()]

    def wide_latest(self, inputs, **_):
        return latest_amounts(self.parquet(inputs[0]))

    def wide_join(self, inputs, **_):
        sides = self.parquet(inputs[0]), self.sc.textFile(inputs[1]).map(json.loads)
        events, customers = (side.keyBy(lambda row: row["customer"]) for side in sides)
        return [events.join(customers).map(lambda row: math.floor(row[1][0]["amount"]) * row[1][1]["tier"]).sum()]

    def wide_group(self, inputs, **_):
        return [self.parquet(inputs[0]).groupBy(lambda event: event["customer"]).values().map(ranked_amounts).sum()]

    def wide_day(self, inputs, day, **_):
        return purchases(self.parquet(inputs[0]).filter(lambda event: str(event["day"]) == day))

    def wide_csv(self, inputs, **_):
        with open(inputs[0]) as file:
            names = next(csv.reader(file))
        rows = self.sc.textFile(inputs[0]).mapPartitions(lambda lines: csv.DictReader(lines, names))
        rows = rows.filter(lambda row: row["id"] != "id")
        return latest_amounts(rows.map(lambda row: {**row, "created": int(row["created"]), "amount": float(row["amount"])}))

    def wide_json(self, inputs, **_):
        return latest_amounts(self.sc.textFile(inputs[0]).map(json.loads))


class SparkRdd(WordCounts, WidePrograms):
    """Spark's counterparts of Shoal's operators, with functions in plain Python."""

    def __init__(self, threads):
        self.spark = start_spark(threads)
        self.sc = self.spark.sparkContext
        self.version = self.sc.version

    def count_words(self, path, pattern):
        find = pattern and re.compile(pattern).findall
        tokeniser = (lambda line: find(line.lower())) if find else (lambda line: line.split(" "))
        counts = self.sc.textFile(path).flatMap(tokeniser).map(lambda word: (word, 1)).reduceByKey(add)
        return [counts.map(lambda row: len(row[0]) * (row[1] % 1000) ** 2).sum()]

    def sums(self, inputs, **_):
        return [self.sc.textFile(inputs[0]).map(pair).reduceByKey(add).map(lambda row: row[1] % 1000).sum()]

    def join(self, inputs, **_):
        left, right = (self.sc.textFile(path).map(pair) for path in inputs)
        return [left.join(right).map(lambda row: row[1][0] * row[1][1] % 1000).sum()]

    def sort(self, inputs, output, **_):
        self.sc.textFile(inputs[0]).sortBy(lambda line: line[:KEY_CHARACTERS]).saveAsTextFile(output)
        return []

    def squares(self, size, **_):
        # In doubles, as in the other engines: above 2 ** 53 they are all even.
        return [self.sc.range(size).map(lambda x: float(x) * x).filter(lambda x: x % 2 == 1).sum()]

    def ranks(self, inputs, **_):
        links = self.sc.textFile(inputs[0]).map(lambda line: tuple(map(int, line.split(","))))
        links = links.groupByKey().mapValues(list).cache()
        # Without this, each join would add the partitions of its two sides.
        count = links.getNumPartitions()
        ranks = links.mapValues(lambda _: 1.0)
        for _ in range(ITERATIONS):
            shares = links.join(ranks, count).values().flatMap(lambda row: [(to, row[1] / len(row[0])) for to in row[0]])
            ranks = shares.reduceByKey(add, count).mapValues(lambda share: 0.15 + 0.85 * share)
        digest = ranks.map(lambda row: row[0] * row[1]).sum()
        links.unpersist()
        return [digest]

    def logistic(self, inputs, size, **_):
        points = self.sc.textFile(inputs[0]).map(numbers).map(lambda row: (row[0], row[1:])).cache()

        def gradient_at(weights):
            def step(total, point):
                y, x = point
                scale = (1 / (1 + math.exp(-y * sum(map(mul, weights, x)))) - 1) * y
                return [t + scale * value for t, value in zip(total, x)]

            return points.aggregate([0.0] * DIMENSIONS, step, lambda a, b: list(map(add, a, b)))

        weights = descend(size, gradient_at)
        points.unpersist()
        return weights

    def k_means(self, inputs, **_):
        points = self.sc.textFile(inputs[0]).map(lambda line: tuple(numbers(line)[1:])).cache()

        def means_at(centres):
            centres = list(map(tuple, centres))

            def assign(x):
                distances = [math.dist(x, centre) for centre in centres]
                return distances.index(min(distances)), (1, *x)

            sums = points.map(assign).reduceByKey(lambda a, b: list(map(add, a, b))).collect()
            return [(c, *(total / count for total in totals)) for c, (count, *totals) in sums]

        centres = cluster(means_at)
        points.unpersist()
        return centres


class Polars(WordCounts):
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

    def count_words(self, path, pattern):
        word = pl.col("word")
        words = word.str.to_lowercase().str.extract_all(pattern) if pattern else word.str.split(" ")
        lists = self.csv(path, word=pl.String).select(words)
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


ENGINES = {"duckdb": DuckDb, "polars": Polars, "spark-sql": SparkSql, "spark-rdd": SparkRdd}
engine = ENGINES[sys.argv[1]](int(sys.argv[2]))
print(json.dumps(engine.version), flush=True)
for line in sys.stdin:
    order = json.loads(line)
    job = getattr(engine, order["job"].replace("-", "_"))
    print(json.dumps([float(number) for number in job(**order)]), flush=True)
