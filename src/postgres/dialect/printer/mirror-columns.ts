import { identifier } from '../../../sql/duckdb/sql-text.ts'
import type { MirrorColumn, SourceColumn } from '../../../sql/serving.ts'
import { call } from '../rules/rules.ts'
import { isoInterval } from '../rules/times/text-casts.ts'
import { checked, refuseWhen } from '../values/checks.ts'
import { valueType, type OwnTypes } from '../values/own-types.ts'
import { sourceNumeric } from '../values/source-numerics.ts'
import { enumOfText, POSITION_DIGITS } from '../values/source-types.ts'
import { columnValue } from '../values/table-columns.ts'
import { arrayShape, cast, itemShape, Value } from '../values/value.ts'
import { mapItems } from '../values/variables.ts'

/** A column of a table or view. One that a mirror stores as text gets the type that it has in its source. */
export function declaredValue(sql: string, column: MirrorColumn, ownTypes: OwnTypes): Value {
  const { type, source, isAltered = false } = column
  const stored = columnValue(sql, type)
  if (source?.base === 'numeric') return sourceNumeric(stored, source)
  if (source === undefined || (stored.type !== 'text' && stored.type !== '_text')) return stored
  const convert = (text: Value): Value =>
    source.base === 'interval' ? finiteInterval(text, column) : converted(text, source, isAltered, ownTypes)
  if (!source.isArray) return convert(stored)
  const item = convert(new Value(sql, itemShape(stored.shape)))
  return item.sql === sql ? new Value(sql, arrayShape(item.shape)) : mapItems(stored, convert)
}

/** @param isAltered The text may not come from PostgreSQL, so it is checked and normalized. */
function converted(text: Value, source: SourceColumn, isAltered: boolean, ownTypes: OwnTypes): Value {
  const { base, modifier } = source
  const column = text.sql
  const own = ownTypes.ofColumn(source)
  if (own?.labels !== undefined) {
    const message = `refresh the mirror, or cast the column to text: its enum ${own.name} lacks a stored label`
    const spelling = { column, of: (constant: string) => constant.slice(POSITION_DIGITS), keepsOrder: false }
    return new Value(enumOfText(own, text, message).sql, 'anyenum', { spelling })
  }
  if (own !== undefined) return new Value(column, valueType(own))
  if (base === 'bpchar' && modifier >= 0) return padded(column, modifier - 4, isAltered)
  if (isAltered && ['time', 'uuid', 'json', 'jsonb'].includes(base)) return call(`::${base}`, [text], base)
  if (base === 'time') return new Value(cast(text, base), base)
  if (base !== 'uuid') return new Value(column, base)
  return new Value(cast(text, base), base, { spelling: { column, of: uuidText, keepsOrder: true } })
}

function padded(column: string, width: number, isAltered: boolean): Value {
  const shape = { type: 'bpchar', scale: 0, width }
  const trimmed = `rtrim(${column}, ' ')`
  if (isAltered)
    return new Value(`if(length(${trimmed}) < ${width}, rpad(${trimmed}, ${width}, ' '), ${trimmed})`, shape)
  const of = (constant: string): string => {
    const letters = Array.from(constant)
    while (letters.length > width && letters.at(-1) === ' ') letters.pop()
    return letters.join('') + ' '.repeat(Math.max(0, width - letters.length))
  }
  return new Value(column, shape, { spelling: { column, of, keepsOrder: false } })
}

function finiteInterval(text: Value, { name, source, isAltered }: MirrorColumn): Value {
  const column = identifier(name)
  const refusal = refuseWhen(
    `suffix(${text}, 'infinity')`,
    `an infinite interval in the column ${column}`,
    `${source?.isArray ? '' : `write CASE WHEN isfinite(${column}) THEN ${column} END, or `}read its text in the database "shoal"`,
  )
  const sql = checked(isAltered ? call('::interval', [text], 'interval') : isoInterval(text), refusal)
  return new Value(sql, 'interval', { intervalText: text.sql })
}

function uuidText(hex: string): string {
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
