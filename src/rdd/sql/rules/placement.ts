import { bytesOf, weightOf, weightOfAll, type Exchange } from '../steps/relation.ts'
import { allOf, keyText, type Input, type Step, type View } from '../steps/step.ts'
import { Unproven } from '../syntax/unproven.ts'
import { sizeOf, titleOf, type Extractor } from './extractor.ts'
import type { Facts } from './facts.ts'
import { inputsByRange, rangesOf } from './key-ranges.ts'
import { bucketsFor, byKey, dealtOut, exceedsTask, hashCut, partsFor, type Planning } from './planning.ts'
import { isSameOrigin, type Occurrence, type Origin } from './scope.ts'

/** Which rows of which table each task of a SELECT gets. */
export interface Placement extends Pick<Step, 'how' | 'what' | 'parts' | 'inputs'> {
  /** Rows that are equal in the columns that were wished together are in one task. */
  isTogether: boolean
}

export interface Wishes {
  /** It helps when rows are in one task that are equal in any one of these. */
  together: readonly Origin[]
  keepsOrder: boolean
}

/** To write a byte into an exchange and read it there costs about as much as to read so many in place. */
const CUT_COST = 3
/** Below this part of `broadcastBytes`, no number of tasks makes a cut worth its steps. */
const CUT_SHARE_MIN = 1 / 16

/**
 * Places the tables of a SELECT. The largest one that it is linear in drives: each task gets a part of it. Tables that follow
 * a key of it may be cut alike; all others go to every task.
 */
export class Placer {
  readonly #facts: Facts
  readonly #extractor: Extractor
  readonly #planning: Planning

  constructor(facts: Facts, extractor: Extractor, planning: Planning) {
    this.#facts = facts
    this.#extractor = extractor
    this.#planning = planning
  }

  /** @throws Unproven */
  async place(wishes: Wishes): Promise<Placement> {
    const { linear, pairs } = this.#facts.rows
    const driving = largest(linear, sizeOf)
    const pair = largest(pairs, bytesOfAll)
    if (pair !== undefined && (driving === undefined || bytesOfAll(pair) > sizeOf(driving)))
      return await this.byHash(
        new Map(pair.map(({ occurrence, column }) => [occurrence, [keyText(column)]])),
        pair[0].column.name,
        false,
      )
    if (driving === undefined) throw new Unproven('its rows depend on all rows of each table')
    const families = driving.columns.map(column => this.#facts.followersOf({ occurrence: driving, column }))
    const family = largest(families, bytesOfAll)!
    // Ranges are taken unless they leave most of what a hash could cut to every task.
    return (
      (await this.byRange(families, wishes.together, bytesOfAll(family) / 2)) ??
      (await this.#bySize(family, wishes))
    )
  }

  /** Undefined where no key has an order on disk that helps. @param families Keys, each with its followers. */
  async byRange(
    families: readonly Origin[][],
    together: readonly Origin[],
    bytesMin: number,
    ready: readonly Input[] = [],
  ): Promise<Placement | undefined> {
    const choices = families.flatMap(family => {
      const isTogether = this.#isTogether(family, together)
      if (!this.#planning.tuning.ranges || (family.length === 1 && !isTogether)) return []
      const ranges = rangesOf(
        largest(family, ({ occurrence }) => sizeOf(occurrence))!,
        this.#partsFor(family),
      )
      if (ranges === undefined) return []
      const inputs = inputsByRange(family, ranges, isTogether)
      const bytes = inputs.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
      return bytes >= bytesMin && inputs.length > (isTogether ? 0 : 1)
        ? [{ key: family[0]!.column.name, inputs, bytes, isTogether, parts: ranges.length }]
        : []
    })
    const best = largest(choices, ({ bytes, isTogether }) => (isTogether ? 2 : 1) * bytes)
    return best && (await this.withOthers({ how: 'by range', ...best }, ready))
  }

  /** Cuts each of these tables by the hash of its expressions. @param key What people are told that they are. */
  async byHash(
    keys: ReadonlyMap<Occurrence, string[]>,
    key: string,
    isTogether: boolean,
  ): Promise<Placement> {
    const planning = this.#planning
    const tables = [...keys.keys()].map(occurrence => ({ occurrence }))
    const parts = this.#partsFor(tables)
    const buckets = bucketsFor(parts, weightOfTables(tables), planning)
    const exchanges = await Promise.all(
      [...keys].map(async ([occurrence, texts]) =>
        extracted(
          occurrence,
          await this.#extractor.extract(occurrence, hashCut(texts, buckets, planning, false)),
        ),
      ),
    )
    return await this.withOthers({ ...byKey(exchanges, parts, planning), key, isTogether })
  }

  /** Shrinks the followers first. What is left of them decides whether the driving table can stay in place. */
  async #bySize(family: readonly Origin[], { together, keepsOrder }: Wishes): Promise<Placement> {
    const planning = this.#planning
    const { broadcastBytes, wholeBytes } = planning.tuning
    const [key, ...followers] = family
    const driving = key!.occurrence
    const parts = this.#partsFor(family)
    const buckets = bucketsFor(parts, weightOfTables(family), planning)
    const isWorthCut = (tables: readonly Pick<Occurrence, 'relation' | 'columns'>[]): boolean => {
      const bytes = tables.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
      return (
        bytes > broadcastBytes ||
        exceedsTask(weightOfAll(tables), planning) ||
        (bytes > CUT_SHARE_MIN * broadcastBytes && bytes * (parts - 1) > CUT_COST * (bytes + sizeOf(driving)))
      )
    }
    const cut = ({ occurrence, column }: Origin, mayBeFew: boolean): Promise<Exchange> =>
      this.#extractor.extract(occurrence, hashCut([keyText(column)], buckets, planning, mayBeFew))
    const large = isWorthCut(followers.map(({ occurrence }) => occurrence))
      ? followers.filter(
          ({ occurrence }) =>
            sizeOf(occurrence) * parts >= wholeBytes || exceedsTask(weightOfAll([occurrence]), planning),
        )
      : []
    const shrunk = await Promise.all(
      large.map(async each =>
        this.#extractor.isWorthIt(each.occurrence, parts) ? await cut(each, true) : undefined,
      ),
    )
    if (
      isWorthCut(
        large.map(({ occurrence: { relation, columns } }, index) => ({
          relation: shrunk[index] ?? relation,
          columns,
        })),
      )
    ) {
      const exchanges = await Promise.all(
        [...large, key!].map(async (each, index) =>
          extracted(each.occurrence, shrunk[index] ?? (await cut(each, false))),
        ),
      )
      return await this.withOthers({
        ...byKey(exchanges, parts, planning),
        key: key!.column.name,
        isTogether: this.#isTogether(family, together),
      })
    }
    const ready = shrunk.flatMap((exchange, index) =>
      exchange === undefined ? [] : [allExtracted(large[index]!.occurrence, exchange)],
    )
    const ranged = await this.byRange(
      together.filter(each => each.occurrence === driving).map(each => [each]),
      together,
      0,
      ready,
    )
    if (ranged !== undefined) return ranged
    const dealt = dealtOut(driving, driving.relation, planning, keepsOrder)
    const isTogether =
      dealt.parts === 1 && !exceedsTask(weightOf(driving.relation, driving.columns), planning)
    return await this.withOthers(
      { how: 'in place', parts: dealt.parts, inputs: [dealt.input], isTogether },
      ready,
    )
  }

  /** Gives every task all that it needs of the tables that are not cut. @param ready Those that are extracted already. */
  async withOthers(
    { how, key, parts, inputs, isTogether }: Omit<Placement, 'what'> & { key?: string },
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
    return allExtracted(occurrence, await this.#extractor.extract(occurrence, { by: 'nothing' }, true))
  }

  /** A follower that an outer join fills with NULL has that value in every task. */
  #isTogether(family: readonly Origin[], together: readonly Origin[]): boolean {
    return family.some(
      key =>
        this.#facts.rows.linear.includes(key.occurrence) && together.some(each => isSameOrigin(each, key)),
    )
  }

  #partsFor(some: readonly Pick<Origin, 'occurrence'>[]): number {
    return partsFor(bytesOfAll(some), weightOfTables(some), this.#planning)
  }
}

function extracted({ name }: Occurrence, relation: Exchange): { view: View; relation: Exchange } {
  return { view: { name, columns: relation.columns }, relation }
}

function allExtracted({ name }: Occurrence, exchange: Exchange): Input {
  return allOf({ name, columns: exchange.columns }, exchange)
}

function weightOfTables(some: readonly Pick<Origin, 'occurrence'>[]): number {
  return weightOfAll(some.map(({ occurrence }) => occurrence))
}

function bytesOfAll(some: readonly Pick<Origin, 'occurrence'>[]): number {
  return some.reduce((sum, { occurrence }) => sum + sizeOf(occurrence), 0)
}

/** The first one, of several that are as large. */
export function largest<T>(items: readonly T[], measure: (item: T) => number): T | undefined {
  const sizes = items.map(measure)
  return items[sizes.indexOf(Math.max(...sizes))]
}
