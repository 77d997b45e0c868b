import type { ColumnTypes } from '../../../../rows/types/declared-types.ts'
import type { StreamFunction } from '../../../task/stream-step.ts'
import {
  commonKind,
  holds,
  isOpen,
  isRecord,
  isTemporalKind,
  scalarKind,
  typeOfKind,
  withNested,
  type ColumnKind,
  type ScalarKind,
} from './column-kinds.ts'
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
}

/** How the types of columns are inferred. */
export interface Inference {
  /** These are not inferred. */
  types: ColumnTypes
  nested: boolean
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

  /** @param inference Absent for CSV, and in the plans of releases that know no kind `text`. */
  constructor(inference?: Inference) {
    this.#inference = inference
  }

  /**
   * False once a column is nested, or has `Temporal` values or values of several types, so that other partitions or the
   * destination may decide how to store them.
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
        place++
      }
    } else if (row !== null && row !== undefined) {
      this.#longest = Math.max(this.#longest, Array.isArray(row) ? row.length : 1)
    }
    return this.#hasChanged
  }

  merge({ columns, longest, rows, columnBytes }: RowSchema): void {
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
    }
  }

  hasKind(name: string): boolean {
    return !isOpen(this.#columns.get(name) ?? null)
  }

  #addValue(name: string, value: unknown, kind: ScalarKind | null): void {
    if (this.#inference === undefined) return this.#addKind(name, kind === 'text' ? 'object' : kind)
    const { nested, types, temporal = false } = this.#inference
    if (Object.hasOwn(types, name)) return this.#addKind(name, kind)
    const before = this.#columns.get(name)
    const after = nested
      ? withNested(before ?? null, value, name, temporal)
      : commonKind(before ?? null, kind, name)
    const isSimple = this.#isSimple && holds(after, kind) && !isTemporalKind(kind)
    this.#hasChanged ||= after !== before || isSimple !== this.#isSimple
    this.#isSimple = isSimple
    this.#columns.set(name, after)
  }

  #addKind(name: string, kind: ColumnKind): void {
    this.#columns.set(name, commonKind(this.#columns.get(name) ?? null, kind, name))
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
      // Any later value may have nanoseconds, of which a save warns.
      if (isEnough && !hasTemporalColumns(inferrer.schema())) break
    }
    yield [inferrer.schema()]
  }
}

/** For writers that hold rows back: a generator may yield one object again and again. */
export function shallowCopy(row: unknown): unknown {
  if (Array.isArray(row)) return row.slice()
  return isRecord(row) && Object.getPrototypeOf(row) === Object.prototype ? { ...row } : row
}
