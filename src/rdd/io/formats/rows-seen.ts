import type { StreamFunction } from '../../task/stream-step.ts'

/** What the values of a column are; `whole` numbers go into a column of bigints, too. */
export type ColumnKind = 'whole' | 'number' | 'bigint' | 'boolean' | 'string' | 'date' | 'bytes' | 'object'

/** What rows that are to be saved look like. It travels from the tasks that looked to the program that saves. */
export interface RowsSeen {
  /** Of rows that are objects, in the order in which they were met. Null: no value yet. */
  columns: [name: string, kind: ColumnKind | null][]
  /** Values of the longest row that is none of these: of an array, or 1. −1 where there is none. */
  longest: number
}

/** Gathers what rows look like, so that all part files have the same columns. */
export class RowsLook {
  readonly #columns = new Map<string, ColumnKind | null>()
  /** By place in a row, what was added last. Most rows repeat it, which spares a lookup. */
  readonly #last: RowsSeen['columns'] = []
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

  merge({ columns, longest }: RowsSeen): void {
    for (const [name, kind] of columns) this.#addKind(name, kind)
    this.#longest = Math.max(this.#longest, longest)
  }

  seen(): RowsSeen {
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

export function lookAt(rows: readonly unknown[]): RowsSeen {
  const look = new RowsLook()
  for (const row of rows) look.add(row)
  return look.seen()
}

/**
 * Looks at the first rows of a partition. @param open Columns of which no value was seen: it looks on until each has one.
 */
export function lookAtRows(rows: number, open: readonly string[]): StreamFunction {
  return async function* (chunks) {
    const look = new RowsLook()
    let looked = 0
    for await (const chunk of chunks) {
      for (const row of chunk) {
        look.add(row)
        looked++
      }
      if (looked >= rows && open.every(name => look.hasKind(name))) break
    }
    yield [look.seen()]
  }
}

/** A row whose values have names: an object, but none whose content is not in its properties. */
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

/** Where two do not go together the first one stays: the value that does not fit is refused when it is written. */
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
