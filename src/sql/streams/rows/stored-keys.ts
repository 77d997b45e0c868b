import type { KeyColumn, KeyKind } from '../../../rdd/engine/builtins/key-builtins.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { steps } from '../../../rdd/lineage/builders.ts'
import { builtin, type Lineage } from '../../../rdd/lineage/lineage.ts'
import { emptyRDD } from '../../../rdd/lineage/sources.ts'
import { isDateOrTimestamp, isNumeric, type DataType } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { dataTypeOf, fieldNamed } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import { Pins, type Binding } from '../../query/pins.ts'

/** Returns the rows of a query, with times as `Date`s. */
export type RowsOf = (sql: string, binding: Binding) => Lineage

export interface StoredKeys {
  columns: KeyColumn[]
  /** Pairs [key, null]. */
  pairs: Lineage
}

/** The keys in the files of a snapshot. @throws PLAN_INVALID if the table lacks a column, or has it with a wrong type */
export function storedKeys(table: Snapshot | undefined, key: readonly string[], rowsOf: RowsOf): StoredKeys {
  if (table === undefined) return { columns: key.map(name => ({ name })), pairs: emptyRDD() }
  const found = key.map(name => keyColumn(table, name))
  const columns = found.map(({ column }) => column)
  if (table.files.size === 0) return { columns, pairs: emptyRDD() }
  const pins = new Pins()
  pins.bind('result', table)
  const aliases = key.map((_, at) => `key${at}`)
  const values = found.map(({ sql }, at) => `${sql} AS ${aliases[at]}`)
  const rows = rowsOf(`SELECT ${values.join(', ')} FROM result`, { pins })
  return {
    columns,
    pairs: steps(rows, 'newRows', [{ op: 'map', fn: builtin('byStoredKey', [], [aliases]) }]),
  }
}

function keyColumn({ path, fields }: Snapshot, name: string): { column: KeyColumn; sql: string } {
  const field = fieldNamed(fields, name)
  if (field === undefined)
    throw invalid(
      `newRows(): ${path} has no column "${name}", so it cannot tell which rows it has: save each result with its key, ` +
        `and first remove the table, or run ALTER TABLE ${literal(path)} ADD COLUMN ${identifier(name)} with the key's type`,
    )
  const type = dataTypeOf(field.type)
  const kind = kindOf(type)
  if (kind === undefined)
    throw invalid(
      `newRows(): the key column "${name}" is ${sqlName(type)} in ${path}: a key is text, a whole number, a date, a boolean or bytes`,
    )
  // As a JavaScript number, a large decimal would be rounded.
  const isWholeDecimal = type.kind === 'decimal' && type.scale === 0
  return {
    column: { name, stored: { table: path, type: sqlName(type), kind } },
    sql: `${identifier(field.name)}${isWholeDecimal ? '::HUGEINT' : ''}`,
  }
}

function kindOf(type: DataType): KeyKind | undefined {
  if (isNumeric(type)) return 'number'
  if (isDateOrTimestamp(type)) return 'date'
  if (type.kind === 'blob') return 'bytes'
  return type.kind === 'text' || type.kind === 'boolean' ? type.kind : undefined
}
