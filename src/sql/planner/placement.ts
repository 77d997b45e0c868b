import { weightOfAll, type Exchange, type ReadTable } from './steps/relation.ts'
import { allOf, type Input, type Step } from './steps/step.ts'
import { broadcastBytes, firstAffordable, parallelismLevels, type Parallelism } from './steps/traffic.ts'
import { SHUFFLE_COST, PART_BYTES } from './steps/tuning.ts'
import type { BaseTable } from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import { sizeOf, titleOf, type ScanPlanner } from './scan-planner.ts'
import type { QueryAnalysis } from './query-analysis.ts'
import type { CoPartitionGroup } from './keys/hash-keys.ts'
import { spreadsNullKeys, shuffleByKeys } from './keys/shuffle-by-keys.ts'
import { Layouts, partsOfKeys, weightOfKeys, type PartitionedInputs, type Layout } from './layouts.ts'
import { partitioningOf } from './partitioning.ts'
import {
  bucketsFor,
  byKey,
  bytesOfAll,
  exceedsTask,
  hashCut,
  isLargeInput,
  partsFor,
  type PlannerContext,
} from './planner-context.ts'
import { isSameOrigin, type TableOccurrence, type ColumnOrigin } from './scope.ts'

/** Which rows of which table each task of a SELECT gets. */
export interface Placement extends Omit<PartitionedInputs, 'key'>, Pick<Step, 'what'> {}

export interface PlacementHints {
  /** Columns by any of which rows should preferably be co-located. */
  together: readonly ColumnOrigin[]
  keepsOrder: boolean
  /** Tables that subqueries read per group. They can be partitioned only if each group is in one task. */
  afterGroups?: readonly BaseTable[]
}

/** The candidate layouts for a degree of parallelism, the cheapest in processor time first. */
type Choices = (parallelism?: Parallelism) => (Layout | undefined)[]

/** Below this fraction of `broadcastBytes`, a shuffle never pays, whatever the number of tasks. */
const SHUFFLE_FRACTION_MIN = 1 / 16

/**
 * Chooses the join strategy of a SELECT. The driving table, in which the SELECT is linear, is partitioned. Tables
 * joined on its key may be co-partitioned, and all others are broadcast. The cost is processor time on one machine, and
 * network traffic on several.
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
        layouts.byKey(joinGroup, properties, this.#sizesOf(joinGroup), new Map(), parallelism),
      ])
    }
    const { driving, ranged, layoutOn } = chosen
    const mayBroadcast = !this.#isTooLarge(
      this.#analysis.occurrences.filter(each => each !== driving && ranged.partitioned.includes(each.name)),
    )
    return await this.#best(parallelism => {
      const narrow = parallelism && layoutOn(parallelism)
      // The other tables may already have been prescanned.
      const isSame = narrow?.partitioned.join() === ranged.partitioned.join()
      return parallelism === undefined || !mayBroadcast
        ? [isSame ? narrow : ranged]
        : [isSame ? narrow : undefined, layouts.inPlace(driving, hints.keepsOrder, parallelism)]
    })
  }

  /** Undefined if the tables are not clustered by a useful key. @param keyGroups Keys, each with its followers. */
  async byRange(
    keyGroups: readonly ColumnOrigin[][],
    together: readonly ColumnOrigin[],
  ): Promise<Placement | undefined> {
    const layout = this.#layouts.byRange(keyGroups, together, 0)
    return layout && (await this.withBroadcasts(await layout.run()))
  }

  /** Hash-partitions one table by these expressions, and broadcasts the others. */
  async byHash(occurrence: TableOccurrence, texts: readonly string[]): Promise<Placement> {
    const planning = this.#planning
    const { parts, buckets } = this.#sizesOf([{ occurrence }])
    const relation = await this.#scanPlanner.prescan(occurrence, hashCut(texts, buckets, planning, false))
    const view = { name: occurrence.name, columns: relation.columns }
    const keyed = byKey([{ view, relation }], parts, planning)
    return await this.withBroadcasts({ ...keyed, key: texts.join(', '), isTogether: true })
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
    const sizes = this.#sizesOf([{ occurrence: main }, ...others])
    const { parts, buckets } = sizes
    const isNotable = (tables: readonly ReadTable[]): boolean =>
      bytesOfAll(tables) > SHUFFLE_FRACTION_MIN * planning.tuning.broadcastBytes
    const isWorthShuffle = (tables: readonly ReadTable[]): boolean =>
      this.#isTooLarge(tables) ||
      tables.some(each => isLargeInput(each, parts, planning)) ||
      (isNotable(tables) &&
        bytesOfAll(tables) * (parts - 1) > SHUFFLE_COST * (bytesOfAll(tables) + sizeOf(main)))
    const mayShuffle = (tables: readonly ReadTable[]): boolean =>
      isWorthShuffle(tables) || (planning.workers.overNetwork === true && !keepsOrder && isNotable(tables))
    // Writing buckets costs three times as much as one file, and is wasted if the table is then broadcast.
    const atMost = others.map(({ occurrence }) =>
      planning.workers.overNetwork === true ? occurrence : this.#scanPlanner.afterPrescan(occurrence, parts),
    )
    const large = mayShuffle(atMost)
      ? others.filter(
          ({ occurrence }) =>
            sizeOf(occurrence) * parts >= planning.tuning.wholeBytes ||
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
    const left = large.map(({ occurrence }) => ({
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
        if (parallelism === undefined ? isWorthShuffle(left) : this.#isTooLarge(left)) return [keyed()]
        return [
          layouts.byRange(groups, together, 0, parallelism),
          layouts.inPlace(main, keepsOrder, parallelism),
          parallelism && mayShuffle(left) ? keyed() : undefined,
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
    // A null-supplied follower does not co-locate rows, because its NULLs appear in every task.
    const linear = joinGroup.filter(({ occurrence }) => this.#analysis.rows.linear.includes(occurrence))
    const isGroupKey = (at: number): boolean =>
      linear.some(({ occurrence, keys }) => {
        const { column } = keys[at]!
        return column !== undefined && together.some(each => isSameOrigin(each, { occurrence, column }))
      })
    const early = followers.filter(({ occurrence }) => !afterGroups.includes(occurrence.table))
    if (!driving.keys.every((_, at) => isGroupKey(at)))
      return { joinGroup: [driving, ...early], isTogether: false }
    // Two-phase aggregation can merge the NULL group from all tasks. Without it, that group must stay in one task.
    if (!keepsOrder && early.length === followers.length)
      return { joinGroup, isTogether: !spreadsNullKeys(driving) }
    return { joinGroup: [{ ...driving, unmatched: [] }, ...followers], isTogether: true }
  }

  /**
   * On one machine, runs the first layout. On several, runs the one with the least traffic, at the highest parallelism
   * within the network budget.
   * @param prescanned Broadcast inputs for the tables that have already been prescanned.
   */
  async #best(choices: Choices, prescanned = new Map<TableOccurrence, Input>()): Promise<Placement> {
    const planning = this.#planning
    const { workers, tuning, budgetBytes } = planning
    const { occurrences } = this.#analysis
    if (workers.overNetwork !== true)
      return await this.withBroadcasts(await choices().find(Boolean)!.run(), [...prescanned.values()])
    const levels = parallelismLevels(workers, bytesOfAll(occurrences)).slice(
      0,
      tuning.parts === undefined ? undefined : 1,
    )
    const widest = choices(levels[0]).filter(layout => layout !== undefined)
    // Prescan first, so that layouts are costed with the filtered sizes.
    const readers = partsFor(bytesOfAll(occurrences), weightOfAll(occurrences), planning)
    const wholes = new Map(
      await Promise.all(
        occurrences.map(async each => {
          const mayBePartitioned = widest.some(({ partitioned }) => partitioned.includes(each.name))
          const ready = prescanned.get(each) ?? (mayBePartitioned ? allOf(each, each.relation) : undefined)
          return [each, ready ?? (await this.broadcastInput(each, readers))] as const
        }),
      ),
    )
    const weigh = (layout: Layout): { layout: Layout; others: Input[]; bytes: number } => {
      const others = occurrences
        .filter(({ name }) => !layout.partitioned.includes(name))
        .map(each => this.#cheaperSource(each, wholes.get(each)!, layout.peers))
      const bytes = others.reduce(
        (sum, each) => sum + broadcastBytes(each, layout.peers, workers),
        layout.bytes,
      )
      return { layout, others, bytes }
    }
    const plans = levels.values().flatMap((parallelism, at) => {
      const weighed = (at === 0 ? widest : choices(parallelism)).flatMap(layout =>
        layout ? [weigh(layout)] : [],
      )
      // Ranges also spare later steps a shuffle.
      const isFirst = ({ layout }: { layout: Layout }): number => Number(layout.how === 'by range')
      return weighed.sort((a, b) => isFirst(b) - isFirst(a) || a.bytes - b.bytes)
    })
    const { layout, others } = firstAffordable(plans, occurrences.length > 1 ? budgetBytes : Infinity)
    return await this.withBroadcasts(await layout.run(), others)
  }

  /**
   * Reading the Parquet files, partly from local replicas, may cause less traffic than fetching the prescan's result.
   */
  #cheaperSource(occurrence: TableOccurrence, whole: Input, peers: readonly string[]): Input {
    const { relation, columns } = occurrence
    // If the prescan dropped columns, its filter is no longer in the query.
    if (relation.kind !== 'stored' || !relation.columnFractions || whole.columns !== columns) return whole
    const { workers } = this.#planning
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

  #sizesOf(keys: readonly Pick<ColumnOrigin, 'occurrence'>[]): { parts: number; buckets: number } {
    const parts = partsOfKeys(keys, this.#planning)
    return { parts, buckets: bucketsFor(parts, weightOfKeys(keys), this.#planning) }
  }
}

function allPrescanned({ name }: TableOccurrence, exchange: Exchange): Input {
  return allOf({ name, columns: exchange.columns }, exchange)
}

function titleOfKeys([driving]: CoPartitionGroup): string {
  return driving?.keys.map(({ title }) => title).join(', ') ?? ''
}
