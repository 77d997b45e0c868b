import type { Summary } from '../../../rdd/engine/builtins/result-builtins.ts'
import {
  commonKind,
  holds,
  isTemporalKind,
  typeOfKind,
  type ColumnKind,
} from '../../../rdd/io/formats/schema/column-kinds.ts'
import type { RowSchema } from '../../../rdd/io/formats/schema/row-schema.ts'
import type { ResultRules } from '../../../rdd/plan/result-rules.ts'
import { isDateOrTimestamp, isNumeric, isScalar, type DataType } from '../../../rows/types/data-type.ts'
import { dataTypeOf, fieldNamed } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { UNTYPED_MARK } from '../../delta/write/wider-types.ts'
import { folded } from '../../duckdb/sql-text.ts'

/** Settles the columns on which the results of a batch disagree, although each of them could be stored by itself. */

interface Tally {
  kind: ColumnKind
  count: number
}

export interface MixedColumns {
  /** The rules with the types that inference gives. Absent if no save could succeed with these, or they would change the prevailing values. */
  inferred: ResultRules | undefined
  /** The rules with the types and spellings of the table, or else of most results. */
  prevailing: ResultRules
}

/** Undefined if the results agree. */
export function mixedColumns(
  summaries: readonly Summary[],
  seen: RowSchema,
  rules: ResultRules,
  table: Snapshot | undefined,
): MixedColumns | undefined {
  if (rules.isClosed) return undefined
  const tallies = mergedTallies(summaries)
  const misspelt = misspeltNames(tallies, rules, table)
  const mixed = seen.columns.filter(([name, kind]) => {
    const values = tallies.get(name)!.filter(each => each.kind !== null)
    // JSON holds all values, but a table may refuse a text in it that it would take by itself.
    const fits = (each: Tally): boolean =>
      kind !== 'object' && typeof each.kind === 'string' && holds(kind, each.kind)
    return (
      !Object.hasOwn(rules.types, name) &&
      !misspelt.includes(name) &&
      values.length > 1 &&
      !values.every(fits)
    )
  })
  if (mixed.length + misspelt.length === 0) return undefined
  const choices = mixed.map(([name, inferred]) => {
    const field = fieldNamed(table?.fields ?? [], name)
    const stored = field === undefined || UNTYPED_MARK in field.metadata ? undefined : dataTypeOf(field.type)
    const prevailing = prevailingKind(name, tallies.get(name)!, stored)
    // A JSON text loses its quotes again on the way into a BLOB column.
    const dropsQuotes = stored?.kind === 'blob' && prevailing === 'string' && typeOfKind(inferred) === 'JSON'
    return { name, inferred, prevailing, dropsQuotes, isText: stored?.kind === 'text' }
  })
  const withTypes = (which: 'inferred' | 'prevailing'): ResultRules => {
    const types = Object.fromEntries(choices.map(choice => [choice.name, typeOfKind(choice[which])]))
    // Where objects prevail and have given the column its type, a plain save stores a text among them as JSON too.
    const unquoted = choices.filter(
      ({ name, prevailing, dropsQuotes }) =>
        types[name] === 'JSON' &&
        !dropsQuotes &&
        (which === 'prevailing' || typeOfKind(prevailing) !== 'JSON'),
    )
    return {
      ...rules,
      types: { ...rules.types, ...types },
      misspelt: [...rules.misspelt, ...misspelt],
      unquoted: [...rules.unquoted, ...unquoted.map(({ name }) => name)],
    }
  }
  const asText = choices
    .filter(({ isText, prevailing }) => isText && prevailing === 'string')
    .map(({ name }) => name)
  // On the way into a text column, these types change no value that they accept.
  const mayInfer = choices.every(
    ({ inferred, prevailing, dropsQuotes, isText }) =>
      keeps(inferred, prevailing) ||
      dropsQuotes ||
      (isText && (isNumber(inferred) || typeOfKind(inferred) === 'JSON')),
  )
  return {
    inferred: mayInfer && misspelt.length === 0 ? withTypes('inferred') : undefined,
    prevailing: { ...withTypes('prevailing'), asText: [...rules.asText, ...asText] },
  }
}

/** Whether a column stores values of this kind as what they are, at any depth. */
function keeps(column: ColumnKind, kind: ColumnKind): boolean {
  if (kind === null || typeOfKind(column) === typeOfKind(kind)) return true
  if (sortOf(column) !== sortOf(kind)) return false
  if (column === null || typeof column === 'string' || typeof kind === 'string') return true
  return kind.children.entries().every(([name, child]) => keeps(column.children.get(name) ?? null, child))
}

function mergedTallies(summaries: readonly Summary[]): Map<string, Tally[]> {
  const entries = summaries.flatMap(({ tallies }) => [...tallies])
  const merged = new Map<string, Tally[]>()
  for (const [name, ofColumn] of Map.groupBy(entries, ([column]) => column)) {
    const byType = Map.groupBy(
      ofColumn.flatMap(([, tallies]) => [...tallies]),
      ([type]) => type,
    )
    merged.set(
      name,
      Array.from(byType.values(), same => ({
        kind: same[0]![1].kind,
        count: total(same.map(([, tally]) => tally)),
      })),
    )
  }
  return merged
}

function total(tallies: readonly Tally[]): number {
  return tallies.reduce((sum, { count }) => sum + count, 0)
}

/** Of the names that differ only in case, all but the declared one, the table's, or the most frequent. */
function misspeltNames(
  tallies: Map<string, Tally[]>,
  { types }: ResultRules,
  table: Snapshot | undefined,
): string[] {
  const isDeclared = (name: string): number => Number(Object.hasOwn(types, name))
  const isStored = (name: string): number => Number(table?.fields.some(field => field.name === name) === true)
  const countOf = (name: string): number => total(tallies.get(name) ?? [])
  const twins = Map.groupBy(new Set([...Object.keys(types), ...tallies.keys()]), folded)
  return [...twins.values()].flatMap(names =>
    names
      .toSorted(
        (a, b) => isDeclared(b) - isDeclared(a) || isStored(b) - isStored(a) || countOf(b) - countOf(a),
      )
      .slice(1),
  )
}

/**
 * On a tie a text loses, because that is what a model gives in place of anything else. A text column also holds the JSON of
 * objects, so its type only breaks a tie. Its numbers and booleans count as texts.
 */
function prevailingKind(name: string, given: readonly Tally[], stored: DataType | undefined): ColumnKind {
  const isText = stored?.kind === 'text'
  const tallies = given.map(({ kind, count }): Tally => {
    const isString =
      kind === 'text' || (isText && (isNumber(kind) || kind === 'boolean' || isTemporalKind(kind)))
    return { kind: isString ? 'string' : kind, count }
  })
  const isStored = ({ kind }: Tally): number =>
    Number(stored !== undefined && !isText && isKindOf(stored, kind))
  const bySort = Map.groupBy(tallies, ({ kind }) => sortOf(kind))
  const countOf = ({ kind }: Tally): number => total(bySort.get(sortOf(kind))!)
  const winsTie = ({ kind }: Tally): number => Number((kind === 'string') === isText)
  return tallies
    .toSorted(
      (a, b) =>
        isStored(b) - isStored(a) || countOf(b) - countOf(a) || winsTie(b) - winsTie(a) || b.count - a.count,
    )
    .reduce<ColumnKind>((known, { kind }) => commonKind(known, structuredClone(kind), name), null)
}

/** A coarser kind, which all numbers share, as do all lists and all structs. */
function sortOf(kind: ColumnKind): string | null {
  if (kind === null || typeof kind === 'string') return isNumber(kind) ? 'number' : kind
  return kind.of
}

function isNumber(kind: ColumnKind): boolean {
  return kind === 'whole' || kind === 'number' || kind === 'float' || kind === 'bigint'
}

/** Whether values of this kind go into such a column without being converted to another sort of value. */
function isKindOf(type: DataType, kind: ColumnKind): boolean {
  if (!isScalar(type)) return kind === 'object' || (typeof kind === 'object' && kind !== null)
  if (isNumeric(type)) return isNumber(kind)
  if (isDateOrTimestamp(type)) return kind === 'date' || isTemporalKind(kind)
  return kind === (type.kind === 'blob' ? 'bytes' : type.kind)
}
