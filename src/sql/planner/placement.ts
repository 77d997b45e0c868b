import { weightOfAll, type Exchange, type ReadTable } from './steps/relation.ts'
import { allOf, type Input, type Step } from './steps/step.ts'
import { broadcastBytes, firstAffordable, parallelismLevels, type Parallelism } from './steps/traffic.ts'
import { costOf, joinCosts, type Cost } from './steps/cost-model.ts'
import { PART_BYTES } from './steps/tuning.ts'
import type { BaseTable } from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import { bytesRead, titleOf, type ScanPlanner } from './scan-planner.ts'
import type { QueryAnalysis } from './query-analysis.ts'
import type { CoPartitionGroup, HashKey } from './keys/hash-keys.ts'
import { spreadsNullKeys, shuffleByKeys, writtenByKeys } from './keys/shuffle-by-keys.ts'
import {
  Layouts,
  partsOfKeys,
  weightOfKeys,
  type PartitionedInputs,
  type Layout,
  type RangeLayout,
} from './layouts.ts'
import { partitioningOf } from './partitioning.ts'
import {
  bucketsFor,
  byKey,
  bytesOfAll,
  exceedsTask,
  hashCut,
  isLargeInput,
  isWorthShuffle,
  mayShuffle,
  type PlannerContext,
} from './planner-context.ts'
import { isSameOrigin, type TableOccurrence, type ColumnOrigin } from './scope.ts'

/** Which rows of which table each task of a SELECT gets. */
export interface Placement extends Omit<PartitionedInputs, 'key'>, Pick<Step, 'what'> {}

/** What the rest of the SELECT wants of a placement. */
export interface PlacementHints {
  /** Columns by any of which rows should preferably be co-located. */
  together: readonly ColumnOrigin[]
  /** Tasks should get consecutive rows, in the order of the files. */
  keepsOrder: boolean
  /** Tables that subqueries read per group. They can be partitioned only if each group is in one task. */
  afterGroups?: readonly BaseTable[]
}

/** The candidate layouts on the whole mesh, or on a part of it. The first wins a tie. */
type Choices = (parallelism?: Parallelism) => Layout[]

interface Plan extends Cost {
  layout: Layout
  /** The broadcast inputs that need no further step. */
  ready: Input[]
}

/**
 * Chooses the join strategy of a SELECT. The layout with the shortest estimated time wins.
 *
 *   SELECT … FROM a JOIN b ON a.x = b.y
 *
 *   broadcast, each task: SELECT … FROM (a part of a) JOIN (all of b) ON a.x = b.y
 *   shuffle, each task:   SELECT … FROM (a bucket of a, by x) JOIN (that bucket of b, by y) ON a.x = b.y
 *
 * The driving table a is always partitioned, so the SELECT must be linear in it: its results over any parts of a must add
 * up to the whole. Tables joined on its key may follow it. A prescan filters a table in a step of its own before the join.
 */
export class Placer {
  readonly #analysis: QueryAnalysis
  readonly #scanPlanner: ScanPlanner
  readonly #planning: PlannerContext
  readonly #layouts: Layouts

  constructor(analysis: QueryAnalysis, scanPlanner: ScanPlanner, planning: PlannerContext) {
    this.#analysis = analysis
    this.#scanPlanner = scanPlanner
    this.#planning = planning
    this.#layouts = new Layouts(analysis, scanPlanner, planning)
  }

  /** @throws NotDistributable */
  async place(hints: PlacementHints): Promise<Placement> {
    const layouts = this.#layouts
    const tools = { scanPlanner: this.#scanPlanner, layouts }
    const chosen = await partitioningOf(this.#analysis, tools, hints.together, this.#planning)
    if (chosen.by === 'nothing') throw new NotDistributable('its rows depend on all rows of each table')
    if (chosen.by === 'hash') return await this.#bySize(chosen.main, chosen.joinGroup, hints)
    if (chosen.by === 'full join') {
      const { joinGroup } = chosen
      const properties = { key: titleOfKeys(joinGroup), isTogether: false }
      return await this.#best(parallelism => [
        layouts.byKey(joinGroup, properties, this.#tasksAndBucketsFor(joinGroup), new Map(), parallelism),
      ])
    }
    const { driving, ranged, layoutOn } = chosen
    const mayBroadcast = !this.#isTooLarge(
      this.#analysis.occurrences.filter(each => each !== driving && ranged.partitioned.includes(each.name)),
    )
    return await this.#best(parallelism => {
      const narrow = parallelism ? layoutOn(parallelism) : ranged
      // The other tables may already have been prescanned.
      const isSame = narrow?.partitioned.join() === ranged.partitioned.join()
      return [
        ...variantsOf(isSame ? narrow : undefined, hints.keepsOrder),
        // Ranges that keep groups together also spare the shuffle of these groups.
        ...(mayBroadcast && !(isSame && narrow?.isTogether)
          ? [layouts.inPlace(driving, hints.keepsOrder, parallelism)]
          : []),
      ]
    })
  }

  /** Undefined if the tables are not clustered by a useful key. @param keyGroups Keys, each with its followers. */
  async byRange(
    keyGroups: readonly ColumnOrigin[][],
    { together, keepsOrder }: PlacementHints,
  ): Promise<Placement | undefined> {
    const layout = this.#layouts.byRange(keyGroups, together, 0)
    if (layout === undefined) return undefined
    return await this.#best(parallelism => (parallelism ? [] : variantsOf(layout, keepsOrder)))
  }

  /** Hash-partitions one table by these expressions, and broadcasts the others. */
  async byHash(
    occurrence: TableOccurrence,
    keys: readonly Pick<HashKey, 'text' | 'title'>[],
  ): Promise<Placement> {
    const texts = keys.map(({ text }) => text)
    const planning = this.#planning
    const { parts, buckets } = this.#tasksAndBucketsFor([{ occurrence }])
    const relation = await this.#scanPlanner.prescan(occurrence, hashCut(texts, buckets, planning, false))
    const view = { name: occurrence.name, columns: relation.columns }
    const keyed = byKey([{ view, relation }], parts, planning)
    return await this.withBroadcasts({
      ...keyed,
      key: keys.map(({ title }) => title).join(', '),
      isTogether: true,
    })
  }

  /**
   * Prescans the group's other tables. Their measured size then decides between a broadcast and a shuffle join.
   * @param main The largest table in which the SELECT is linear.
   */
  async #bySize(main: TableOccurrence, all: CoPartitionGroup, hints: PlacementHints): Promise<Placement> {
    const planning = this.#planning
    const layouts = this.#layouts
    const { together, keepsOrder } = hints
    const { joinGroup, isTogether } = this.#forGroups(all, hints)
    const others = joinGroup.filter(({ occurrence }) => occurrence !== main)
    const sizes = this.#tasksAndBucketsOfJoin([{ occurrence: main }, ...others], joinGroup)
    const { parts, buckets } = sizes
    // Writing buckets costs three times as much as one file, and is wasted if the table is then broadcast.
    const atMost = others.map(({ occurrence }) => this.#scanPlanner.afterPrescan(occurrence, parts))
    const mayNeedBuckets =
      this.#isTooLarge(atMost) ||
      isWorthShuffle(main, atMost, parts, planning) ||
      (!keepsOrder && mayShuffle(atMost, planning) && this.#broadcastExceedsBudget(main, parts))
    // A table that all tasks together read in less than the fixed cost of a step is broadcast in any case.
    const large = mayNeedBuckets
      ? others.filter(
          ({ occurrence }) =>
            bytesRead(occurrence) * parts >= planning.tuning.wholeBytes ||
            isLargeInput(occurrence, parts, planning),
        )
      : []
    const prescans = large
      .filter(({ occurrence }) => this.#scanPlanner.isWorthPrescan(occurrence, parts))
      .map(async member => {
        const cut = hashCut(
          member.keys.map(({ text }) => text),
          buckets,
          planning,
          true,
        )
        return [member.occurrence, await shuffleByKeys(member, cut, this.#scanPlanner, planning)] as const
      })
    const shrunk = new Map(await Promise.all(prescans))
    const afterPrescans = large.map(({ occurrence }) => ({
      relation: shrunk.get(occurrence) ?? occurrence.relation,
      columns: occurrence.columns,
    }))
    const properties = { key: titleOfKeys(joinGroup), isTogether }
    const hashed = joinGroup.filter(
      (member, at) => at === 0 || member.occurrence === main || large.includes(member),
    )
    const groups = together.filter(each => each.occurrence === main).map(each => [each])
    return await this.#best(
      parallelism => {
        const keyed = (): Layout =>
          layouts.byKey([...hashed.slice(1), hashed[0]!], properties, sizes, shrunk, parallelism)
        if (this.#isTooLarge(afterPrescans)) return [keyed()]
        const ranged = layouts.byRange(groups, together, 0, parallelism)
        return [
          ...(ranged ? variantsOf(ranged, keepsOrder) : [layouts.inPlace(main, keepsOrder, parallelism)]),
          ...(mayShuffle(afterPrescans, planning) ? [keyed()] : []),
        ]
      },
      new Map([...shrunk].map(([occurrence, exchange]) => [occurrence, allPrescanned(occurrence, exchange)])),
    )
  }

  /** Whether hashing by the join keys also co-locates each GROUP BY group. Adjusts the tables to that outcome. */
  #forGroups(
    joinGroup: CoPartitionGroup,
    { together, keepsOrder, afterGroups = [] }: PlacementHints,
  ): { joinGroup: CoPartitionGroup; isTogether: boolean } {
    const [driving, ...followers] = joinGroup
    if (driving === undefined) return { joinGroup, isTogether: false }
    // A key that an outer join may fill with NULL does not co-locate rows, because those NULLs appear in every task.
    const linear = joinGroup.filter(({ occurrence }) => this.#analysis.rows.linear.includes(occurrence))
    const isGroupKey = (at: number): boolean =>
      linear.some(({ occurrence, keys }) => {
        const { column } = keys[at]!
        return column !== undefined && together.some(each => isSameOrigin(each, { occurrence, column }))
      })
    const beforeGroups = followers.filter(({ occurrence }) => !afterGroups.includes(occurrence.table))
    if (!driving.keys.every((_, at) => isGroupKey(at)))
      return { joinGroup: [driving, ...beforeGroups], isTogether: false }
    // Two-phase aggregation can merge the NULL group from all tasks. Without it, that group must stay in one task.
    if (!keepsOrder && beforeGroups.length === followers.length)
      return { joinGroup, isTogether: !spreadsNullKeys(driving) }
    return { joinGroup: [{ ...driving, unmatched: [] }, ...followers], isTogether: true }
  }

  /** Whether broadcasting all other tables to a scan of this one would exceed the network budget. */
  #broadcastExceedsBudget(main: TableOccurrence, parts: number): boolean {
    const others = this.#analysis.occurrences.filter(each => each !== main)
    const { broadcast } = joinCosts(main, others, parts, this.#planning)
    return broadcast.movedBytes > this.#planning.budgetBytes
  }

  /**
   * Runs the fastest layout within the network budget. Only if there is none does it try fewer workers.
   * @param prescanned Broadcast inputs for the tables that have already been prescanned.
   */
  async #best(choices: Choices, prescanned = new Map<TableOccurrence, Input>()): Promise<Placement> {
    const planning = this.#planning
    const { workers, tuning } = planning
    const { occurrences } = this.#analysis
    const widest = choices()
    // Prescan first, so that layouts are costed with the filtered sizes.
    const readers = Math.max(...widest.map(({ parts }) => parts))
    const wholes = new Map(prescanned)
    await Promise.all(
      occurrences
        .filter(
          each => !wholes.has(each) && !widest.some(({ partitioned }) => partitioned.includes(each.name)),
        )
        .map(async each => wholes.set(each, await this.broadcastInput(each, readers))),
    )
    const planOf = (layout: Layout): Plan => {
      const others = occurrences.filter(({ name }) => !layout.partitioned.includes(name))
      const ready = new Map(
        others.flatMap(each => {
          const whole = wholes.get(each)
          return whole ? [[each, this.#cheaperSource(each, whole, layout.peers)] as const] : []
        }),
      )
      const cost = costOf(
        layout,
        others.map(each => ready.get(each) ?? each),
        planning,
      )
      return { ...cost, layout, ready: [...ready.values()] }
    }
    const fastestFirst = (layouts: readonly Layout[]): Plan[] =>
      layouts.map(planOf).sort((a, b) => a.elapsedNs - b.elapsedNs)
    function* plans(): Generator<Plan> {
      yield* fastestFirst(widest)
      // The caller has fixed the number of tasks.
      if (tuning.parts !== undefined) return
      for (const fewer of parallelismLevels(workers, bytesOfAll(occurrences)).slice(1))
        yield* fastestFirst(choices(fewer))
    }
    const { layout, ready } = firstAffordable(
      plans(),
      // The budget limits only joins.
      occurrences.length > 1 ? planning.budgetBytes : Infinity,
    )
    return await this.withBroadcasts(await layout.run(), ready)
  }

  /**
   * Reading the Parquet files, partly from local replicas, may cause less traffic than fetching the prescan's result.
   */
  #cheaperSource(occurrence: TableOccurrence, whole: Input, peers: readonly string[]): Input {
    const { relation, columns } = occurrence
    const isParquet = relation.kind === 'stored' && relation.columnFractions !== undefined
    if (!isParquet) return whole
    // If the prescan dropped columns, its filter is no longer in the query.
    if (whole.columns !== columns) return whole
    const { workers } = this.#planning
    if (workers.overNetwork !== true) return whole
    const savedBytes = broadcastBytes(whole, peers, workers) - broadcastBytes(occurrence, peers, workers)
    return savedBytes > PART_BYTES.min && !this.#isTooLarge([occurrence])
      ? allOf(occurrence, relation)
      : whole
  }

  /** Adds the unpartitioned tables as broadcast inputs. @param ready Those that have already been prescanned. */
  async withBroadcasts(
    { how, key, parts, inputs, isTogether }: PartitionedInputs,
    ready: readonly Input[] = [],
  ): Promise<Placement> {
    const { cut = [], others = [] } = Object.groupBy(this.#analysis.occurrences, ({ name }) =>
      inputs.some(input => input.name === name) ? 'cut' : 'others',
    )
    const broadcastInput = await Promise.all(
      others.map(
        async other =>
          ready.find(({ name }) => name === other.name) ?? (await this.broadcastInput(other, parts)),
      ),
    )
    const titles = (some: readonly TableOccurrence[]): string => some.map(titleOf).join(', ')
    const what =
      titles(cut) +
      (key === undefined ? '' : ` by ${key}`) +
      (others.length === 0 ? '' : `, with all of ${titles(others)}`)
    return { how, what, parts, inputs: [...inputs, ...broadcastInput], isTogether }
  }

  /** The input that gives each of `readers` tasks all relevant rows of a table, in order. */
  async broadcastInput(occurrence: TableOccurrence, readers: number): Promise<Input> {
    if (!this.#scanPlanner.isWorthPrescan(occurrence, readers)) return allOf(occurrence, occurrence.relation)
    const exchange = await this.#scanPlanner.prescan(occurrence, { by: 'nothing' }, { keepsOrder: true })
    return allPrescanned(occurrence, exchange)
  }

  /** Whether the tables together are too large to broadcast. */
  #isTooLarge(tables: readonly ReadTable[]): boolean {
    const planning = this.#planning
    return bytesOfAll(tables) > planning.tuning.broadcastBytes || exceedsTask(weightOfAll(tables), planning)
  }

  /** Adopts the buckets of a table that is already hashed by the keys, unless they are far too few. */
  #tasksAndBucketsOfJoin(
    tables: readonly Pick<ColumnOrigin, 'occurrence'>[],
    joinGroup: CoPartitionGroup,
  ): { parts: number; buckets: number } {
    const wanted = this.#tasksAndBucketsFor(tables)
    const written = joinGroup.map(writtenByKeys).find(each => each && 2 * each.buckets >= wanted.buckets)
    return written ? { parts: Math.min(wanted.parts, written.buckets), buckets: written.buckets } : wanted
  }

  #tasksAndBucketsFor(keys: readonly Pick<ColumnOrigin, 'occurrence'>[]): { parts: number; buckets: number } {
    const parts = partsOfKeys(keys, this.#planning)
    return { parts, buckets: bucketsFor(parts, weightOfKeys(keys), this.#planning) }
  }
}

/** The layout, and its variant that follows the replicas, in which rows lose the order of their files. */
function variantsOf(layout: RangeLayout | undefined, keepsOrder: boolean): Layout[] {
  return [layout, keepsOrder ? undefined : layout?.onHolders()].filter(each => each !== undefined)
}

function allPrescanned({ name }: TableOccurrence, exchange: Exchange): Input {
  return allOf({ name, columns: exchange.columns }, exchange)
}

function titleOfKeys([driving]: CoPartitionGroup): string {
  return driving?.keys.map(({ title }) => title).join(', ') ?? ''
}
