"""Times queries in Spark SQL, its start not counted. spark-sql.ts gives the order as JSON, and reads the last line."""
import json
import os
import sys
import time

from pyspark.sql import SparkSession

order = json.loads(sys.argv[1])
spark = (
    SparkSession.builder.master(f"local[{order['cores']}]")
    .config("spark.driver.memory", f"{order['memoryMiB']}m")
    .config("spark.driver.host", "127.0.0.1")
    # The default of 200 is meant for clusters.
    .config("spark.sql.shuffle.partitions", 4 * order["cores"])
    .config("spark.ui.enabled", "false")
    .config("spark.ui.showConsoleProgress", "false")
    .getOrCreate()
)
for table in order["tables"]:
    spark.read.parquet(f"{order['folder']}/{table}", recursiveFileLookup=True, pathGlobFilter="*.parquet").createTempView(table)


def cpu_ms():
    with open(f"/proc/{spark.sparkContext._gateway.proc.pid}/stat") as stat:
        user, system = stat.read().rsplit(") ", 1)[1].split()[11:13]
    return (int(user) + int(system)) * 1000 / os.sysconf("SC_CLK_TCK")


def measure(sql):
    cpu, start = cpu_ms(), time.perf_counter()
    rows = len(spark.sql(sql).collect())
    return {"cpuMs": cpu_ms() - cpu, "tookMs": (time.perf_counter() - start) * 1000, "rows": rows}


print(json.dumps({run: [measure(sql) for sql in order["queries"]] for run in ("first", "warm")}))
spark.stop()
