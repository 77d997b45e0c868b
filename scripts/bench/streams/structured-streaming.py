"""Does in Spark what arrival-program.ts does: a file source with foreachBatch, in the working directory.

It appends to a Parquet folder on the local disk, without replicas or a table's log, so a replayed batch would be
written twice.
"""
import json
import os
import queue
import sys
import time

from pyspark.sql import SparkSession

SCHEMA = "id BIGINT, shop STRING"

threads = int(sys.argv[1])
settings = {
    "spark.driver.host": "127.0.0.1",
    "spark.driver.bindAddress": "127.0.0.1",
    "spark.log.level": "ERROR",
    "spark.sql.shuffle.partitions": threads,
    "spark.ui.enabled": False,
    "spark.ui.showConsoleProgress": False,
}
spark = SparkSession.builder.master(f"local[{threads}]").config(map=settings).getOrCreate()
save_times = queue.Queue()


def ms_since(start):
    return (time.perf_counter() - start) * 1000


def save(batch, _number):
    start = time.perf_counter()
    batch.write.mode("append").parquet("events")
    save_times.put(ms_since(start))


os.mkdir("inbox")
files = spark.readStream.schema(SCHEMA).json("inbox")
files.writeStream.foreachBatch(save).option("checkpointLocation", "checkpoint").start().processAllAvailable()
print(json.dumps(spark.version), flush=True)

for line in sys.stdin:
    order = json.loads(line)
    start = time.perf_counter()
    # The file source requires that a file appears atomically.
    with open("staged", "w") as staged:
        staged.write(order["text"])
    os.rename("staged", f"inbox/{order['name']}")
    save_ms = save_times.get()
    total = spark.read.schema(SCHEMA).parquet("events").selectExpr("sum(id)").first()[0]
    print(json.dumps([total, ms_since(start), save_ms]), flush=True)
