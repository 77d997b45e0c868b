import type { Summary } from '../../../rdd/engine/builtins/result-builtins.ts'
import {
  commonKind,
  holds,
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
  /** The rules with the types that inference gives. Absent if no save could succeed with these. */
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
  const withTypes = (kindOf: (name: string, inferred: ColumnKind) => ColumnKind): ResultRules => ({
    ...rules,
    types: {
      ...rules.types,
      ...Object.fromEntries(mixed.map(([name, kind]) => [name, typeOfKind(kindOf(name, kind))])),
    },
    misspelt: [...rules.misspelt, ...misspelt],
  })
  return {
    inferred: misspelt.length > 0 ? undefined : withTypes((_, kind) => kind),
    prevailing: withTypes(name => prevailingKind(name, tallies.get(name)!, table)),
  }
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

/** On a tie a text loses, because that is what a model gives in place of anything else. */
function prevailingKind(name: string, tallies: readonly Tally[], table: Snapshot | undefined): ColumnKind {
  const field = fieldNamed(table?.fields ?? [], name)
  const stored = field === undefined || UNTYPED_MARK in field.metadata ? undefined : dataTypeOf(field.type)
  const isStored = ({ kind }: Tally): number => Number(stored !== undefined && isKindOf(stored, kind))
  const isText = ({ kind }: Tally): number => Number(kind === 'string')
  const numbers = total(tallies.filter(({ kind }) => isNumber(kind)))
  const countOf = ({ kind, count }: Tally): number => (isNumber(kind) ? numbers : count)
  return tallies
    .toSorted(
      (a, b) =>
        isStored(b) - isStored(a) || countOf(b) - countOf(a) || isText(a) - isText(b) || b.count - a.count,
    )
    .reduce<ColumnKind>((known, { kind }) => commonKind(known, structuredClone(kind), name), null)
}

function isNumber(kind: ColumnKind): boolean {
  return kind === 'whole' || kind === 'number' || kind === 'bigint'
}

/** Whether values of this kind go into such a column without being converted to another sort of value. */
function isKindOf(type: DataType, kind: ColumnKind): boolean {
  if (!isScalar(type)) return kind === 'object' || (typeof kind === 'object' && kind !== null)
  if (isNumeric(type)) return isNumber(kind)
  if (isDateOrTimestamp(type)) return kind === 'date'
  return kind === (type.kind === 'text' ? 'string' : type.kind === 'blob' ? 'bytes' : type.kind)
}
