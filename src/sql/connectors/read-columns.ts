import { inspect } from 'node:util'
import { invalid } from '../../rdd/lineage/arguments.ts'
import {
  decimalType,
  isInstant,
  isNumeric,
  scaleOf,
  TIMESTAMP,
  TIMESTAMPTZ,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../rows/types/declared-types.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import { folded, identifier, literal } from '../duckdb/sql-text.ts'
import type { ResultField } from './connection/connection.ts'
import { defaultType, itemType, placesMax, type PostgresType } from './postgres-types.ts'

/** Chooses the types of the columns that are read. PostgreSQL prints each value, and DuckDB parses that text. */

type Types = Readonly<Record<string, string>>

export interface ReadColumn extends TypedColumn {
  field: ResultField
  source: PostgresType
}

/** Stands for an array that is no list. It is not JSON. */
const NO_LIST = '!'
/** DuckDB parses a decimal of up to this many digits about a hundred times faster. */
const NARROW_DIGITS = 18

/**
 * Chooses the columns and their types.
 * @param options.schema Selects columns in any case. A type that cannot be parsed from their text is left to the DataFrame.
 * @throws PLAN_INVALID
 */
export function readColumns(
  target: string,
  fields: readonly ResultField[],
  sources: readonly PostgresType[],
  { types = {}, schema }: { types?: Types | undefined; schema?: Types | undefined },
): ReadColumn[] {
  const names = fields.map(({ name }) => name)
  const declared = new Map(Object.entries(schema ?? {}).map(([name, type]) => [folded(name), type]))
  const unknown =
    Object.keys(types).find(name => !names.includes(name)) ??
    Object.keys(schema ?? {}).find(name => !names.some(each => folded(each) === folded(name)))
  if (unknown !== undefined)
    throw invalid(`${target}: there is no column ${inspect(unknown)} among ${inspect(names)}`)
  const columns = fields.flatMap((field, at): ReadColumn[] => {
    const { name } = field
    const source = sources[at]!
    if (schema !== undefined && !declared.has(folded(name))) return []
    const isChosen = Object.hasOwn(types, name)
    const wanted = isChosen ? types[name] : declared.get(folded(name))
    const type = wanted === undefined ? undefined : parsableAs(source, parseDeclaredType(name, wanted))
    if (isChosen && type === undefined)
      throw invalid(
        `${target}: column ${inspect(name)} is ${source.sql}, which cannot be read as ${wanted}: cast it in a later step, or in a query`,
      )
    return [{ name, type: type ?? defaultType(source), field, source }]
  })
  if (columns.length === 0) throw invalid(`${target}: there is no column to read`)
  const keys = columns.map(({ name }) => folded(name))
  const twice = columns.find((_, at) => keys.indexOf(keys[at]!) < at)
  if (twice !== undefined)
    throw invalid(
      `${target}: two columns are named ${inspect(twice.name)}, ignoring case: read a query that renames one with AS`,
    )
  return columns
}

/** Undefined if a cast from text could drop a part of a value without `parsedValue` noticing. */
function parsableAs(source: PostgresType, wanted: DataType): DataType | undefined {
  if (wanted.kind === 'text') return VARCHAR
  if (source.isArray) {
    const item = wanted.kind === 'list' ? parsableAs({ ...source, isArray: false }, wanted.item) : undefined
    return item && { kind: 'list', item }
  }
  const own = itemType(source)
  if (isInstant(wanted)) return [TIMESTAMP, TIMESTAMPTZ].find(type => type.kind === own.kind)
  const fits =
    isSameType(own, wanted) ||
    (isNumeric(wanted) && isNumeric(own) && (own.kind !== 'float' || wanted.kind === 'float')) ||
    (wanted.kind === 'uuid' && source.base === 'uuid') ||
    (wanted.kind === 'json' && ['json', 'jsonb'].includes(source.base))
  return fits ? wanted : undefined
}

/** PostgreSQL's SQL for what it sends of a column. A list travels as a JSON array of texts. */
export function sentValue({ name, type, source }: ReadColumn): string {
  const column = identifier(name)
  if (type.kind !== 'list') return column
  // A direct cast would spell some items unlike a column of their type, as by trimming a `char`.
  const texts = ['text', 'varchar'].includes(source.base) ? column : `${column}::text::text[]`
  const isNoList = `array_ndims(${column}) > 1 OR array_lower(${column}, 1) <> 1`
  return `CASE WHEN ${isNoList} THEN '${NO_LIST}' ELSE to_json(${texts})::text END`
}

/** DuckDB's SQL for the value of a column, which fails rather than change it. @param text What PostgreSQL has sent. */
export function parsedValue(text: string, { name, type, source }: ReadColumn): string {
  const option = (wanted: string): string =>
    `types: ${inspect({ [name]: wanted }, { breakLength: Infinity })}`
  const otherDigits =
    source.base === 'numeric' && !source.isArray
      ? `, or ${option('DECIMAL(38,20)')} with as many decimals as it needs`
      : ''
  const remedy = `pass ${option('VARCHAR')} to read its text${otherDigits}`
  const refusal = (value: string): string =>
    `error(${literal(`column ${inspect(name)} has `)} || ${value} || ${literal(`, which does not fit ${sqlName(type)}: ${remedy}`)})`
  const mayHavePlaces = placesMax(source) > scaleOf(type.kind === 'list' ? type.item : type)
  if (type.kind !== 'list') return parsedScalar(text, type, mayHavePlaces, refusal(`left(${text}, 60)`))
  const texts = `from_json(${text}, '["VARCHAR"]')`
  const item = parsedScalar('item', type.item, mayHavePlaces, refusal('left(item, 60)'))
  const list = item === 'item' ? texts : `list_transform(${texts}, lambda item: ${item})`
  const odd = refusal(literal('an array with several dimensions or another first index than 1'))
  return `CASE WHEN ${text} = '${NO_LIST}' THEN ${odd} ELSE ${list} END`
}

/** A bare cast would round a number, and ignore "BC". Neither tables nor JavaScript have infinite dates. */
function parsedScalar(text: string, type: DataType, mayHavePlaces: boolean, refusal: string): string {
  if (type.kind === 'text') return text
  if (type.kind === 'blob') return `unhex(substr(${text}, 3))`
  // The first test costs a tenth of the second, and mostly decides.
  const hasMorePlaces = (count: number): string =>
    `CASE WHEN strlen(${text}) - strpos(${text}, '.') > ${count} THEN strlen(rtrim(split_part(${text}, '.', 2), '0')) > ${count} ELSE false END`
  const cast = (value: string, to: DataType): string => `TRY_CAST(${value} AS ${sqlName(to)})`
  const attempts = [cast(text, type)]
  if (type.kind === 'decimal' && type.precision > NARROW_DIGITS) {
    const narrow = decimalType(NARROW_DIGITS, Math.min(type.scale, NARROW_DIGITS / 2))
    attempts.unshift(
      `CASE WHEN NOT ${hasMorePlaces(narrow.scale)} THEN ${cast(cast(text, narrow), type)} END`,
    )
  }
  let changes = 'false'
  if (['date', 'timestamp', 'timestamptz'].includes(type.kind))
    changes = `suffix(${text}, 'BC') OR suffix(${text}, 'infinity')`
  else if (type.kind === 'float') changes = `isinf(${attempts[0]}) AND NOT suffix(${text}, 'Infinity')`
  else if (mayHavePlaces) changes = hasMorePlaces(scaleOf(type))
  return `CASE WHEN ${text} IS NULL THEN NULL WHEN ${changes} THEN ${refusal} ELSE coalesce(${attempts.join(', ')}, ${refusal}) END`
}
