"""Runs each line of its input in Spark with Delta, and prints the rows as one line of JSON. Its argument is the folder of Delta's jars."""
import json
import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.master('local[1]').config(map={
    'spark.driver.extraClassPath': f'{sys.argv[1]}/*',
    'spark.driver.extraJavaOptions': '-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=256m -XX:+UseSerialGC',
    'spark.driver.host': '127.0.0.1',
    'spark.ui.enabled': 'false',
    'spark.ui.showConsoleProgress': 'false',
    'spark.sql.extensions': 'io.delta.sql.DeltaSparkSessionExtension',
    'spark.sql.catalog.spark_catalog': 'org.apache.spark.sql.delta.catalog.DeltaCatalog',
    'spark.sql.shuffle.partitions': '1',
    'spark.databricks.delta.snapshotPartitions': '1',
}).getOrCreate()

for statement in sys.stdin:
    print(json.dumps([list(row) for row in spark.sql(statement).collect()], default=str), flush=True)
