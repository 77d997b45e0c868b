import {
  isDateOrTimestamp,
  JSON_TEXT,
  transformType,
  VARCHAR,
  type DataType,
  type MapType,
  type StructType,
} from '../../../rows/types/data-type.ts'
import {
  unmarkedJson,
  unmarkedScalar,
  unmarkedText,
  withLongNumbersMarked,
  withNumbersMarked,
} from '../../conversions/json-numbers.ts'
import { LOSSES, lossesOf } from '../../conversions/losses.ts'
import { castOperand } from '../../conversions/time-casts.ts'
import { lambda, reusing, withVariable } from '../tree/lambdas.ts'
import {
  applied,
  fieldOf,
  keyword,
  quotedText,
  separated,
  sql,
  structOf,
  typeName,
  type Sql,
} from '../tree/sql.ts'
import { failure, suffers } from './conversions.ts'

/** Converts text and JSON to other types, as `LOSSES` says. */

export type CastKeyword = 'CAST' | 'TRY_CAST'

export interface Casting {
  way: 'cast' | 'parseJson'
  cast: CastKeyword
  /** The query's time zone is not UTC. */
  isZoned: boolean
}

export function plainCast(value: Sql, to: DataType, { cast }: Casting): Sql {
  return sql`${keyword(cast)}(${value} AS ${typeName(to)})`
}

/**
 * Undefined where a plain cast will do.
 *
 *   CAST(s AS DATE)  →  CASE WHEN ‹s has a short year› THEN ‹failure› ELSE CAST(s AS DATE) END
 */
export function fromText(given: Sql, to: DataType, casting: Casting): Sql | undefined {
  const { way, cast } = casting
  const types = { from: VARCHAR, to }
  const losses = [...lossesOf(types, way, 'refuse'), ...lossesOf(types, way, 'avoid')]
  if (losses.length === 0) return undefined
  return reusing(given, text => {
    const cases = losses.map(loss => {
      const when = sql`WHEN ${suffers(loss, text, types)} THEN`
      if (loss === LOSSES.offsetOfInstant) return sql`${when} ${withOffset(text, casting)}`
      if (loss === LOSSES.jsonSyntax)
        return sql`${when} ${withVariable(applied(withNumbersMarked, text), json => fromPart(json, to, casting))}`
      if (cast === 'TRY_CAST') return sql`${when} NULL`
      return sql`${when} CAST(CAST(${failure(text, loss.reasons![way]!)} AS VARCHAR) AS ${typeName(to)})`
    })
    const operand = applied(each => castOperand(each, VARCHAR, to), text)
    return sql`(CASE ${separated(cases, ' ')} ELSE ${plainCast(operand, to, casting)} END)`
  })
}

/** A nested type whose times stay text at first, so that they can be checked. */
export function outlineOf(type: DataType): DataType {
  return transformType(type, part => (isDateOrTimestamp(part) ? VARCHAR : part))
}

/** Outside UTC an offset is refused, because a TIMESTAMP would have either the wrong hour or the wrong `Date`. */
function withOffset(text: Sql, { cast, isZoned }: Casting): Sql {
  const advice = 'cast it to TIMESTAMPTZ for the instant, or to TIMESTAMP_NTZ to discard the offset'
  const instant = isZoned
    ? sql`to_timestamp(${failure(text, `has an offset, which a TIMESTAMP outside UTC cannot keep: ${advice}`)})`
    : sql`${keyword(cast)}(${text} AS TIMESTAMPTZ)`
  return sql`CAST(${instant} AS TIMESTAMP)`
}

export function fromJson(given: Sql, to: DataType, casting: Casting): Sql {
  const needsDigits = lossesOf({ from: JSON_TEXT, to }, casting.way, 'avoid').includes(LOSSES.jsonDigits)
  const marked = needsDigits
    ? withVariable(given, json => applied(text => withLongNumbersMarked(text, to), json))
    : given
  return withVariable(marked, json => fromPart(json, to, casting))
}

/**
 * Converts JSON level by level. DuckDB's own functions either refuse missing keys or ignore values that do not fit, and
 * both round fractions and discard offsets.
 */
function fromPart(json: Sql, type: DataType, casting: Casting): Sql {
  const ifJsonIs = (expected: 'OBJECT' | 'ARRAY', value: Sql): Sql => {
    // This cast gives NULL for null, and otherwise fails with DuckDB's message.
    const otherwise = casting.cast === 'CAST' ? sql`CAST(${json} AS ${typeName(type)})` : sql`NULL`
    return sql`(CASE WHEN json_type(${json}) = ${quotedText(expected)} THEN ${value} ELSE ${otherwise} END)`
  }
  if (type.kind === 'json') return applied(unmarkedJson, json)
  if (type.kind === 'text' || type.kind === 'blob')
    return toScalar(applied(unmarkedText, json), type, casting)
  if (type.kind === 'struct') return ifJsonIs('OBJECT', toStruct(json, type, casting))
  if (type.kind === 'map') return ifJsonIs('OBJECT', toMap(json, type, casting))
  if (type.kind !== 'list') return toScalar(applied(unmarkedScalar, json), type, casting)
  const convert = lambda(element => fromPart(element, type.item, casting))
  return ifJsonIs('ARRAY', sql`list_transform(CAST(${json} AS JSON[]), ${convert})`)
}

function toStruct(json: Sql, { fields }: StructType, casting: Casting): Sql {
  const structure = JSON.stringify(Object.fromEntries(fields.map(({ name }) => [name, 'JSON'])))
  return withVariable(sql`json_transform(${json}, ${quotedText(structure)})`, parts =>
    structOf(fields.map(({ name, type }) => [name, fromPart(fieldOf(parts, name), type, casting)])),
  )
}

function toMap(json: Sql, type: MapType, casting: Casting): Sql {
  const convert = lambda(entry => {
    const key = toScalar(fieldOf(entry, 'key'), type.key, casting)
    const value = fromPart(fieldOf(entry, 'value'), type.value, casting)
    return structOf(Object.entries({ key, value }))
  })
  return sql`map_from_entries(list_transform(map_entries(CAST(${json} AS MAP(VARCHAR, JSON))), ${convert}))`
}

function toScalar(given: Sql, type: DataType, casting: Casting): Sql {
  if (fromText(given, type, casting) === undefined) return plainCast(given, type, casting)
  // Each copy of the text would be extracted from its JSON again.
  return withVariable(given, text => fromText(text, type, casting)!)
}
