import { asDate, isTemporal, isTemporalTime } from '../../../base/values/temporal.ts'
import { ShoalError } from '../../../base/errors.ts'
import { truncate } from '../../../base/printable.ts'
import type { ResultGroup, ResultSummary, Strays } from '../../plan/result-rules.ts'
import { abbreviate } from '../../task/failed-element.ts'
import type { BuiltinFactory, StreamFunction } from '../../task/stream-step.ts'

/**
 * The keys of `newRows`. A key is compared as text, which is the same for a value and for what a table returns of it:
 * 7 and 7n are one key, and '7' is another. Messages show that text too.
 */

/** Values of different kinds are never the same key, although a save may convert one into the other. */
export type KeyKind = 'text' | 'number' | 'date' | 'boolean' | 'bytes'

/** A column of the key, and its type in the result table if that exists. */
export interface KeyColumn {
  name: string
  stored?: { table: string; type: string; kind: KeyKind }
}

const SHOWN_CHARS_MAX = 200

export const KEY_BUILTINS: Record<string, BuiltinFactory> = {
  /** Pairs [key, row] of the source. */
  bySourceKey: (columns: readonly KeyColumn[]) => (row: unknown) => [sourceKey(columns, row), row],
  /** Pairs [key, null] of the result table, whose rows have only the columns of the key. */
  byStoredKey: (names: readonly string[]) => (row: Record<string, unknown>) => [
    names.map(name => textOf(row[name])).join(', '),
    null,
  ],
  /** Combines two rows of the source that have the same key. */
  refuseDuplicate: (columns: readonly KeyColumn[]) => (row: unknown) => {
    const names = columns.map(({ name }) => name).join(', ')
    throw refused(
      `several rows of the source have the key (${names}) = (${shownKey(sourceKey(columns, row))}): ` +
        `add a column to the key, or keep one row of each, as dropDuplicates() of a DataFrame does`,
    )
  },
  /** Passes result groups on, and adds their `Strays` to the summary that follows them. */
  noteStrays: (names: readonly string[]): StreamFunction =>
    async function* (chunks) {
      const strays: Strays = new Map()
      for await (const chunk of chunks as AsyncIterable<
        Iterable<ResultGroup | ResultSummary<unknown, unknown>>
      >)
        yield Array.from(chunk, element => {
          if (!('rows' in element)) return { ...element, strays }
          for (const key of element.rows.map(row => keyText(names, row)))
            if (key === undefined || key !== element.key) strays.set(element.key, key)
          return element
        })
    },
  /** The number of the batch that has the row with this index. */
  batchOfIndex: (maxRows: number) => (index: number) => Math.floor(index / maxRows),
}

export function shownKey(key: string): string {
  return truncate(key, SHOWN_CHARS_MAX)
}

/** Undefined unless the row has a valid value in each column of the key. */
export function keyText(names: readonly string[], row: unknown): string | undefined {
  if (typeof row !== 'object' || row === null) return undefined
  const values = names.map((name): unknown => Reflect.get(row, name))
  return values.some(value => kindOf(value) === undefined) ? undefined : values.map(textOf).join(', ')
}

function sourceKey(columns: readonly KeyColumn[], row: unknown): string {
  if (typeof row !== 'object' || row === null)
    throw refused(`the rows of the source must be objects, unlike ${abbreviate(row)}`)
  const texts = columns.map(({ name, stored }) => {
    const value: unknown = Reflect.get(row, name)
    const fault = faultOf(value, stored)
    if (fault === undefined) return textOf(value)
    throw refused(`the key column "${name}" ${fault}. The source has the row ${abbreviate(row)}`)
  })
  return texts.join(', ')
}

function faultOf(value: unknown, stored: KeyColumn['stored']): string | undefined {
  if (value === undefined) return 'is missing: check its name, or filter such rows out'
  if (value === null) return 'is NULL: filter such rows out, or choose another key'
  if (typeof value === 'number' && !Number.isSafeInteger(value))
    return `is ${value}, which may be rounded: use whole numbers below 2^53, bigints or text`
  if (isTemporalTime(value) && asDate(value).restNs !== 0)
    return `is ${value.toJSON()}, but keys are compared to the millisecond: call round('millisecond'), or use its text`
  const kind = kindOf(value)
  if (kind === undefined)
    return 'is not a string, a whole number, a valid Date, a Temporal value, a boolean or a Uint8Array'
  if (stored === undefined || stored.kind === kind) return undefined
  return `has ${kind} values in the source, but is ${stored.type} in ${stored.table}: convert it in the source`
}

function kindOf(value: unknown): KeyKind | undefined {
  if (typeof value === 'string') return 'text'
  if (typeof value === 'number' || typeof value === 'bigint') return 'number'
  if (typeof value === 'boolean') return 'boolean'
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? undefined : 'date'
  if (isTemporal(value)) return isTemporalTime(value) ? 'date' : 'text'
  return value instanceof Uint8Array ? 'bytes' : undefined
}

function textOf(value: unknown): string {
  // A table stores half a surrogate pair as U+FFFD.
  if (typeof value === 'string') return JSON.stringify(value.toWellFormed())
  if (value instanceof Date) return value.toJSON()
  if (isTemporal(value)) return textOf(isTemporalTime(value) ? asDate(value).date : value.toJSON())
  if (value instanceof Uint8Array) return `0x${value.toHex()}`
  // String() rounds the digits of a large number.
  return String(typeof value === 'number' && Number.isInteger(value) ? BigInt(value) : value)
}

function refused(fault: string): ShoalError {
  const reason = `newRows(): ${fault}`
  return new ShoalError('PLAN_INVALID', { reason }, reason)
}
