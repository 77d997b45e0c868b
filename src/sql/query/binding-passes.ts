import { VARCHAR, type TypedColumn } from '../../rows/types/data-type.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import { refuseAmbiguousTexts } from '../meanings/ambiguous-texts.ts'
import { averageDatesAsTimestamps } from '../meanings/times/averaged-dates.ts'
import { orderInstantsBesideNanoseconds } from '../meanings/times/beside-nanoseconds.ts'
import { sumBignumsAsLists } from '../meanings/bignum-sums.ts'
import { CommonNumbers } from '../meanings/common-numbers.ts'
import { ComparedColumns, withCheck } from '../meanings/compared-columns.ts'
import { ComparedTexts } from '../meanings/compared-texts.ts'
import { DayConversion, type DateColumn } from '../meanings/times/day-conversion.ts'
import { orderIntervalsByLength } from '../meanings/times/extreme-intervals.ts'
import { keepFormerConversions } from '../meanings/former-types.ts'
import { warnOfLoss } from '../meanings/loss-warnings.ts'
import { keepRepeatedHours } from '../meanings/times/repeated-hours.ts'
import type { TableSchemas } from '../meanings/typed-lineage.ts'
import { warnOfRunZone } from '../meanings/times/run-zone.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { respellDescribedTypes } from '../parser/rewrites/described-types.ts'
import { rewriteFaults } from '../parser/faults/rewrite-faults.ts'
import { checkLateralAliases } from '../parser/rewrites/lateral-aliases.ts'
import { rewriteListParameters } from '../parser/rewrites/list-parameters.ts'
import { nameUnpackedColumns } from '../parser/rewrites/unpacked-columns.ts'
import { pinCurrentTime } from '../parser/rewrites/pinned-values.ts'
import { restoreDialect } from '../parser/rewrites/restored-dialect.ts'
import { expressionsIn, replaceNode, type Query } from '../parser/tree.ts'
import { forTry } from '../parser/rewrites/for-try.ts'
import { fenceGrowingConditions } from '../planner/pushed-conditions.ts'
import type { QuerySpec } from './query-spec.ts'

/** The passes over a query's tree between the resolution of its tables and planning. They change it in place. */

/** A tree whose views are inlined, and whose tables the binder knows. */
export interface DeclaredQuery {
  tree: Query
  spec: QuerySpec
  binder: Binder
  /** The columns of its tables as DuckDB sees them, in the query's time zone. */
  schemas: ReadonlyMap<string, readonly TypedColumn[]>
  tables: TableSchemas
  dates: readonly DateColumn[]
  /** The values of `now()` and the like, with their types. */
  clocks: Map<string, [string, string]>
  /** Resolves the tree as it is now. */
  lineage(): QueryLineage
}

type BindingPass = (query: DeclaredQuery) => Promise<void> | void

/** These run before the tree is first bound, which may fail without them. */
export const BEFORE_BINDING: readonly BindingPass[] = [
  ({ tree, schemas }) => checkLateralAliases(tree, [...schemas.values()].flat()),
  ({ tree, binder }) => nameUnpackedColumns(tree, binder),
  async ({ tree, binder }) => void (await restoreDialect(tree, binder)),
  pinClocks,
  useTwinsInTry,
  // These ask DuckDB for types, so all else must bind by now.
  refuseAmbiguousTexts,
  orderInstantsBesideNanoseconds,
  convertLists,
  averageDatesAsTimestamps,
  ({ tree, binder }) => respellDescribedTypes(tree, binder),
]

/** These run once the result's columns have their names, which their rewrites would otherwise change. */
export const AFTER_BINDING: readonly BindingPass[] = [
  // It may turn a wall-clock time into an instant, which the later passes have to see.
  keepConversions,
  convertDays,
  query => new CommonNumbers(query).convert(),
  // These two need the final types of operands.
  query => new ComparedTexts(query).convert(),
  query => new ComparedColumns(query).convert(),
  // It judges the query as it will run.
  ({ tree, tables, dates, clocks, spec, binder }) =>
    warnOfRunZone({ tree, schemas: tables, dates, clocks: [...clocks.keys()] }, spec, binder),
  keepRepeatedHours,
  sumBignumsAsLists,
  orderIntervalsByLength,
  // It hides the operands of comparisons, also from the other passes.
  async ({ tree, binder }) => void (await rewriteFaults(tree, binder)),
  ({ tree }) => fenceGrowingConditions(tree),
]

/** `now()` becomes `'2026-03-02 14:30:00+00'::TIMESTAMPTZ`. */
async function pinClocks({ tree, spec, schemas, binder, clocks }: DeclaredQuery): Promise<void> {
  const names = [...schemas.values()].flat().map(({ name }) => folded(name))
  await pinCurrentTime(tree, new Set(names), binder, clocks, spec.environment.connection.startMs)
}

/** `TRY(f(x))` becomes `TRY(__udf_try_f(…))`, because TRY refuses the udf itself. */
function useTwinsInTry({ tree, binder }: DeclaredQuery): void {
  if (binder.udfs.length === 0) return
  for (const each of expressionsIn(tree))
    if (each.type === 'OPERATOR_TRY') replaceNode(each, forTry(each, binder))
}

async function convertLists(query: DeclaredQuery): Promise<void> {
  const texts = new ComparedTexts(query)
  await rewriteListParameters(query.tree, query.spec.parameters, query.binder, {
    typeFor: texts.typeForList.bind(texts),
    checked: (text, to) => withCheck(text, VARCHAR, to, query.binder),
  })
}

async function keepConversions(query: DeclaredQuery): Promise<void> {
  const { tree, tables, binder } = query
  for (const warning of await keepFormerConversions(tree, tables, binder)) warnOfLoss(query, warning)
}

async function convertDays(query: DeclaredQuery): Promise<void> {
  const { tree, dates, spec, binder } = query
  if (spec.isZoned) await new DayConversion(tree, query.lineage(), dates, spec, binder).convert()
}
