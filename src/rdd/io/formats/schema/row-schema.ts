import { remainderOf } from '../../../../base/values/date-remainder.ts'
import { isInstant } from '../../../../rows/types/data-type.ts'
import { parseDeclaredType, type ColumnTypes } from '../../../../rows/types/declared-types.ts'
import type { StreamFunction } from '../../../task/stream-step.ts'
import {
  commonKind,
  holds,
  isNestedKind,
  isOpen,
  isRecord,
  isTemporalKind,
  scalarKind,
  typeOfKind,
  withNested,
  type ColumnKind,
  type ScalarKind,
} from './column-kinds.ts'
import { commonOrJson, withNestedOrJson } from './json-fallback.ts'
import { hasMarkedDigits } from './marked-texts.ts'
import { hasTemporalColumns } from './temporal-columns.ts'

export { isRecord }

/** The inferred schema of rows to be saved. Tasks send it to the requester. */
export interface RowSchema {
  /** The columns of object rows, in order of first appearance. */
  columns: [name: string, kind: ColumnKind][]
  /** The length of the longest array row, counting a scalar as 1; −1 if there are no such rows. */
  longest: number
  /** The number of rows. Only `packGroups` counts them. */
  rows?: number
  /** The size of each column in Parquet files, if `packGroups` has encoded all rows. */
  columnBytes?: Map<string, number> | undefined
  /** A column that may be a TIMESTAMP of instants has a `Date` with a remainder. */
  hasMicroseconds?: true
  /** As in `Inference`. */
  fallsBackToJson?: true
  /** The first string of each column that is written like `1.200` or `03/04/2026`. */
  markedTexts?: [column: string, text: string][]
}

/** How the types of columns are inferred. */
export interface Inference {
  /** These are not inferred. */
  types: ColumnTypes
  nested: boolean
  /** With `nested`: a column whose values have several shapes is JSON, instead of taking the first. */
  fallsBackToJson?: boolean | undefined
  /** Then the arrays and objects of these columns are always JSON. The names are in lower case. */
  jsonColumns?: readonly string[] | undefined
  /** Those of `types` that the user has named. */
  declared: readonly string[]
  /** `Temporal` values may be dates and timestamps. In the plans of 0.8.0, which lack this, they are text. */
  temporal?: boolean
}

/**
 * Infers the columns of rows that are to be saved or queried. Each task adds its rows to one, and their schemas are
 * then merged, so that all part files have the same columns. If a column has incompatible types, the first wins, and
 * the Parquet writer rejects the value that does not fit.
 */
export class SchemaInferrer {
  readonly #inference: Inference | undefined
  readonly #columns = new Map<string, ColumnKind>()
  /** The latest column at each position. Most rows repeat it, which saves a lookup. */
  readonly #lastNames: string[] = []
  readonly #lastKinds: (ScalarKind | null)[] = []
  #longest = -1
  #rows: number | undefined
  #columnBytes: RowSchema['columnBytes'] = new Map()
  #isSimple = true
  #hasChanged = false
  /** The columns that have had a `Date` with a remainder. */
  readonly #withRemainders = new Set<string>()
  #hasMicroseconds = false
  readonly #markedTexts = new Map<string, string>()
  #fallsBackToJson: boolean

  /** @param inference Absent for CSV, and in the plans of releases that know no kind `text`. */
  constructor(inference?: Inference) {
    this.#inference = inference
    this.#fallsBackToJson = inference?.fallsBackToJson === true
  }

  /**
   * False once a column is nested, or has `Temporal` values, microseconds or values of several types, so that other
   * partitions or the destination may decide how to store them.
   */
  get isSimple(): boolean {
    return this.#isSimple
  }

  /** @returns whether the columns or `isSimple` have changed */
  add(row: unknown): boolean {
    this.#hasChanged = false
    if (isRecord(row)) {
      const isNested = this.#inference?.nested === true
      const temporal = this.#inference?.temporal === true
      const names = this.#lastNames
      const kinds = this.#lastKinds
      let place = 0
      for (const name in row) {
        const value = row[name]
        const kind = scalarKind(value, temporal)
        const isKnown = names[place] === name && kinds[place] === kind && !(isNested && kind === 'object')
        if (!isKnown && Object.hasOwn(row, name)) {
          this.#addValue(name, value, kind)
          names[place] = name
          kinds[place] = kind
        }
        if (kind === 'date' && value instanceof Date && remainderOf(value) !== 0) this.#addRemainder(name)
        else if (typeof value === 'string' && hasMarkedDigits(value))
          this.#markedTexts.getOrInsert(name, value)
        place++
      }
    } else if (row !== null && row !== undefined) {
      this.#longest = Math.max(this.#longest, Array.isArray(row) ? row.length : 1)
    }
    return this.#hasChanged
  }

  merge(schema: RowSchema): void {
    const { columns, longest, rows, columnBytes, hasMicroseconds, fallsBackToJson, markedTexts = [] } = schema
    for (const [name, text] of markedTexts) this.#markedTexts.getOrInsert(name, text)
    this.#fallsBackToJson ||= fallsBackToJson === true
    this.#hasMicroseconds ||= hasMicroseconds === true
    if (columnBytes === undefined) this.#columnBytes = undefined
    for (const [name, bytes] of columnBytes ?? [])
      this.#columnBytes?.set(name, bytes + (this.#columnBytes.get(name) ?? 0))
    if (rows !== undefined) this.#rows = (this.#rows ?? 0) + rows
    for (const [name, kind] of columns) this.#addKind(name, kind)
    this.#longest = Math.max(this.#longest, longest)
  }

  schema(): RowSchema {
    return {
      columns: [...this.#columns],
      longest: this.#longest,
      ...(this.#rows !== undefined && { rows: this.#rows, columnBytes: this.#columnBytes }),
      ...(this.#hasMicroseconds && { hasMicroseconds: true }),
      ...(this.#fallsBackToJson && { fallsBackToJson: true }),
      ...(this.#markedTexts.size > 0 && { markedTexts: [...this.#markedTexts] }),
    }
  }

  hasKind(name: string): boolean {
    return !isOpen(this.#columns.get(name) ?? null)
  }

  /** Whether the values of a column so far need no list, struct or map, although `nested` is on. */
  hasFallenBack(name: string): boolean {
    return this.#fallsBackToJson && !isNestedKind(this.#columns.get(name) ?? null)
  }

  #addValue(name: string, value: unknown, kind: ScalarKind | null): void {
    if (this.#inference === undefined) return this.#addKind(name, kind === 'text' ? 'object' : kind)
    const { nested, types, temporal = false, jsonColumns } = this.#inference
    if (Object.hasOwn(types, name)) return this.#addKind(name, kind)
    const before = this.#columns.get(name)
    const widen = this.#fallsBackToJson ? withNestedOrJson : withNested
    const after =
      nested && !jsonColumns?.includes(name.toLowerCase())
        ? widen(before ?? null, value, name, temporal)
        : commonKind(before ?? null, kind, name)
    const isSimple = this.#isSimple && holds(after, kind) && !isTemporalKind(kind)
    this.#hasChanged ||= after !== before || isSimple !== this.#isSimple
    this.#isSimple = isSimple
    this.#columns.set(name, after)
  }

  #addRemainder(name: string): void {
    if (this.#withRemainders.has(name)) return
    this.#withRemainders.add(name)
    const { types = {} } = this.#inference ?? {}
    if (Object.hasOwn(types, name) && !isInstant(parseDeclaredType(name, types[name]!))) return
    this.#hasMicroseconds = true
    this.#hasChanged ||= this.#isSimple
    this.#isSimple = false
  }

  #addKind(name: string, kind: ColumnKind): void {
    const common = this.#fallsBackToJson ? commonOrJson : commonKind
    this.#columns.set(name, common(this.#columns.get(name) ?? null, kind, name))
  }
}

export function inferSchema(rows: readonly unknown[]): RowSchema {
  const inferrer = new SchemaInferrer()
  for (const row of rows) inferrer.add(row)
  return inferrer.schema()
}

/** The types of all columns. Declared ones that no row has come last. */
export function inferredTypes({ columns }: RowSchema, declared: ColumnTypes = {}): ColumnTypes {
  return { ...Object.fromEntries(columns.map(([name, kind]) => [name, typeOfKind(kind)])), ...declared }
}

/**
 * Infers a schema from the first rows of a partition. @param open Columns still without a type: it reads on until each
 * has a value.
 */
export function lookAtRows(rows: number, open: readonly string[], inference?: Inference): StreamFunction {
  return async function* (chunks) {
    const inferrer = new SchemaInferrer(inference)
    let sampled = 0
    for await (const chunk of chunks) {
      for (const row of chunk) {
        inferrer.add(row)
        sampled++
      }
      const isEnough = sampled >= rows && open.every(name => inferrer.hasKind(name))
      if (!isEnough) continue
      // Any later value may have nanoseconds, of which a save warns, or a further field or another shape.
      const seen = inferrer.schema()
      const mayChange = seen.fallsBackToJson && seen.columns.some(([, kind]) => isNestedKind(kind))
      if (!mayChange && !hasTemporalColumns(seen)) break
    }
    yield [inferrer.schema()]
  }
}

/** For writers that hold rows back: a generator may yield one object again and again. */
export function shallowCopy(row: unknown): unknown {
  if (Array.isArray(row)) return row.slice()
  return isRecord(row) && Object.getPrototypeOf(row) === Object.prototype ? { ...row } : row
}
