import { types } from 'node:util'
import type { ColumnSource } from 'hyparquet-writer'
import { abbreviate } from '../../../task/failed-element.ts'
import type { StreamContext } from '../../../task/stream-step.ts'
import { jsonText } from '../json-text.ts'
import { parseColumnType, type ColumnType, type ParquetType, type ScalarType } from './parquet-types.ts'
import { isRecord } from '../row-schema.ts'

/** The default operator name in messages. */
export const OPERATOR = 'saveAsParquet'

/** An example of declaring a column's type with this operator. */
export function typeExample(operator: string, column: string, type: ParquetType): string {
  const columns = `columns: { ${column}: '${type}', … }`
  if (operator === 'sql') return `{ rows, ${columns} }`
  return `${operator}(${operator === OPERATOR ? 'path' : 'name'}, { ${columns} })`
}

/** Marks a value that is already serialized as JSON. */
const JSON_TEXT = '\0json'

interface Written {
  [JSON_TEXT]: string
  /** For a typed array, the list type that could store it. */
  list?: ParquetType
}

/** Converts a value so that it survives the row codec, without changing how an inferred column stores it. */
export function parquetValue(value: unknown, column: string, operator: string = OPERATOR): unknown {
  if (value === null || isWritten(value)) return value
  // A generator may reuse these for its next row.
  if (value instanceof Date) return new Date(value)
  if (value instanceof Uint8Array) return new Uint8Array(value)
  if (typeof value !== 'object' && typeof value !== 'function' && typeof value !== 'symbol') return value
  const list = listTypeOf(value)
  return {
    [JSON_TEXT]: jsonText(value, operator, [column]),
    ...(list !== undefined && { list }),
  } satisfies Written
}

export type Warner = Pick<StreamContext, 'warn'>

/** Warns while rows are buffered for inference, because the job that later writes them reports no warnings. */
export function hintAtTypedArrays(row: unknown, task: Warner): void {
  if (isRecord(row)) for (const column in row) hintAtTypedArray(column, row[column], task)
}

function hintAtTypedArray(column: string, value: unknown, task: Warner): void {
  const list = listTypeOf(value)
  if (list === undefined) return
  task.warn(
    `typed arrays in ${column}`,
    `column "${column}" has typed arrays, which are stored as JSON text: a Float32Array then takes about 4.5 times ` +
      `its size. To store lists, name the types of all columns, as in { columns: { ${column}: '${list}', … } }`,
  )
}

function isWritten(value: unknown): value is Written {
  return typeof value === 'object' && value !== null && JSON_TEXT in value
}

/** The values of one column in a row group: checked against its type, and copied so that later changes have no effect. */
export class ParquetColumn {
  readonly name: string
  readonly type: ColumnType
  /** Items of lists and fields of structs in the row group. */
  nestedValues = 0
  #data: unknown[] = []
  #hasNegativeZero = false
  readonly #typeText: ParquetType
  readonly #task: Warner
  readonly #operator: string
  /** The path from the column to the current value. */
  readonly #path: (string | number)[]

  constructor(name: string, type: ParquetType, task: Warner, operator: string) {
    this.#task = task
    this.#operator = operator
    this.name = name
    this.type = parseColumnType(name, type)
    this.#typeText = type
    this.#path = [name]
  }

  /** @throws TypeError that names column and value */
  add(value: unknown): void {
    this.#data.push(this.#stored(this.type, value))
  }

  /** Ends the row group. */
  take(): ColumnSource {
    // The library's dictionary encoding conflates −0 and 0.
    const taken: ColumnSource = {
      name: this.name,
      data: this.#data,
      ...(this.#hasNegativeZero && { encoding: 'PLAIN' }),
    }
    this.#data = []
    this.#hasNegativeZero = false
    this.nestedValues = 0
    return taken
  }

  #stored(type: ColumnType, value: unknown): unknown {
    if (value === null || value === undefined) return null
    if (type.kind === 'list') return this.#list(type.item, value)
    if (type.kind === 'struct') return this.#struct(type.fields, value)
    if (type.name === 'JSON') return this.#json(value)
    const fitting = CONVERTERS[type.name](value)
    if (Object.is(fitting, -0)) this.#hasNegativeZero = true
    const isNested = this.#path.length > 1
    // FLOAT columns have always stored such numbers as Infinity.
    const overflows = isNested && type.name === 'FLOAT' && isBeyondFloat(value)
    if (fitting !== undefined && !overflows) return fitting
    if (isNested) throw this.#mismatch(value, `it does not fit ${type.name}`)
    const remedy = typeExample(this.#operator, this.name, suggestedType(type.name, value))
    throw this.#mismatch(value, `name a type that holds all values, ${remedy}`)
  }

  #list(item: ColumnType, value: unknown): unknown[] {
    if (!Array.isArray(value) && !types.isTypedArray(value) && !types.isSet(value))
      throw this.#mismatch(value, 'a list takes an array, a typed array or a Set')
    const items: unknown[] = []
    const last = this.#path.push(0) - 1
    for (const each of value) {
      this.#path[last] = items.length
      items.push(this.#stored(item, each))
    }
    this.#path.pop()
    this.nestedValues += items.length
    return items
  }

  #struct(fields: ReadonlyMap<string, ColumnType>, value: unknown): Record<string, unknown> {
    if (!isRecord(value)) throw this.#mismatch(value, 'a struct takes an object')
    const unknown = Object.keys(value).find(name => !fields.has(name) && value[name] !== undefined)
    if (unknown !== undefined) throw this.#mismatch(value, `the struct has no field "${unknown}"`)
    const entries: [string, unknown][] = []
    for (const [name, type] of fields) {
      this.#path.push(name)
      entries.push([name, this.#stored(type, value[name])])
      this.#path.pop()
    }
    this.nestedValues += fields.size
    return Object.fromEntries(entries)
  }

  #json(value: unknown): Buffer {
    if (this.#path.length === 1) hintAtTypedArray(this.name, value, this.#task)
    return Buffer.from(isWritten(value) ? value[JSON_TEXT] : jsonText(value, this.#operator, this.#path))
  }

  #mismatch(value: unknown, why: string): TypeError {
    const steps = this.#path.slice(1).map(step => (typeof step === 'number' ? `[${step}]` : `.${step}`))
    const where = steps.length === 0 ? 'in it' : `at ${this.name}${steps.join('')}`
    return new TypeError(
      `${this.#operator}(): column "${this.name}" is ${this.#typeText} but a row has ${described(value)} ${where}: ${why}`,
    )
  }
}

function isBeyondFloat(value: unknown): boolean {
  return typeof value === 'number' && Number.isFinite(value) && !Number.isFinite(Math.fround(value))
}

/** Undefined unless the value is a typed array other than bytes. */
function listTypeOf(value: unknown): ParquetType | undefined {
  if (isWritten(value)) return value.list
  if (!ArrayBuffer.isView(value) || value instanceof Uint8Array || value instanceof DataView) return undefined
  if (value instanceof Float64Array) return 'DOUBLE[]'
  if (value instanceof Float32Array || value instanceof Float16Array) return 'FLOAT[]'
  const isWide =
    value instanceof Uint32Array || value instanceof BigInt64Array || value instanceof BigUint64Array
  return isWide ? 'INT64[]' : 'INT32[]'
}

function described(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return `the text ${JSON.stringify(value.slice(0, 40))}`
    case 'object':
      if (value instanceof Date && Number.isNaN(value.getTime())) return 'an invalid date'
      return `${Array.isArray(value) ? 'an array' : 'an object'}, ${isWritten(value) ? value[JSON_TEXT].slice(0, 80) : abbreviate(value)},`
    case 'number':
    case 'bigint':
    case 'boolean':
      return `the ${typeof value} ${value}`
    default:
      return `a ${typeof value}`
  }
}

/**
 * Converts a value for storage; undefined if it does not fit. Dates and bytes are copied, because a generator may reuse
 * them.
 */
const CONVERTERS: Record<Exclude<ScalarType, 'JSON'>, (value: unknown) => unknown> = {
  BOOLEAN: value => (typeof value === 'boolean' ? value : undefined),
  INT32: value => {
    const number = typeof value === 'bigint' ? Number(value) : value
    return typeof number === 'number' && (number | 0) === number ? number : undefined
  },
  INT64: value => {
    const whole = Number.isSafeInteger(value) ? BigInt(value as number) : value
    return typeof whole === 'bigint' && BigInt.asIntN(64, whole) === whole ? whole : undefined
  },
  FLOAT: numberOf,
  DOUBLE: numberOf,
  STRING: value => (typeof value === 'string' ? value : undefined),
  BYTE_ARRAY: value => (value instanceof Uint8Array ? new Uint8Array(value) : undefined),
  TIMESTAMP: value => (value instanceof Date && !Number.isNaN(value.getTime()) ? new Date(value) : undefined),
  UUID: value => {
    if (typeof value === 'string') return UUID.test(value) ? value : undefined
    return value instanceof Uint8Array && value.length === 16 ? new Uint8Array(value) : undefined
  },
}

const UUID = /^[\da-f]{8}-?(?:[\da-f]{4}-?){3}[\da-f]{12}$/i

function numberOf(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  return typeof value === 'bigint' && Number.isSafeInteger(Number(value)) ? Number(value) : undefined
}

/** The type to suggest in an error. JSON accepts mixed values. */
function suggestedType(type: ScalarType, value: unknown): ParquetType {
  const list = listTypeOf(value)
  if (list !== undefined) return list
  const isOfNumbers = type === 'INT32' || type === 'INT64' || type === 'FLOAT' || type === 'DOUBLE'
  if (isOfNumbers && typeof value === 'number') return 'DOUBLE'
  return isOfNumbers && typeof value === 'bigint' && BigInt.asIntN(64, value) === value ? 'INT64' : 'JSON'
}
