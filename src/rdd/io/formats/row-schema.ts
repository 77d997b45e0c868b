import type { StreamFunction } from '../../task/stream-step.ts'

/** The inferred type of a column. `whole` means safe integers, which also fit a bigint column. */
export type ColumnKind = 'whole' | 'number' | 'bigint' | 'boolean' | 'string' | 'date' | 'bytes' | 'object'

/** The inferred schema of rows to be saved. Tasks send it to the requester. */
export interface RowSchema {
  /** The columns of object rows, in order of first appearance. Null: no value seen yet. */
  columns: [name: string, kind: ColumnKind | null][]
  /** The length of the longest array row, counting a scalar as 1; −1 if there are no such rows. */
  longest: number
}

/** Infers a schema from rows, so that all part files have the same columns. */
export class SchemaInferrer {
  readonly #columns = new Map<string, ColumnKind | null>()
  /** The latest column at each position. Most rows repeat it, which saves a lookup. */
  readonly #last: RowSchema['columns'] = []
  #longest = -1

  add(row: unknown): void {
    if (isRecord(row)) {
      let place = 0
      for (const name in row) {
        const kind = kindOfValue(row[name])
        const last = this.#last[place]
        if ((last?.[0] !== name || last[1] !== kind) && Object.hasOwn(row, name)) {
          this.#addKind(name, kind)
          this.#last[place] = [name, kind]
        }
        place++
      }
    } else if (row !== null && row !== undefined) {
      this.#longest = Math.max(this.#longest, Array.isArray(row) ? row.length : 1)
    }
  }

  merge({ columns, longest }: RowSchema): void {
    for (const [name, kind] of columns) this.#addKind(name, kind)
    this.#longest = Math.max(this.#longest, longest)
  }

  schema(): RowSchema {
    return { columns: [...this.#columns], longest: this.#longest }
  }

  hasKind(name: string): boolean {
    return (this.#columns.get(name) ?? null) !== null
  }

  #addKind(name: string, kind: ColumnKind | null): void {
    const known = this.#columns.get(name)
    if (known === undefined || known === null) this.#columns.set(name, kind)
    else if (kind !== null && kind !== known) this.#columns.set(name, common(known, kind))
  }
}

export function inferSchema(rows: readonly unknown[]): RowSchema {
  const inferrer = new SchemaInferrer()
  for (const row of rows) inferrer.add(row)
  return inferrer.schema()
}

/**
 * Infers a schema from the first rows of a partition. @param open Columns still without a type: it reads on until each
 * has a value.
 */
export function lookAtRows(rows: number, open: readonly string[]): StreamFunction {
  return async function* (chunks) {
    const inferrer = new SchemaInferrer()
    let sampled = 0
    for await (const chunk of chunks) {
      for (const row of chunk) {
        inferrer.add(row)
        sampled++
      }
      if (sampled >= rows && open.every(name => inferrer.hasKind(name))) break
    }
    yield [inferrer.schema()]
  }
}

/** Whether a row is a plain object or a class instance, as opposed to an array, Map, Date and so on. */
export function isRecord(row: unknown): row is Record<string, unknown> {
  if (typeof row !== 'object' || row === null || Array.isArray(row)) return false
  if (Object.getPrototypeOf(row) === Object.prototype) return true
  return Object.prototype.toString.call(row) === '[object Object]'
}

/** For writers that hold rows back: a generator may yield one object again and again. */
export function shallowCopy(row: unknown): unknown {
  if (Array.isArray(row)) return row.slice()
  return isRecord(row) && Object.getPrototypeOf(row) === Object.prototype ? { ...row } : row
}

/** On a conflict the first type wins, and the writer rejects the value that does not fit. */
function common(known: ColumnKind, kind: ColumnKind): ColumnKind {
  if (known === 'whole' && (kind === 'number' || kind === 'bigint')) return kind
  return known
}

function kindOfValue(value: unknown): ColumnKind | null {
  switch (typeof value) {
    case 'number':
      return Number.isSafeInteger(value) ? 'whole' : 'number'
    case 'bigint':
      return 'bigint'
    case 'boolean':
      return 'boolean'
    case 'string':
      return 'string'
    case 'object':
      if (value === null) return null
      if (value instanceof Date) return 'date'
      return value instanceof Uint8Array ? 'bytes' : 'object'
    default:
      return null
  }
}
