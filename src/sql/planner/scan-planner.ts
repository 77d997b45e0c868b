import pLimit from 'p-limit'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { identifier, nameList } from '../duckdb/sql-text.ts'
import type { Cut } from '../../rdd/plan/fragment.ts'
import { ZoneFilter } from './skipping/zone-filter.ts'
import { peersHolding } from './steps/locality.ts'
import { bytesOf, weightOfAll, type Exchange, type ReadTable } from './steps/relation.ts'
import type { ScanAssignment } from './steps/scan-assignment.ts'
import { allOf, type Input, type Step } from './steps/step.ts'
import { broadcastBytes } from './steps/traffic.ts'
import { trueLiteral } from '../parser/nodes.ts'
import { replaceNode, ownExpressions } from '../parser/tree.ts'
import type { QueryAnalysis } from './query-analysis.ts'
import { NeededColumns } from './needed-columns.ts'
import {
  partitionInPlace,
  exceedsTask,
  isLargeInput,
  partsFor,
  type PlannerContext,
} from './planner-context.ts'
import type { TableOccurrence, ColumnOrigin } from './scope.ts'

/** The maximum size of a semi-join reducer, relative to the table that it filters. */
const REDUCER_FRACTION_MAX = 1 / 2
/** A reducer whose traffic is below this fraction of the filtered table is used regardless of the network budget. */
const CHEAP_REDUCER_FRACTION = 1 / 16

interface ScanOptions {
  keepsOrder?: boolean
  /** @default chosen by `partitionInPlace` */
  assignment?: ScanAssignment | undefined
}

export function bytesRead({ relation, columns }: TableOccurrence): number {
  return bytesOf(relation, columns)
}

/** The table's name in `explain()`. */
export function titleOf({ table }: TableOccurrence): string {
  return /^(?:__[a-z]+\d[\d_]*)?$/.test(table.alias) ? 'an inner result' : table.alias
}

/**
 * Plans data-local scans with predicate pushdown, projection pushdown and semi-join reduction. A prescan runs such a
 * scan as a separate step. A reducer is a small table whose join keys filter a larger one.
 *
 *   SELECT o.total FROM orders o JOIN users u ON u.id = o.user_id WHERE o.total > 9 AND u.country = 'NO'
 *
 *   prescan: SELECT user_id, total FROM orders WHERE total > 9 AND user_id IN (SELECT id FROM users WHERE country = 'NO')
 *   then the same query, with that result in place of orders
 */
export class ScanPlanner {
  readonly #analysis: QueryAnalysis
  readonly #planning: PlannerContext
  readonly #inTurn = pLimit(1)

  constructor(analysis: QueryAnalysis, planning: PlannerContext) {
    this.#analysis = analysis
    this.#planning = planning
  }

  /** Partition pruning: drops the files whose path-derived columns fail a predicate. */
  async pruneFiles(): Promise<void> {
    for (const occurrence of this.#analysis.occurrences) {
      const { relation } = occurrence
      if (relation.kind !== 'stored') continue
      const { constants } = relation.scan
      // The planner's DuckDB evaluates them, and it never runs udfs.
      const conditions = occurrence.conditions.filter(
        ({ overTable }) =>
          !this.#planning.binder.callsUdf(overTable) &&
          ownExpressions(overTable).every(
            each => each.class !== 'COLUMN_REF' || constants.includes(each.column_names[0]!),
          ),
      )
      if (conditions.length === 0) continue
      const filter = new ZoneFilter(
        conditions.map(({ overTable }) => overTable),
        this.#planning.binder,
      )
      occurrence.relation = await filter.narrowed(relation)
    }
  }

  /**
   * Whether a prescan is cheaper than `readers` tasks that each read the whole table. For 10 MiB and 8 readers it spares
   * up to 70 MiB. If its 3 tasks each read a reducer of 4 MiB, 58 MiB remain, which exceeds the 16 MiB that a step costs.
   */
  isWorthPrescan(occurrence: TableOccurrence, readers: number): boolean {
    const { relation, conditions } = occurrence
    const isText = relation.kind === 'stored' && relation.columnFractions === undefined
    const sparedBytes = bytesRead(occurrence) * Math.max(1, readers - 1)
    const { catalog, tuning, workers } = this.#planning
    const isAlreadyFiltered = catalog.filtered.has(occurrence.name)
    if (sparedBytes < tuning.wholeBytes || isAlreadyFiltered) return false
    // The readers then need not parse text, or get fewer rows.
    if (isText || conditions.length > 0 || catalog.deduplicated.has(occurrence.name)) return true
    const reducers = this.reducingTablesOf(occurrence)
    if (reducers.length === 0) return false
    const weight = weightOfAll([occurrence])
    const isLarge = bytesRead(occurrence) > tuning.broadcastBytes || exceedsTask(weight, this.#planning)
    // The reducers' own bytes count only where several tasks on one machine could just as well read the whole table.
    if (isLarge || readers === 1 || workers.overNetwork === true) return true
    // Each prescan task reads the reducers in full, and the table's readers read them again.
    const tasks = partsFor(bytesRead(occurrence), weight, this.#planning)
    const reducerBytes = reducers.reduce((sum, reducer) => sum + bytesRead(reducer), 0)
    return sparedBytes - tasks * reducerBytes >= tuning.wholeBytes
  }

  /** Whether semi-join reduction applies to the table. */
  hasReducer(occurrence: TableOccurrence): boolean {
    return this.#reducersOf(occurrence).length > 0
  }

  /** The tables by whose keys a scan of this one is filtered. */
  reducingTablesOf(occurrence: TableOccurrence): TableOccurrence[] {
    return [...new Set(this.#reducersOf(occurrence).map(({ by }) => by.occurrence))]
  }

  /** An upper bound on what each reader gets. A prescan drops the columns that only its filters use. */
  afterPrescan(occurrence: TableOccurrence, readers: number): ReadTable {
    if (!this.isWorthPrescan(occurrence, readers)) return occurrence
    return { relation: occurrence.relation, columns: this.#projection(occurrence) }
  }

  /** Runs the scan. This may remove predicates from the query, which must read the returned exchange from now on. */
  async prescan(occurrence: TableOccurrence, cut: Cut, options: ScanOptions = {}): Promise<Exchange> {
    // In turn, or the order of the steps would depend on which conditions other branches have printed already.
    const step = await this.#inTurn(() => this.scan(occurrence, options))
    this.dropPushedFilters(occurrence, step)
    return await this.#planning.runner.exchange(step, cut)
  }

  /**
   * Removes the pushed predicates from the query if the scan drops their columns. The query must then read that scan.
   */
  dropPushedFilters({ columns, conditions }: TableOccurrence, scan: Step): void {
    if (scan.columns !== columns) for (const { conjunct } of conditions) replaceNode(conjunct, trueLiteral())
  }

  /** Plans the step that reads the needed rows and columns of a table. */
  async scan(
    occurrence: TableOccurrence,
    { keepsOrder = false, assignment }: ScanOptions = {},
  ): Promise<Step> {
    const columns = this.#projection(occurrence)
    const { input, parts } = partitionInPlace(
      occurrence,
      occurrence.relation,
      this.#planning,
      keepsOrder,
      assignment,
    )
    const inputs = new Map<TableOccurrence, Input>([[occurrence, input]])
    const tests = await this.#printed(occurrence.conditions)
    for (const {
      by: { occurrence: reducer, column: key },
      column,
    } of this.#reducersOf(occurrence)) {
      inputs.set(reducer, allOf(reducer, reducer.relation))
      tests.push(
        `${identifier(column.name)} IN (SELECT ${identifier(key.name)} FROM ${reducer.name}${where(await this.#printed(reducer.conditions))})`,
      )
    }
    const [, ...reducers] = inputs.keys()
    const isDistinct = this.#planning.catalog.deduplicated.has(occurrence.name)
    const what = [
      `${columns.length} of ${occurrence.relation.columns.length} columns of ${titleOf(occurrence)}`,
      ...(occurrence.conditions.length > 0 ? ['filtered'] : []),
      ...reducers.map(reducer => `only keys of ${titleOf(reducer)}`),
      ...(isDistinct ? ['distinct in each task'] : []),
    ].join(', ')
    const sql = `SELECT ${isDistinct ? 'DISTINCT ' : ''}${nameList(columns)} FROM ${occurrence.name}${where(tests)}`
    return { how: 'in place', what, parts, sql, columns, inputs: [...inputs.values()] }
  }

  /**
   * Pushed predicates normally stay in the query, because DuckDB orders joins by them. They are removed only if there
   * is at most one join, and their otherwise unused columns make up most of the bytes.
   */
  #projection(occurrence: TableOccurrence): TypedColumn[] {
    const { table, relation, conditions, columns } = occurrence
    if (this.#analysis.occurrences.length > 2) return columns
    const conjuncts = conditions.map(({ conjunct }) => conjunct)
    const rest = new NeededColumns(this.#analysis.query, conjuncts).of(table, relation)
    const halvesBytes = bytesOf(relation, rest) <= bytesRead(occurrence) / 2
    return halvesBytes && rest.every(each => columns.includes(each)) ? rest : columns
  }

  /** Finds small, probably selective tables in which a column of this table must have a match. */
  #reducersOf(occurrence: TableOccurrence): { by: ColumnOrigin; column: TypedColumn }[] {
    const bytesMax = Math.min(
      REDUCER_FRACTION_MAX * bytesRead(occurrence),
      this.#planning.tuning.broadcastBytes,
    )
    return this.#analysis.occurrences
      .filter(
        other =>
          bytesRead(other) < bytesMax && (other.conditions.length > 0 || other.relation.kind === 'exchange'),
      )
      .filter(other => !this.#outnumbers(other, occurrence) && this.#isAffordable(other, occurrence))
      .flatMap(other => other.columns.map(column => ({ occurrence: other, column })))
      .flatMap(by =>
        this.#analysis
          .followersOf(by)
          .flatMap(each => (each.occurrence === occurrence ? [{ by, column: each.column }] : [])),
      )
  }

  /** A well-encoded result may have few bytes, yet more rows than the table that it would filter. */
  #outnumbers(reducer: TableOccurrence, target: TableOccurrence): boolean {
    if (reducer.relation.kind !== 'exchange' || target.relation.kind !== 'stored') return false
    const targetRows = target.relation.splits.reduce((sum, { rows = Infinity }) => sum + rows, 0)
    const tasks = partsFor(bytesRead(target), weightOfAll([target]), this.#planning)
    return reducer.relation.rows > targetRows && isLargeInput(reducer, tasks, this.#planning)
  }

  /**
   * Reducers are broadcast to all scan tasks, and may turn out to filter nothing. To filter 160 MB, one may always cause
   * 10 MB of traffic, and up to 80 MB if the network budget has that much left after all tables have moved once.
   */
  #isAffordable(reducer: TableOccurrence, target: TableOccurrence): boolean {
    const { workers, budgetBytes } = this.#planning
    if (workers.overNetwork !== true) return true
    const tasks = partsFor(bytesRead(target), weightOfAll([target]), this.#planning)
    const bytes = broadcastBytes(reducer, peersHolding(new Map(), tasks, workers), workers)
    const spareBytes = this.#analysis.occurrences.reduce(
      (spare, each) => spare - bytesRead(each),
      budgetBytes,
    )
    return (
      bytes <=
      Math.max(
        CHEAP_REDUCER_FRACTION * bytesRead(target),
        Math.min(REDUCER_FRACTION_MAX * bytesRead(target), spareBytes),
      )
    )
  }

  #printed(conditions: TableOccurrence['conditions']): Promise<string[]> {
    return Promise.all(conditions.map(({ overTable }) => this.#planning.binder.printExpression(overTable)))
  }
}

function where(tests: readonly string[]): string {
  return tests.length === 0 ? '' : ` WHERE (${tests.join(') AND (')})`
}
