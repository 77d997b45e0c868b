import { weightOfAll, type Exchange, type ReadTable } from './steps/relation.ts'
import { allOf, type Input, type Step } from './steps/step.ts'
import { broadcastBytes, firstAffordable, parallelismLevels, type Parallelism } from './steps/traffic.ts'
import { SHUFFLE_COST, PART_BYTES } from './steps/tuning.ts'
import type { BaseTable } from '../parser/tree.ts'
import { NotDistributable } from '../parser/unproven.ts'
import { sizeOf, titleOf, type ScanPlanner } from './extractor.ts'
import type { QueryAnalysis } from './facts.ts'
import type { CoPartitionGroup } from './keys/hash-keys.ts'
import { spreadsNullKeys, shuffleByKeys } from './keys/keyed-scan.ts'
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
} from './planning.ts'
import { isSameOrigin, type TableOccurrence, type ColumnOrigin } from './scope.ts'

/** Which rows of which table each task of a SELECT gets. */
export interface Placement extends Omit<PartitionedInputs, 'key'>, Pick<Step, 'what'> {}

export interface PlacementHints {
  /** It helps when rows are in one task that are equal in any one of these. */
  together: readonly ColumnOrigin[]
  keepsOrder: boolean
  /** Tables that subqueries read for each group. They can be cut only if each group is in one task. */
  afterGroups?: readonly BaseTable[]
}

/** The layouts on a part of the mesh, or on all of it. The one that needs the least processor time comes first. */
type Choices = (parallelism?: Parallelism) => (Layout | undefined)[]

/** Below this part of `broadcastBytes`, no number of tasks makes a cut worth its steps. */
const SHUFFLE_FRACTION_MIN = 1 / 16

/**
 * Places the tables of a SELECT. One that it is linear in drives: each task gets a part of it. Tables that follow
 * a key of it may be cut alike; all others go to every task. On one machine processor time decides, and on several the bytes
 * between them.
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

  /** @throws Unproven */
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
      // The other tables may have been extracted by now.
      const isSame = narrow?.partitioned.join() === ranged.partitioned.join()
      return parallelism === undefined || !mayBroadcast
        ? [isSame ? narrow : ranged]
        : [isSame ? narrow : undefined, layouts.inPlace(driving, hints.keepsOrder, parallelism)]
    })
  }

  /** Undefined where no key has an order on disk that helps. @param families Keys, each with its followers. */
  async byRange(
    keyGroups: readonly ColumnOrigin[][],
    together: readonly ColumnOrigin[],
  ): Promise<Placement | undefined> {
    const layout = this.#layouts.byRange(keyGroups, together, 0)
    return layout && (await this.withBroadcasts(await layout.run()))
  }

  /** Cuts one table by the hash of these expressions, so that rows which agree in them are in one task. */
  async byHash(occurrence: TableOccurrence, texts: readonly string[]): Promise<Placement> {
    const planning = this.#planning
    const { parts, buckets } = this.#sizesOf([{ occurrence }])
    const relation = await this.#scanPlanner.prescan(occurrence, hashCut(texts, buckets, planning, false))
    const view = { name: occurrence.name, columns: relation.columns }
    const keyed = byKey([{ view, relation }], parts, planning)
    return await this.withBroadcasts({ ...keyed, key: texts.join(', '), isTogether: true })
  }

  /**
   * Shrinks the other tables of the family first. What is left of them decides whether the main one can stay in place.
   * @param main The largest one that the SELECT is linear in.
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
    // Writing buckets costs three times as much as one file, and is in vain if every task then reads all of them.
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

  /** Whether the family's hash brings each group into one task, and the family as it has to be for that. */
  #forGroups(
    joinGroup: CoPartitionGroup,
    { together, keepsOrder, afterGroups = [] }: PlacementHints,
  ): { joinGroup: CoPartitionGroup; isTogether: boolean } {
    const [driving, ...followers] = joinGroup
    if (driving === undefined) return { joinGroup, isTogether: false }
    // A follower that an outer join fills with NULL has that value in every task.
    const linear = joinGroup.filter(({ occurrence }) => this.#analysis.rows.linear.includes(occurrence))
    const isGroupKey = (at: number): boolean =>
      linear.some(({ occurrence, keys }) => {
        const { column } = keys[at]!
        return column !== undefined && together.some(each => isSameOrigin(each, { occurrence, column }))
      })
    const early = followers.filter(({ occurrence }) => !afterGroups.includes(occurrence.table))
    if (!driving.keys.every((_, at) => isGroupKey(at)))
      return { joinGroup: [driving, ...early], isTogether: false }
    // Partial aggregates merge the group of NULL keys from all tasks. Where there are none, it has to stay in one.
    if (!keepsOrder && early.length === followers.length)
      return { joinGroup, isTogether: !spreadsNullKeys(driving) }
    return { joinGroup: [{ ...driving, unmatched: [] }, ...followers], isTogether: true }
  }

  /**
   * Runs the first layout on one machine. On several it runs the one that moves the least, on as many workers as the query's
   * budget allows.
   * @param extracted All rows of tables that have been extracted already.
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
    // Filters come first: only what they leave has to be weighed.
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

  /** A filter may leave more to fetch than the peers lack of the Parquet files themselves. */
  #cheaperSource(occurrence: TableOccurrence, whole: Input, peers: readonly string[]): Input {
    const { relation, columns } = occurrence
    // With fewer columns extracted, the query has lost the filter.
    if (relation.kind !== 'stored' || !relation.columnFractions || whole.columns !== columns) return whole
    const { workers } = this.#planning
    const savedBytes = broadcastBytes(whole, peers, workers) - broadcastBytes(occurrence, peers, workers)
    return savedBytes > PART_BYTES.min && !this.#isTooLarge([occurrence])
      ? allOf(occurrence, relation)
      : whole
  }

  /** Gives every task all that it needs of the tables that are not cut. @param ready Those that are extracted already. */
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

  /** All rows of a table that matter, in their order, for each of so many tasks. */
  async broadcastInput(occurrence: TableOccurrence, readers: number): Promise<Input> {
    if (!this.#scanPlanner.isWorthPrescan(occurrence, readers)) return allOf(occurrence, occurrence.relation)
    const exchange = await this.#scanPlanner.prescan(occurrence, { by: 'nothing' }, { keepsOrder: true })
    return allPrescanned(occurrence, exchange)
  }

  /** For every task to get all of them. */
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
