import { heldBytes, heldOfTables, peersFor, peersHolding, type Held } from './steps/locality.ts'
import { bytesOf, bytesOfPieces, shareOf, weightOf, weightOfAll, type Exchange } from './steps/relation.ts'
import { replicaShares } from './steps/replica-shares.ts'
import { type Input, type Step } from './steps/step.ts'
import { fromOthers, narrowed, scanBytes, shuffleBytes, type Width } from './steps/traffic.ts'
import type { Extractor } from './extractor.ts'
import type { Facts } from './facts.ts'
import type { Family } from './keys/hash-keys.ts'
import { inputsByRange, rangesOf } from './keys/key-ranges.ts'
import { shuffled } from './keys/keyed-scan.ts'
import {
  bucketsFor,
  byKey,
  dealtOut,
  exceedsTask,
  hashCut,
  isLargeInput,
  largest,
  partsFor,
  type Planning,
} from './planning.ts'
import { isSameOrigin, type Occurrence, type Origin } from './scope.ts'

/** The tables of a SELECT that are cut, and the rows that each task gets of them. */
export interface Cutting extends Pick<Step, 'how' | 'parts' | 'inputs'> {
  /** What people are told that they are cut by. */
  key?: string
  /** Rows that are equal in the columns that were wished together are in one task. */
  isTogether: boolean
}

/** One way to cut tables. Nothing has run for it yet. */
export interface Layout {
  how: Step['how']
  /** Names of the tables that it cuts. */
  cut: string[]
  /** Where each task would run. */
  peers: string[]
  /** What the cut tables would move between peers. */
  bytes: number
  run(): Promise<Cutting>
}

/** A shuffle is worth scanning all replicas if it would move this part of the query's budget, and they save so much of that. */
const REPLICAS = { budgetShareMin: 0.7, savedMin: 1 / 6 } as const

/** Makes the layouts of one SELECT: for all of the mesh, or for the part of it that a `width` leaves. */
export class Layouts {
  readonly #facts: Facts
  readonly #extractor: Extractor
  readonly #planning: Planning

  constructor(facts: Facts, extractor: Extractor, planning: Planning) {
    this.#facts = facts
    this.#extractor = extractor
    this.#planning = planning
  }

  /** Each task gets a part of the table as it lies. */
  inPlace(driving: Occurrence, keepsOrder: boolean, width?: Width): Layout {
    const others = this.#facts.occurrences.filter(each => each !== driving)
    const planning = this.#on(width, others, driving)
    const { input, parts } = dealtOut(driving, driving.relation, planning, keepsOrder)
    const isTogether = parts === 1 && !exceedsTask(weightOf(driving.relation, driving.columns), planning)
    const peers = input.peers ?? peersHolding(heldOfTables(others), parts, planning.workers)
    return this.#scanning({ how: 'in place', parts, inputs: [input], isTogether }, peers)
  }

  /**
   * Undefined where no key has an order on disk that helps.
   * @param families Keys, each with its followers.
   * @param accepts Whether it will do to cut only the tables with these names.
   */
  byRange(
    families: readonly Origin[][],
    together: readonly Origin[],
    bytesMin: number,
    width?: Width,
    accepts: (cut: string[]) => boolean = () => true,
  ): Layout | undefined {
    const planning = this.#on(width, this.#facts.occurrences)
    const choices = families.flatMap(family => {
      const isTogether = this.isTogether(family, together)
      if (!planning.tuning.ranges || (family.length === 1 && !isTogether)) return []
      const ranges = rangesOf(
        largest(family, ({ occurrence }) => bytesOf(occurrence.relation, occurrence.columns))!,
        partsOfKeys(family, planning),
      )
      if (ranges === undefined) return []
      const all = inputsByRange(family, ranges, isTogether)
      // The ranges are those of the largest table. All rows of another one may lie in a few of them.
      const inputs = all.filter(input => isEven(input) || !isLargeInput(input, ranges.length, planning))
      if (inputs[0] !== all[0] || !accepts(inputs.map(({ name }) => name))) return []
      const bytes = inputs.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
      return bytes >= bytesMin && inputs.length > (isTogether ? 0 : 1)
        ? [{ key: family[0]!.column.name, inputs, bytes, isTogether, parts: ranges.length }]
        : []
    })
    const best = largest(choices, ({ bytes, isTogether }) => (isTogether ? 2 : 1) * bytes)
    if (best === undefined) return undefined
    const { key, inputs, isTogether, parts } = best
    const peers = peersFor(
      Array.from({ length: parts }, (_, part) => heldOfPart(inputs, part)),
      planning.workers,
    )
    return this.#scanning({ how: 'by range', key, parts, inputs, isTogether }, peers)
  }

  /**
   * Shuffles each table by the hash of its keys.
   * @param sizes Tasks and buckets on all of the mesh.
   * @param shrunk Tables that are in those buckets already.
   */
  byKey(
    keys: Family,
    told: Pick<Cutting, 'key' | 'isTogether'>,
    sizes: { parts: number; buckets: number },
    shrunk: ReadonlyMap<Occurrence, Exchange>,
    width?: Width,
  ): Layout {
    const { occurrences } = this.#facts
    const mesh = this.#planning.workers
    const planning = this.#on(width, occurrences)
    const isNarrow = planning.workers !== mesh
    const wanted = isNarrow ? partsOfKeys(keys, planning) : sizes.parts
    const buckets =
      isNarrow && shrunk.size === 0 ? bucketsFor(wanted, weightOfKeys(keys), planning) : sizes.buckets
    const parts = Math.min(wanted, buckets)
    const peers = peersHolding(heldOfTables(occurrences), parts, planning.workers)
    const plainBytes = keys.reduce((sum, { occurrence }) => sum + shuffleBytes(occurrence, mesh), 0)
    const mayUseReplicas =
      mesh.overNetwork === true && (isNarrow || plainBytes > REPLICAS.budgetShareMin * planning.budgetBytes)
    const tables = keys.map(member => {
      const { occurrence } = member
      const { relation, columns } = occurrence
      const cut = hashCut(
        member.keys.map(({ text }) => text),
        buckets,
        planning,
        false,
      )
      const ready = shrunk.get(occurrence)
      if (ready !== undefined) return { member, cut, bytes: fromOthers(ready.bytes, mesh) }
      const plain = { member, cut, bytes: shuffleBytes(occurrence, mesh) }
      // To parse text several times costs more than to send it.
      if (!mayUseReplicas || relation.kind !== 'stored' || relation.shares === undefined) return plain
      const share = shareOf(relation, columns)
      const shares = replicaShares(relation.pieces, cut, peers, mesh, share)
      const bytes = share * (shares?.movedBytes ?? Infinity)
      return bytes < (1 - REPLICAS.savedMin) * plain.bytes ? { member, cut, bytes, shares } : plain
    })
    const run = async (): Promise<Cutting> => {
      const exchanges = await Promise.all(
        tables.map(async table => {
          const { member, cut } = table
          const { occurrence } = member
          const shares = 'shares' in table ? table.shares : undefined
          const relation =
            shrunk.get(occurrence) ?? (await shuffled(member, cut, this.#extractor, this.#planning, shares))
          return { view: { name: occurrence.name, columns: relation.columns }, relation }
        }),
      )
      const keyed = byKey(exchanges, parts, planning)
      if (mesh.overNetwork !== true) return { ...keyed, ...told }
      // If the rows need more tasks, one for each bucket lets all buckets be read where they were planned to be.
      const aligned = keyed.parts === parts ? keyed : byKey(exchanges, buckets, planning)
      const readers = Array.from({ length: aligned.parts }, (_, task) => peers[task % parts]!)
      return { ...this.#at(readers, aligned), ...told }
    }
    return {
      how: 'by key',
      cut: keys.map(({ occurrence }) => occurrence.name),
      peers,
      bytes: tables.reduce((sum, { bytes }) => sum + bytes, 0),
      run,
    }
  }

  /** A follower that an outer join fills with NULL has that value in every task. */
  isTogether(family: readonly Origin[], together: readonly Origin[]): boolean {
    return family.some(
      key =>
        this.#facts.rows.linear.includes(key.occurrence) && together.some(each => isSameOrigin(each, key)),
    )
  }

  #scanning(cutting: Cutting, peers: string[]): Layout {
    const { how, inputs } = cutting
    return {
      how,
      cut: inputs.map(({ name }) => name),
      peers,
      bytes: inputs.reduce((sum, input) => sum + scanBytes(input, peers, this.#planning.workers), 0),
      run: async () => this.#at(peers, cutting),
    }
  }

  #at<Some extends Pick<Step, 'inputs'>>(peers: string[], some: Some): Some {
    if (this.#planning.workers.overNetwork !== true) return some
    return { ...some, inputs: some.inputs.map(input => ({ ...input, peers })) }
  }

  #on(width: Width | undefined, wanted: readonly Occurrence[], dealt?: Occurrence): Planning {
    const planning = this.#planning
    return width ? { ...planning, workers: narrowed(planning.workers, width, wanted, dealt) } : planning
  }
}

/** A task may get so many times its share of a table, or two of its pieces. */
const UNEVEN_MAX = 3

function isEven(input: Input): boolean {
  if (!('pieces' in input)) return true
  const { pieces, relation } = input
  const bytesMax = (UNEVEN_MAX / pieces.length) * bytesOfPieces(relation.pieces)
  return pieces.every(own => own.length <= 2 || bytesOfPieces(own) <= bytesMax)
}

function heldOfPart(inputs: readonly Input[], part: number): Held {
  const held: Held = new Map()
  for (const input of inputs)
    if ('pieces' in input) heldBytes(input.pieces[part]!, shareOf(input.relation, input.columns), held)
  return held
}

type Keys = readonly Pick<Origin, 'occurrence'>[]

export function bytesOfKeys(keys: Keys): number {
  return keys.reduce((sum, { occurrence }) => sum + bytesOf(occurrence.relation, occurrence.columns), 0)
}

export function weightOfKeys(keys: Keys): number {
  return weightOfAll(keys.map(({ occurrence }) => occurrence))
}

export function partsOfKeys(keys: Keys, planning: Planning): number {
  return partsFor(bytesOfKeys(keys), weightOfKeys(keys), planning)
}
