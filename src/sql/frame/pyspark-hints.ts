import { sqlInvalid } from '../duckdb/sql-errors.ts'

/** What to write in place of PySpark's names. Names with the same remedy share a key. */
const REMEDIES = {
  frame: {
    withColumn: 'df.withColumns(e => ({ twice: e.n.mul(2) }))',
    'withColumnRenamed withColumnsRenamed': "df.rename({ n: 'total' })",
    selectExpr: "df.select(e => ({ log: sql('DOUBLE')`ln(${e.n})` }))",
    'union unionAll': 'df.unionByName(other)',
    subtract: 'df.except(other)',
    fillna: 'df.fillNulls({ n: 0 })',
    dropna: "df.dropNulls('n')",
    na: "df.fillNulls({ n: 0 }) or df.dropNulls('n')",
    drop_duplicates: "df.dropDuplicates('name')",
    sort: "df.orderBy('n') or df.orderBy(e => e.n.desc())",
    groupby: "df.groupBy('name')",
    melt: "df.unpivot(['name'], ['n'], 'variable', 'value')",
    persist: 'df.cache()',
    'repartition coalesce': 'df.rdd.repartition(4) or df.rdd.coalesce(1)',
    head: 'await df.first() or await df.take(5)',
    isEmpty: 'await df.rdd.isEmpty()',
    toPandas: 'await df.collect()',
    'printSchema schema dtypes': 'await df.columns()',
    write: "await df.saveAsTable('name') or await df.saveAsParquet('/parquet') or await df.saveAsCsv('/csv')",
    'createOrReplaceTempView createTempView': "mesh.registerTable('view', df)",
  },
  groups: {
    sum: 'groups.agg(e => ({ total: e.n.sum() }))',
    'avg mean': 'groups.agg(e => ({ mean: e.n.avg() }))',
    min: 'groups.agg(e => ({ least: e.n.min() }))',
    max: 'groups.agg(e => ({ greatest: e.n.max() }))',
  },
  column: {
    alias: 'df.select(e => ({ newName: e.name }))',
    isin: 'e.n.isIn([1, 2])',
    rlike: 'e.name.matches(/^a/)',
    ilike: "e.name.lower().like('a%')",
    startswith: "e.name.startsWith('a')",
    endswith: "e.name.endsWith('a')",
    substr: 'e.name.substring(1, 3)',
    getItem: 'e.list.at(0)',
    getField: "e.place.field('city')",
    astype: "e.n.cast('VARCHAR')",
    try_cast: "e.name.tryCast('DOUBLE')",
    asc_nulls_first: 'df.orderBy(e => e.n.asc())',
    asc_nulls_last: 'df.orderBy(e => [e.n.isNull(), e.n.asc()])',
    desc_nulls_first: 'df.orderBy(e => [e.n.isNotNull(), e.n.desc()])',
    desc_nulls_last: 'df.orderBy(e => e.n.desc())',
  },
}

/** The names that PySpark programs do not call, as in `df.write.csv(…)`. */
const ATTRIBUTES = new Set(['na', 'write', 'schema', 'dtypes'])

/**
 * Makes PySpark's names fail with a remedy. A proxy at the end of the prototype chain answers them, so `in`, completion
 * and inspection do not see them.
 * @param target An object whose prototype is `Object.prototype`.
 */
export function withHints<T extends object>(kind: keyof typeof REMEDIES, target: T): T {
  const get = (base: object, name: string | symbol, receiver: unknown): unknown => {
    const found = Object.entries(REMEDIES[kind]).find(([names]) => names.split(' ').includes(String(name)))
    return found === undefined ? Reflect.get(base, name, receiver) : standIn(String(name), found[1])
  }
  Object.setPrototypeOf(target, new Proxy({}, { get }))
  return target
}

/** Fails when it is used, not when it is read: Node's streams, for example, look for `write` on any source. */
function standIn(name: string, remedy: string): object {
  const hint = `\`${name}\` is PySpark's name. In Shoal, write ${remedy}`
  const refuse = (): never => {
    throw sqlInvalid(hint)
  }
  if (!ATTRIBUTES.has(name)) return refuse
  // Printing an attribute shows the hint. Inspection reads only symbols and the keys that it has.
  const get = (shown: object, key: string | symbol): unknown =>
    typeof key === 'symbol' || key in shown ? Reflect.get(shown, key) : refuse()
  return new Proxy({ hint }, { get })
}
