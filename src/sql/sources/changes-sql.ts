import { containsKind } from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { columnOfField, dataTypeOf, duckTypeOf, fieldNamed, type Field } from '../delta/log/schema.ts'
import { failingCondition } from '../duckdb/sql-errors.ts'
import { identifier, literal } from '../duckdb/sql-text.ts'

/** The queries that turn the rows of added and removed files into changes. */

/** The rows of the table `mixed` that remain when equal deletes and inserts of a commit cancel. */
export function differenceSql(
  path: string,
  fields: readonly Field[],
  keys: readonly string[] | undefined,
): string {
  const columns = fields.map(({ name }) => identifier(name)).join(', ')
  // Grouping by values alone would take −0 for 0.
  const signs = fields.map(columnOfField).flatMap(({ name, type }) => {
    const value = identifier(name)
    if (type.kind === 'float') return `${value} = 0 AND signbit(${value})`
    return containsKind(type, 'float') ? `replace(${value}::TEXT, '-nan', 'nan')` : []
  })
  const balance = unusedName('balance', fields)
  const balances = `FROM (SELECT ${columns}, _commit_version, sum(if(_change_type = 'insert', 1, -1))::BIGINT AS ${balance}
    FROM mixed GROUP BY ${[columns, '_commit_version', ...signs].join(', ')}) WHERE ${balance} <> 0`
  const rowsOf = (type: string, from: string): string =>
    `SELECT ${columns}, unnest(repeat([${type}], abs(${balance}))) AS _change_type, _commit_version ${from}`
  const unpaired = `if(${balance} > 0, 'insert', 'delete')`
  if (keys === undefined) return rowsOf(unpaired, balances)

  const inserts = unusedName('inserts', fields)
  const deletes = unusedName('deletes', fields)
  const ofKey = `OVER (PARTITION BY _commit_version, ${keys.map(identifier).join(', ')})`
  const counted = `FROM (SELECT ${columns}, _commit_version, ${balance},
    (sum(greatest(${balance}, 0)) ${ofKey})::BIGINT AS ${inserts},
    (sum(greatest(-${balance}, 0)) ${ofKey})::BIGINT AS ${deletes} ${balances})`
  const key = keys.map(name => `${literal(`${name} = `)}, coalesce(${identifier(name)}::TEXT, 'NULL')`)
  const ambiguity = `concat('version ', _commit_version, ${literal(` of ${path} deleted `)}, ${deletes},
    ' and inserted ', ${inserts}, ' of the rows with ', ${key.join(`, ', ', `)},
    ', so its updates are ambiguous: add columns to keys until they identify a row, or omit keys')`
  const paired = `CASE WHEN ${inserts} = 0 OR ${deletes} = 0 THEN ${unpaired}
    WHEN ${inserts} = ${deletes} THEN if(${balance} > 0, 'update_postimage', 'update_preimage')
    WHEN ${failingCondition(ambiguity)} THEN '' END`
  return rowsOf(paired, counted)
}

/** A column of earlier changes in a later type. The query fails at a value that would change. @param last The version at which those changes end. */
export function widenedSql(from: Field, to: Field, last: { path: string; version: number }): string {
  const value = identifier(to.name)
  if (isSameType(dataTypeOf(from.type), dataTypeOf(to.type))) return value
  const type = duckTypeOf(to.type)
  const cast = `TRY_CAST(${value} AS ${type})`
  const remedy = `read the changes up to version ${last.version} and the later ones separately`
  const message = `concat(${literal(`column ${value} of ${last.path} had the value `)}, ${value}::TEXT,
    ${literal(`, which its later type ${type} cannot hold: ${remedy}`)})`
  // As in ALTER, a float stands for its shortest digits.
  const result = dataTypeOf(from.type).kind === 'decimal' ? `${cast}::TEXT` : cast
  const isExact = `TRY_CAST(${result} AS ${duckTypeOf(from.type)}) IS NOT DISTINCT FROM ${value}`
  return `CASE WHEN ${isExact} THEN ${cast} WHEN ${failingCondition(message)} THEN ${cast} END AS ${value}`
}

function unusedName(name: string, fields: readonly Field[]): string {
  return fieldNamed(fields, name) === undefined ? name : unusedName(`_${name}`, fields)
}
