import { LRUCache } from 'lru-cache'
import {
  containsKind,
  containsType,
  DECIMAL_DIGITS_MAX,
  FLOAT,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import { lossesOf } from '../conversions/losses.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import type { Binder } from '../parser/binder.ts'
import { operationName } from '../parser/nodes.ts'
import { statedDecimal } from '../parser/stated-decimal.ts'
import {
  expressionsIn,
  fromsIn,
  ownExpressions,
  queriesIn,
  type From,
  type Query,
  type SetOperation,
} from '../parser/tree.ts'
import { typeIn } from '../parser/type-probe.ts'
import { DecimalPlaces, type Places } from './decimal-places.ts'
import type { TableSchemas } from './typed-lineage.ts'

/** Warnings of the implicit casts of SQL that keep DuckDB's result, although they lose something. */

export interface CheckedQuery {
  tree: Query
  tables: TableSchemas
  binder: Binder
  spec: {
    isZoned: boolean
    parameters: ReadonlyMap<string, unknown>
    environment: { onWarning: (text: string) => void }
  }
  lineage(): QueryLineage
}

/** The operations that return one of their operands, with their names in messages. */
const CHOICES = new Map([
  ['CASE_EXPR', 'CASE'],
  ['OPERATOR_COALESCE', 'coalesce()'],
  ['greatest', 'greatest()'],
  ['least', 'least()'],
])

const REMEMBERED_MAX = 100
/** The latest warnings of each receiver. A statement binds its conditions several times. */
const given = new WeakMap<object, LRUCache<string, true>>()

export function warnOfLoss({ spec }: CheckedQuery, text: string): void {
  const { onWarning } = spec.environment
  const latest = given.get(onWarning) ?? new LRUCache<string, true>({ max: REMEMBERED_MAX })
  if (!latest.has(text)) onWarning(text)
  given.set(onWarning, latest.set(text, true))
}

/** Warns where the common type of several values drops digits that one of them has. */
export async function warnOfNarrowTypes(query: CheckedQuery): Promise<void> {
  const { tree, tables, binder } = query
  const expressions = expressionsIn(tree)
  const hasDecimals = [...tables.values()].flat().some(({ type }) => containsKind(type, 'decimal'))
  if (!hasDecimals && !mayNarrow(tables) && !expressions.some(statedDecimal)) return
  const unions = queriesIn(tree)
    .filter(each => each.type === 'SET_OPERATION_NODE')
    .filter(each => each.setop_type.startsWith('UNION'))
  const pivots = fromsIn(tree).filter(each => each.type === 'PIVOT')
  const choices = expressions.filter(each => CHOICES.has(operationName(each)))
  if (unions.length + pivots.length + choices.length === 0) return

  const lineage = query.lineage()
  const places = new DecimalPlaces(lineage)
  await warnOfUnions(unions, query, lineage, places)
  for (const pivot of pivots)
    for (const name of pivot.unpivot_names) {
      const own = places.of(lineage.ofColumn(pivot, name))
      if (!lacksRoom(own)) continue
      const column = (await columnsOf(pivot, query)).find(each => each.name === name)
      warnOfPlaces(`column "${name}" of an UNPIVOT`, own, column?.type, query)
    }
  for (const choice of choices) {
    const own = places.of(lineage.ofExpression(choice))
    if (!lacksRoom(own) || ownExpressions(choice).some(each => each.class === 'STAR')) continue
    const subject = `the result of ${CHOICES.get(operationName(choice))}`
    warnOfPlaces(subject, own, await typeIn(tree, choice, binder), query)
  }
}

function lacksRoom({ used, room }: Places): boolean {
  return used > room
}

function warnOfPlaces(
  subject: string,
  { used }: Places,
  to: DataType | undefined,
  query: CheckedQuery,
): void {
  if (to?.kind !== 'decimal' || to.scale >= used) return
  warnOfLoss(
    query,
    `${subject} is ${sqlName(to)}, which rounds its values with ${used} places: cast each of its inputs to ${sqlName({ ...to, scale: used })}`,
  )
}

async function warnOfUnions(
  unions: readonly SetOperation[],
  query: CheckedQuery,
  lineage: QueryLineage,
  places: DecimalPlaces,
): Promise<void> {
  const isSuspect = (union: SetOperation): boolean =>
    mayNarrow(query.tables) || lacksRoom(places.of(lineage.ofColumn(union)))
  const inner = new Set<Query>(
    unions.flatMap(union => [union.left, union.right].filter(side => continues(side, union))),
  )
  for (const union of unions.filter(each => !inner.has(each) && isSuspect(each)))
    for (const [at, { name, type: to }] of (await columnsOf(union, query)).entries()) {
      if (to.kind === 'decimal' && to.precision < DECIMAL_DIGITS_MAX) continue
      const loses = (from: DataType | undefined): from is DataType =>
        from !== undefined && lossesOf({ from, to }, 'sqlUnion', 'warn-by-type').length > 0
      const isByName = union.setop_type === 'UNION_BY_NAME'
      for (const branch of branchesOf(union)) {
        // Only a branch with such a source is worth a probe.
        const flows = lineage.ofColumn(branch, isByName ? folded(name) : at)
        const hasMorePlaces = to.kind === 'decimal' && places.of(flows).used > to.scale
        if (!hasMorePlaces && !flows.some(({ source, type }) => source.kind === 'column' && loses(type)))
          continue
        const columns = await columnsOf(branch, query)
        const from = (isByName ? columns.find(each => folded(each.name) === folded(name)) : columns[at])?.type
        if (!loses(from)) continue
        const wider =
          from.kind === 'decimal' && to.kind === 'decimal' ? sqlName({ ...to, scale: from.scale }) : 'DOUBLE'
        warnOfLoss(
          query,
          `column "${name}" of a UNION is ${sqlName(to)}, in which its ${sqlName(from)} values may lose digits: cast it to ${wider} on all sides`,
        )
      }
    }
}

/** Whether the tables have a FLOAT, or decimals of different scales. */
function mayNarrow(tables: TableSchemas): boolean {
  const scales = new Set<number>()
  const isSuspect = (type: DataType): boolean =>
    type.kind === 'decimal'
      ? scales.add(type.scale).size > 1
      : type.kind === 'float' && isSameType(type, FLOAT)
  return [...tables.values()].flat().some(({ type }) => containsType(type, isSuspect))
}

function continues(side: Query, union: SetOperation): side is SetOperation {
  return side.type === 'SET_OPERATION_NODE' && side.setop_type === union.setop_type
}

function branchesOf(union: SetOperation): Query[] {
  return [union.left, union.right].flatMap(side => (continues(side, union) ? branchesOf(side) : side))
}

async function columnsOf(
  part: Query | From,
  { tree, binder }: CheckedQuery,
): Promise<readonly TypedColumn[]> {
  const row = await typeIn(tree, part, binder)
  return row?.kind === 'struct' ? row.fields : []
}
