import { weightOfAll, type Exchange, type ReadTable } from './steps/relation.ts'
import { allOf, type Input, type Step } from './steps/step.ts'
import { broadcastBytes, firstAffordable, widthsOf, type Width } from './steps/traffic.ts'
import { CUT_COST, PART_BYTES } from './steps/tuning.ts'
import type { BaseTable } from '../parser/tree.ts'
import { Unproven } from '../parser/unproven.ts'
import { sizeOf, titleOf, type Extractor } from './extractor.ts'
import type { Facts } from './facts.ts'
import type { Family } from './keys/hash-keys.ts'
import { isSpread, shuffled } from './keys/keyed-scan.ts'
import { Layouts, partsOfKeys, weightOfKeys, type Cutting, type Layout } from './layouts.ts'
import { partitioningOf } from './partitioning.ts'
import {
  bucketsFor,
  byKey,
  bytesOfAll,
  exceedsTask,
  hashCut,
  isLargeInput,
  partsFor,
  type Planning,
} from './planning.ts'
import { isSameOrigin, type Occurrence, type Origin } from './scope.ts'

/** Which rows of which table each task of a SELECT gets. */
export interface Placement extends Omit<Cutting, 'key'>, Pick<Step, 'what'> {}

export interface Wishes {
  /** It helps when rows are in one task that are equal in any one of these. */
  together: readonly Origin[]
  keepsOrder: boolean
  /** Tables that subqueries read for each group. They can be cut only if each group is in one task. */
  afterGroups?: readonly BaseTable[]
}

/** The layouts on a part of the mesh, or on all of it. The one that needs the least processor time comes first. */
type Choices = (width?: Width) => (Layout | undefined)[]

/** Below this part of `broadcastBytes`, no number of tasks makes a cut worth its steps. */
const CUT_SHARE_MIN = 1 / 16

/**
 * Places the tables of a SELECT. One that it is linear in drives: each task gets a part of it. Tables that follow
 * a key of it may be cut alike; all others go to every task. On one machine processor time decides, and on several the bytes
 * between them.
 */
export class Placer {
  readonly #facts: Facts
  readonly #extractor: Extractor
  readonly #planning: Planning
  readonly #layouts: Layouts

  constructor(facts: Facts, extractor: Extractor, planning: Planning) {
    this.#facts = facts
    this.#extractor = extractor
    this.#planning = planning
    this.#layouts = new Layouts(facts, extractor, planning)
  }

  /** @throws Unproven */
  async place(wishes: Wishes): Promise<Placement> {
    const layouts = this.#layouts
    const tools = { extractor: this.#extractor, layouts }
    const chosen = await partitioningOf(this.#facts, tools, wishes.together, this.#planning)
    if (chosen.by === 'nothing') throw new Unproven('its rows depend on all rows of each table')
    if (chosen.by === 'hash') return await this.#bySize(chosen.main, chosen.family, wishes)
    if (chosen.by === 'full join') {
      const { family } = chosen
      const told = { key: titleOfKeys(family), isTogether: false }
      return await this.#best(width => [layouts.byKey(family, told, this.#sizesOf(family), new Map(), width)])
    }
    const { driving, ranged, layoutOn } = chosen
    const mayBroadcast = !this.#isTooLarge(
      this.#facts.occurrences.filter(each => each !== driving && ranged.cut.includes(each.name)),
    )
    return await this.#best(width => {
      const narrow = width && layoutOn(width)
      // The other tables may have been extracted by now.
      const isSame = narrow?.cut.join() === ranged.cut.join()
      return width === undefined || !mayBroadcast
        ? [isSame ? narrow : ranged]
        : [isSame ? narrow : undefined, layouts.inPlace(driving, wishes.keepsOrder, width)]
    })
  }

  /** Undefined where no key has an order on disk that helps. @param families Keys, each with its followers. */
  async byRange(families: readonly Origin[][], together: readonly Origin[]): Promise<Placement | undefined> {
    const layout = this.#layouts.byRange(families, together, 0)
    return layout && (await this.withOthers(await layout.run()))
  }

  /** Cuts one table by the hash of these expressions, so that rows which agree in them are in one task. */
  async byHash(occurrence: Occurrence, texts: readonly string[]): Promise<Placement> {
    const planning = this.#planning
    const { parts, buckets } = this.#sizesOf([{ occurrence }])
    const relation = await this.#extractor.extract(occurrence, hashCut(texts, buckets, planning, false))
    const view = { name: occurrence.name, columns: relation.columns }
    const keyed = byKey([{ view, relation }], parts, planning)
    return await this.withOthers({ ...keyed, key: texts.join(', '), isTogether: true })
  }

  /**
   * Shrinks the other tables of the family first. What is left of them decides whether the main one can stay in place.
   * @param main The largest one that the SELECT is linear in.
   */
  async #bySize(main: Occurrence, all: Family, wishes: Wishes): Promise<Placement> {
    const planning = this.#planning
    const layouts = this.#layouts
    const { together, keepsOrder } = wishes
    const { family, isTogether } = this.#forGroups(all, wishes)
    const others = family.filter(({ occurrence }) => occurrence !== main)
    const sizes = this.#sizesOf([{ occurrence: main }, ...others])
    const { parts, buckets } = sizes
    const isNotable = (tables: readonly ReadTable[]): boolean =>
      bytesOfAll(tables) > CUT_SHARE_MIN * planning.tuning.broadcastBytes
    const isWorthCut = (tables: readonly ReadTable[]): boolean =>
      this.#isTooLarge(tables) ||
      tables.some(each => isLargeInput(each, parts, planning)) ||
      (isNotable(tables) && bytesOfAll(tables) * (parts - 1) > CUT_COST * (bytesOfAll(tables) + sizeOf(main)))
    const mayCut = (tables: readonly ReadTable[]): boolean =>
      isWorthCut(tables) || (planning.workers.overNetwork === true && !keepsOrder && isNotable(tables))
    // Writing buckets costs three times as much as one file, and is in vain if every task then reads all of them.
    const atMost = others.map(({ occurrence }) =>
      planning.workers.overNetwork === true ? occurrence : this.#extractor.leftOf(occurrence, parts),
    )
    const large = mayCut(atMost)
      ? others.filter(
          ({ occurrence }) =>
            sizeOf(occurrence) * parts >= planning.tuning.wholeBytes ||
            isLargeInput(occurrence, parts, planning),
        )
      : []
    const shrinking = large
      .filter(({ occurrence }) => this.#extractor.isWorthIt(occurrence, parts))
      .map(async member => {
        const cut = hashCut(
          member.keys.map(({ text }) => text),
          buckets,
          planning,
          true,
        )
        return [member.occurrence, await shuffled(member, cut, this.#extractor, planning)] as const
      })
    const shrunk = new Map(await Promise.all(shrinking))
    const left = large.map(({ occurrence }) => ({
      relation: shrunk.get(occurrence) ?? occurrence.relation,
      columns: occurrence.columns,
    }))
    const told = { key: titleOfKeys(family), isTogether }
    const hashed = family.filter(
      (member, at) => at === 0 || member.occurrence === main || large.includes(member),
    )
    const groups = together.filter(each => each.occurrence === main).map(each => [each])
    return await this.#best(
      width => {
        const keyed = (): Layout =>
          layouts.byKey([...hashed.slice(1), hashed[0]!], told, sizes, shrunk, width)
        if (width === undefined ? isWorthCut(left) : this.#isTooLarge(left)) return [keyed()]
        return [
          layouts.byRange(groups, together, 0, width),
          layouts.inPlace(main, keepsOrder, width),
          width && mayCut(left) ? keyed() : undefined,
        ]
      },
      new Map([...shrunk].map(([occurrence, exchange]) => [occurrence, allExtracted(occurrence, exchange)])),
    )
  }

  /** Whether the family's hash brings each group into one task, and the family as it has to be for that. */
  #forGroups(
    family: Family,
    { together, keepsOrder, afterGroups = [] }: Wishes,
  ): { family: Family; isTogether: boolean } {
    const [driving, ...followers] = family
    if (driving === undefined) return { family, isTogether: false }
    // A follower that an outer join fills with NULL has that value in every task.
    const linear = family.filter(({ occurrence }) => this.#facts.rows.linear.includes(occurrence))
    const isGroupKey = (at: number): boolean =>
      linear.some(({ occurrence, keys }) => {
        const { column } = keys[at]!
        return column !== undefined && together.some(each => isSameOrigin(each, { occurrence, column }))
      })
    const early = followers.filter(({ occurrence }) => !afterGroups.includes(occurrence.table))
    if (!driving.keys.every((_, at) => isGroupKey(at)))
      return { family: [driving, ...early], isTogether: false }
    // Partial aggregates merge the group of NULL keys from all tasks. Where there are none, it has to stay in one.
    if (!keepsOrder && early.length === followers.length) return { family, isTogether: !isSpread(driving) }
    return { family: [{ ...driving, unmatched: [] }, ...followers], isTogether: true }
  }

  /**
   * Runs the first layout on one machine. On several it runs the one that moves the least, on as many workers as the query's
   * budget allows.
   * @param extracted All rows of tables that have been extracted already.
   */
  async #best(choices: Choices, extracted = new Map<Occurrence, Input>()): Promise<Placement> {
    const planning = this.#planning
    const { workers, tuning, budgetBytes } = planning
    const { occurrences } = this.#facts
    if (workers.overNetwork !== true)
      return await this.withOthers(await choices().find(Boolean)!.run(), [...extracted.values()])
    const widths = widthsOf(workers, bytesOfAll(occurrences)).slice(
      0,
      tuning.parts === undefined ? undefined : 1,
    )
    const widest = choices(widths[0]).filter(layout => layout !== undefined)
    // Filters come first: only what they leave has to be weighed.
    const readers = partsFor(bytesOfAll(occurrences), weightOfAll(occurrences), planning)
    const wholes = new Map(
      await Promise.all(
        occurrences.map(async each => {
          const mayBeCut = widest.some(({ cut }) => cut.includes(each.name))
          const ready = extracted.get(each) ?? (mayBeCut ? allOf(each, each.relation) : undefined)
          return [each, ready ?? (await this.entire(each, readers))] as const
        }),
      ),
    )
    const weigh = (layout: Layout): { layout: Layout; others: Input[]; bytes: number } => {
      const others = occurrences
        .filter(({ name }) => !layout.cut.includes(name))
        .map(each => this.#nearer(each, wholes.get(each)!, layout.peers))
      const bytes = others.reduce(
        (sum, each) => sum + broadcastBytes(each, layout.peers, workers),
        layout.bytes,
      )
      return { layout, others, bytes }
    }
    const plans = widths.values().flatMap((width, at) => {
      const weighed = (at === 0 ? widest : choices(width)).flatMap(layout => (layout ? [weigh(layout)] : []))
      // Ranges also spare later steps a shuffle.
      const isFirst = ({ layout }: { layout: Layout }): number => Number(layout.how === 'by range')
      return weighed.sort((a, b) => isFirst(b) - isFirst(a) || a.bytes - b.bytes)
    })
    const { layout, others } = firstAffordable(plans, occurrences.length > 1 ? budgetBytes : Infinity)
    return await this.withOthers(await layout.run(), others)
  }

  /** A filter may leave more to fetch than the peers lack of the Parquet files themselves. */
  #nearer(occurrence: Occurrence, whole: Input, peers: readonly string[]): Input {
    const { relation, columns } = occurrence
    // With fewer columns extracted, the query has lost the filter.
    if (relation.kind !== 'stored' || !relation.shares || whole.columns !== columns) return whole
    const { workers } = this.#planning
    const savedBytes = broadcastBytes(whole, peers, workers) - broadcastBytes(occurrence, peers, workers)
    return savedBytes > PART_BYTES.min && !this.#isTooLarge([occurrence])
      ? allOf(occurrence, relation)
      : whole
  }

  /** Gives every task all that it needs of the tables that are not cut. @param ready Those that are extracted already. */
  async withOthers(
    { how, key, parts, inputs, isTogether }: Cutting,
    ready: readonly Input[] = [],
  ): Promise<Placement> {
    const { cut = [], others = [] } = Object.groupBy(this.#facts.occurrences, ({ name }) =>
      inputs.some(input => input.name === name) ? 'cut' : 'others',
    )
    const entire = await Promise.all(
      others.map(
        async other => ready.find(({ name }) => name === other.name) ?? (await this.entire(other, parts)),
      ),
    )
    const titles = (some: readonly Occurrence[]): string => some.map(titleOf).join(', ')
    const what =
      titles(cut) +
      (key === undefined ? '' : ` by ${key}`) +
      (others.length === 0 ? '' : `, with all of ${titles(others)}`)
    return { how, what, parts, inputs: [...inputs, ...entire], isTogether }
  }

  /** All rows of a table that matter, in their order, for each of so many tasks. */
  async entire(occurrence: Occurrence, readers: number): Promise<Input> {
    if (!this.#extractor.isWorthIt(occurrence, readers)) return allOf(occurrence, occurrence.relation)
    const exchange = await this.#extractor.extract(occurrence, { by: 'nothing' }, { keepsOrder: true })
    return allExtracted(occurrence, exchange)
  }

  /** For every task to get all of them. */
  #isTooLarge(tables: readonly ReadTable[]): boolean {
    const planning = this.#planning
    return bytesOfAll(tables) > planning.tuning.broadcastBytes || exceedsTask(weightOfAll(tables), planning)
  }

  #sizesOf(keys: readonly Pick<Origin, 'occurrence'>[]): { parts: number; buckets: number } {
    const parts = partsOfKeys(keys, this.#planning)
    return { parts, buckets: bucketsFor(parts, weightOfKeys(keys), this.#planning) }
  }
}

function allExtracted({ name }: Occurrence, exchange: Exchange): Input {
  return allOf({ name, columns: exchange.columns }, exchange)
}

function titleOfKeys([driving]: Family): string {
  return driving?.keys.map(({ title }) => title).join(', ') ?? ''
}
