import { bytesOf, type Exchange } from '../steps/relation.ts'
import { allOf, bucketOf, keyText, type Input, type Step } from '../steps/step.ts'
import { BUCKETS_MAX } from '../steps/tuning.ts'
import { Unproven } from '../syntax/unproven.ts'
import { sizeOf, titleOf, type Extractor } from './extractor.ts'
import type { Facts } from './facts.ts'
import { inputsByRange, rangesOf } from './key-ranges.ts'
import { dealtOut, hashCut, partsFor, type Planning } from './planning.ts'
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
    return best && (await this.#withOthers({ how: 'by range', ...best }, ready))
  }

  /** Cuts each of these tables by the hash of its expressions. @param key What people are told that they are. */
  async byHash(
    keys: ReadonlyMap<Occurrence, string[]>,
    key: string,
    isTogether: boolean,
  ): Promise<Placement> {
    const parts = Math.min(BUCKETS_MAX, this.#partsFor([...keys.keys()].map(occurrence => ({ occurrence }))))
    const inputs = await Promise.all(
      [...keys].map(async ([occurrence, texts]) =>
        viewOf(
          bucketOf,
          occurrence,
          await this.#extractor.extract(occurrence, hashCut(texts, parts, this.#planning, false)),
        ),
      ),
    )
    return await this.#withOthers({ how: 'by key', key, parts, inputs, isTogether })
  }

  /** Shrinks the followers first. What is left of them decides whether the driving table can stay in place. */
  async #bySize(family: readonly Origin[], { together, keepsOrder }: Wishes): Promise<Placement> {
    const planning = this.#planning
    const { broadcastBytes, wholeBytes } = planning.tuning
    const [key, ...followers] = family
    const driving = key!.occurrence
    const parts = Math.min(BUCKETS_MAX, this.#partsFor(family))
    const isWorthCut = (bytes: number): boolean =>
      bytes > broadcastBytes ||
      (bytes > CUT_SHARE_MIN * broadcastBytes && bytes * (parts - 1) > CUT_COST * (bytes + sizeOf(driving)))
    const cut = ({ occurrence, column }: Origin, mayBeFew: boolean): Promise<Exchange> =>
      this.#extractor.extract(occurrence, hashCut([keyText(column)], parts, planning, mayBeFew))
    const large = isWorthCut(bytesOfAll(followers))
      ? followers.filter(({ occurrence }) => sizeOf(occurrence) * parts >= wholeBytes)
      : []
    const shrunk = await Promise.all(
      large.map(async each =>
        this.#extractor.isWorthIt(each.occurrence, parts) ? await cut(each, true) : undefined,
      ),
    )
    if (
      isWorthCut(
        large.reduce((sum, { occurrence }, index) => sum + (shrunk[index]?.bytes ?? sizeOf(occurrence)), 0),
      )
    ) {
      const inputs = await Promise.all(
        [...large, key!].map(async (each, index) =>
          viewOf(bucketOf, each.occurrence, shrunk[index] ?? (await cut(each, false))),
        ),
      )
      return await this.#withOthers({
        how: 'by key',
        key: key!.column.name,
        parts,
        inputs,
        isTogether: this.#isTogether(family, together),
      })
    }
    const ready = shrunk.flatMap((exchange, index) =>
      exchange === undefined ? [] : [viewOf(allOf, large[index]!.occurrence, exchange)],
    )
    const ranged = await this.byRange(
      together.filter(each => each.occurrence === driving).map(each => [each]),
      together,
      0,
      ready,
    )
    if (ranged !== undefined) return ranged
    const dealt = dealtOut(driving, driving.relation, planning, keepsOrder)
    return await this.#withOthers(
      { how: 'in place', parts: dealt.parts, inputs: [dealt.input], isTogether: dealt.parts === 1 },
      ready,
    )
  }

  /** Gives every task all that it needs of the tables that are not cut. @param ready Those that are extracted already. */
  async #withOthers(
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
    return viewOf(allOf, occurrence, await this.#extractor.extract(occurrence, { by: 'nothing' }, true))
  }

  /** A follower that an outer join fills with NULL has that value in every task. */
  #isTogether(family: readonly Origin[], together: readonly Origin[]): boolean {
    return family.some(
      key =>
        this.#facts.rows.linear.includes(key.occurrence) && together.some(each => isSameOrigin(each, key)),
    )
  }

  #partsFor(some: readonly Pick<Origin, 'occurrence'>[]): number {
    return partsFor(bytesOfAll(some), this.#planning)
  }
}

function viewOf(read: typeof bucketOf, { name }: Occurrence, exchange: Exchange): Input {
  return read({ name, columns: exchange.columns }, exchange)
}

function bytesOfAll(some: readonly Pick<Origin, 'occurrence'>[]): number {
  return some.reduce((sum, { occurrence }) => sum + sizeOf(occurrence), 0)
}

/** The first one, of several that are as large. */
export function largest<T>(items: readonly T[], measure: (item: T) => number): T | undefined {
  const sizes = items.map(measure)
  return items[sizes.indexOf(Math.max(...sizes))]
}
