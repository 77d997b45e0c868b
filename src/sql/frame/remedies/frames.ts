import { query, type Remedies } from './remedies.ts'

/** For the methods of PySpark's `DataFrame`. */
export const FRAME_REMEDIES: Remedies = {
  withColumn: 'df.withColumns(e => ({ twice: e.n.mul(2) }))',
  'withColumnRenamed withColumnsRenamed toDF': "df.rename({ n: 'total' })",
  alias: "df.join(other.select(e => ({ name: e.name, otherN: e.n })), 'name')",
  selectExpr: "df.select(e => ({ root: sql('DOUBLE')`cbrt(${e.n})` }))",
  colRegex: query("select columns('^n') from df"),
  to: "df.select(e => ({ name: e.name, n: e.n.cast('DOUBLE') }))",
  'union unionAll': 'df.unionByName(other)',
  subtract: 'df.except(other)',
  exceptAll: query('from df except all from other'),
  intersectAll: query('from df intersect all from other'),
  fillna: 'df.fillNulls({ n: 0 })',
  dropna: "df.dropNulls() or df.dropNulls('n')",
  na: 'df.fillNulls({ n: 0 }) or df.dropNulls()',
  replace: "df.withColumns(e => ({ name: when(e.name.eq('n/a'), 'unknown').otherwise(e.name) }))",
  'drop_duplicates dropDuplicatesWithinWatermark': "df.dropDuplicates('name')",
  'sort sortWithinPartitions': "df.orderBy('n') or df.orderBy(e => e.n.desc())",
  offset: query('from df order by n offset 5'),
  zipWithIndex: 'df.withColumns(e => ({ index: rowNumber().over({ orderBy: e.n }).sub(1) }))',
  zip: 'df.withColumns(e => ({ twice: e.n.mul(2) }))',
  groupby: "df.groupBy('name')",
  cube: query('select name, n, count(*) as rows from df group by cube (name, n)'),
  rollup: query('select name, n, count(*) as rows from df group by rollup (name, n)'),
  groupingSets: query('select name, n, count(*) as rows from df group by grouping sets (name, n)'),
  melt: "df.unpivot(['name'], ['n'], 'variable', 'value')",
  transpose:
    "df.unpivot(['name'], ['n'], 'key', 'value').groupBy('key').pivot('name', ['a', 'b']).agg(e => ({ value: e.value.first() }))",
  stat: "await df.corr('n', 'x') or await df.approxQuantile('n', [0.5]) or await df.crosstab('name', 'n')",
  freqItems: "df.groupBy('name').count().orderBy(e => e.count.desc()).limit(10)",
  observe: 'await df.agg(e => ({ rows: count(), greatest: e.n.max() })).first()',
  scalar: 'df.crossJoin(other.agg(e => ({ mean: e.n.avg() }))).where(e => e.n.gt(e.mean))',
  exists: "df.join(other, 'name', 'semi')",
  'lateralJoin asTable': query('from df, lateral (select max(n) as below from other where other.n < df.n)'),
  nearestByJoin: query(
    'select df.name, min_by(other.name, abs(df.x - other.x), 3) as nearest from df, other group by all',
  ),
  'persist storageLevel': 'df.cache()',
  checkpoint: "(await df.rdd.checkpoint('/checkpoint')).toDF()",
  localCheckpoint: '(await df.rdd.localCheckpoint()).toDF()',
  'repartition coalesce': 'df.rdd.repartition(4) or df.rdd.coalesce(1)',
  repartitionById: 'df.rdd.keyBy(row => row.n).partitionBy(4).values()',
  repartitionByRange: 'df.rdd.sortBy(row => row.n)',
  hint: "df.join(other.select('name'), 'name') /* the planner chooses how */",
  'mapInPandas mapInArrow': 'df.rdd.mapBatches(rows => rows.map(row => ({ twice: row.x * 2 }))).toDF()',
  foreach: 'await df.rdd.forEach(row => console.log(row.name))',
  foreachPartition: 'await df.rdd.forEachPartition(rows => console.log([...rows].length))',
  head: 'await df.first() or await df.take(5)',
  tail: 'await df.orderBy(e => e.n.desc()).take(5)',
  isEmpty: 'await df.rdd.isEmpty()',
  'toPandas toArrow pandas_api': 'await df.collect()',
  plot: "await df.select('n', 'x').collect() /* and pass the rows to plot() in a notebook */",
  toJSON: "df.rdd.bytes('json') or await df.saveAsJsonLines('/json')",
  'printSchema schema dtypes': 'await df.columns()',
  withMetadata: "df.rename({ n: 'cents' }) /* a column has only a name and a type */",
  'inputFiles metadataColumn':
    "mesh.read.parquet('/files', { filename: true }).select('filename').distinct()",
  'executionInfo isLocal': 'await df.explain({ analyze: true })',
  'sameSemantics semanticHash': '(await df.explain()) === (await other.explain())',
  sparkSession: 'df.rdd.context',
  write: "await df.saveAsTable('name') or await df.saveAsParquet('/parquet') or await df.saveAsCsv('/csv')",
  writeTo: "await df.saveAsTable('sales', { mode: 'append' })",
  mergeInto:
    "await mesh.execute('merge into sales using df using (name) when matched then update set * when not matched then insert *', { tables: { df } })",
  'writeStream isStreaming withWatermark':
    "for await (const { rows, txn } of mesh.tableChanges('sales', { checkpoint: 'copy' })) await rows.select('name', 'n').saveAsTable('copied', { mode: 'append', ...txn })",
  'createOrReplaceTempView createTempView registerTempTable createGlobalTempView createOrReplaceGlobalTempView':
    "mesh.registerTable('view', df)",
}

/** For the methods of `GroupedData`. */
export const GROUP_REMEDIES: Remedies = {
  sum: 'groups.agg(e => ({ total: e.n.sum() }))',
  'avg mean': 'groups.agg(e => ({ mean: e.n.avg() }))',
  min: 'groups.agg(e => ({ least: e.n.min() }))',
  max: 'groups.agg(e => ({ greatest: e.n.max() }))',
  cogroup: 'df.rdd.keyBy(row => row.name).cogroup(other.rdd.keyBy(row => row.name))',
  'applyInPandasWithState transformWithState transformWithStateInPandas':
    "await mesh.execute('merge into sales using (select name, sum(n) as n from df group by name) batch using (name) when matched then update set n = sales.n + batch.n', { tables: { df } }) /* a table keeps the state between batches */",
  'apply applyInPandas applyInArrow':
    "groups.agg(e => ({ size: udf('INTEGER', rows => rows.length)(struct({ n: e.n, x: e.x }).collectList()) }))",
}
