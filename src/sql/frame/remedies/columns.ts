import { AGGREGATE_REMEDIES } from './aggregates.ts'
import { NESTED_REMEDIES } from './nested.ts'
import { NUMBER_REMEDIES } from './numbers.ts'
import { ownFunction, query, template, type Remedies } from './remedies.ts'
import { TEXT_REMEDIES } from './texts.ts'
import { TIME_REMEDIES } from './times.ts'

/** For the methods of PySpark's `Column`, and for `pyspark.sql.functions`, which a user looks for among a column's methods. */
export const COLUMN_REMEDIES: Remedies = {
  ...NUMBER_REMEDIES,
  ...TEXT_REMEDIES,
  ...TIME_REMEDIES,
  ...NESTED_REMEDIES,
  ...AGGREGATE_REMEDIES,

  'alias name': 'df.select(e => ({ newName: e.name }))',
  'col column': "e.name or e['name']",
  lit: 'lit(1)',
  'expr call_function': template('DOUBLE', 'cbrt(@n)'),
  'udf pandas_udf arrow_udf call_udf': "udf('DOUBLE', x => x * 2)(e.x)",
  'java_method reflect try_reflect': ownFunction('do its work'),
  astype: "e.n.cast('VARCHAR')",
  try_cast: "e.name.tryCast('DOUBLE')",
  typeof: template('VARCHAR', 'typeof(@n)'),

  isin: 'e.n.isIn([1, 2])',
  isnull: 'e.n.isNull()',
  isnotnull: 'e.n.isNotNull()',
  equal_null: 'e.n.eqNullSafe(e.x)',
  'when otherwise': "when(e.n.gt(1), 'many').otherwise('few')",
  'ifnull nvl zeroifnull': 'e.n.coalesce(0)',
  nvl2: "when(e.n.isNotNull(), 'known').otherwise('unknown')",
  'nullif nullifzero': 'e.n.nullIf(0)',
  greatest: 'greatest(e.n, e.x)',
  least: 'least(e.n, e.x)',
  'assert_true raise_error': template('BOOLEAN', "if(@n > 0, NULL, error('n must be positive'))"),

  asc_nulls_first: 'df.orderBy(e => e.n.asc())',
  asc_nulls_last: 'df.orderBy(e => [e.n.isNull(), e.n.asc()])',
  desc_nulls_first: 'df.orderBy(e => [e.n.isNotNull(), e.n.desc()])',
  desc_nulls_last: 'df.orderBy(e => e.n.desc())',
  outer: query('from df where exists (from other where other.n = df.n)'),
  broadcast: "df.join(other.select('name'), 'name') /* the planner broadcasts a small side */",

  'input_file_name input_file_block_start input_file_block_length':
    "mesh.read.parquet('/files', { filename: true }).select('filename')",
  spark_partition_id:
    'df.rdd.mapPartitionsWithIndex((partition, rows) => rows.map(row => ({ ...row, partition })))',
  'current_catalog current_database current_schema current_path':
    'await mesh.storedTables() /* a mesh has one namespace */',
  'current_user session_user user':
    "lit(process.env.USER ?? 'unknown') /* programs have no users in a mesh */",
  version: template('VARCHAR', 'version()') + " /* DuckDB's */",
}
