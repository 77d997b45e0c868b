import { amountOf, amountOfSplits, evenly, type Amount, type Work } from './steps/cost-model.ts'
import { heldBytes, heldOfTables, peersFor, peersHolding, type BytesByPeer } from './steps/locality.ts'
import {
  bytesOf,
  bytesOfSplits,
  readFractionOf,
  weightOf,
  weightOfAll,
  type Exchange,
} from './steps/relation.ts'
import { assignToReplicas } from './steps/replica-assignment.ts'
import { type Input, type Step } from './steps/step.ts'
import { remoteBytes, narrowedMesh, scanBytes, shuffleBytes, type Parallelism } from './steps/traffic.ts'
import type { ScanPlanner } from './scan-planner.ts'
import type { QueryAnalysis } from './query-analysis.ts'
import type { CoPartitionGroup } from './keys/hash-keys.ts'
import { inputsByRange, rangesOf } from './keys/key-ranges.ts'
import { localInputsByRange } from './keys/local-ranges.ts'
import { shuffleByKeys, writtenByKeys } from './keys/shuffle-by-keys.ts'
import {
  bucketsFor,
  byKey,
  partitionInPlace,
  exceedsTask,
  hashCut,
  isLargeInput,
  largest,
  partsFor,
  type PlannerContext,
} from './planner-context.ts'
import { isSameOrigin, type TableOccurrence, type ColumnOrigin } from './scope.ts'

/**
 * The ways to divide the tables of a SELECT among tasks. For `FROM a JOIN b ON a.x = b.y`, each task runs that same join over:
 *
 *   in place: some row groups of a, and all of b
 *   by range: the row groups of a and of b that overlap one range of x, if both are stored in that order
 *   by key:   one bucket of a, shuffled by the hash of x, and the same bucket of b, shuffled by that of y
 *
 * Here a is the driving table, whose rows may be divided in any way. b.y follows a.x: a task needs only the rows of b
 * that match its own. A weight is an estimated size in memory.
 */

/** The partitioned tables of a SELECT, and each task's part of them. */
export interface PartitionedInputs extends Pick<Step, 'how' | 'parts' | 'inputs'> {
  /** The partitioning key, as shown by `explain()`. */
  key?: string
  /** Rows that agree in the requested `together` columns are co-located in one task. */
  isTogether: boolean
}

/** A candidate physical partitioning with its work. Nothing executes until `run`. */
export interface Layout extends Work, Pick<PartitionedInputs, 'isTogether'> {
  /** The names of the tables that it partitions. */
  partitioned: string[]
  run(): Promise<PartitionedInputs>
}

/** Each task has one range of keys, in their order. */
export interface RangeLayout extends Layout {
  /** The same tables in ranges that follow the replicas. Undefined where reading from another peer costs nothing. */
  onHolders(): Layout | undefined
}

/**
 * A shuffle lets every holder of a replica scan it and keep its own buckets, if the plain shuffle would use this fraction
 * of the network budget, and if that saves at least `savedMin` of the traffic.
 */
const REPLICAS = { budgetFractionMin: 0.7, savedMin: 1 / 6 } as const

/** Builds the candidate layouts of one SELECT, on the whole mesh or with reduced parallelism. */
export class Layouts {
  readonly #analysis: QueryAnalysis
  readonly #scanPlanner: ScanPlanner
  readonly #planning: PlannerContext

  constructor(analysis: QueryAnalysis, scanPlanner: ScanPlanner, planning: PlannerContext) {
    this.#analysis = analysis
    this.#scanPlanner = scanPlanner
    this.#planning = planning
  }

  /** Each task reads a part of the table as stored, without a shuffle. */
  inPlace(driving: TableOccurrence, keepsOrder: boolean, parallelism?: Parallelism): Layout {
    const others = this.#analysis.occurrences.filter(each => each !== driving)
    const planning = this.#planningFor(parallelism, others, driving)
    const { input, parts } = partitionInPlace(driving, driving.relation, planning, keepsOrder)
    // A single task has all groups, but if they may exceed its memory, they are better shuffled.
    const isTogether = parts === 1 && !exceedsTask(weightOf(driving.relation, driving.columns), planning)
    const peers = input.peers ?? peersHolding(heldOfTables(others), parts, planning.workers)
    return this.#scanning({ how: 'in place', parts, inputs: [input], isTogether }, peers)
  }

  /**
   * Partitions by key ranges without a shuffle. Undefined if the tables are not clustered by a useful key.
   * @param keyGroups Keys, each with its followers.
   * @param together Columns by any of which rows should preferably be co-located.
   * @param bytesMin The ranges must partition at least this much.
   * @param accepts Whether it suffices to partition only the named tables.
   */
  byRange(
    keyGroups: readonly ColumnOrigin[][],
    together: readonly ColumnOrigin[],
    bytesMin: number,
    parallelism?: Parallelism,
    accepts: (cut: string[]) => boolean = () => true,
  ): RangeLayout | undefined {
    const planning = this.#planningFor(parallelism, this.#analysis.occurrences)
    const choices = keyGroups.flatMap(joinGroup => {
      const isTogether = this.isTogether(joinGroup, together)
      if (!planning.tuning.ranges) return []
      // Ranges gain nothing over a plain scan unless they serve a join, or keep groups together.
      const tablesMin = isTogether ? 1 : 2
      if (joinGroup.length < tablesMin) return []
      const ranges = rangesOf(
        largest(joinGroup, ({ occurrence }) => bytesOf(occurrence.relation, occurrence.columns))!,
        partsOfKeys(joinGroup, planning),
      )
      if (ranges === undefined) return []
      const all = inputsByRange(joinGroup, ranges, isTogether)
      // The ranges come from the largest table, so another table may be skewed across them.
      const inputs = all.filter(input => isEven(input) || !isLargeInput(input, ranges.length, planning))
      // Followers can be divided only along with the driving table.
      if (inputs[0] !== all[0]) return []
      if (!accepts(inputs.map(({ name }) => name))) return []
      const bytes = inputs.reduce((sum, { relation, columns }) => sum + bytesOf(relation, columns), 0)
      const keys = joinGroup.filter(({ occurrence }) => inputs.some(({ name }) => name === occurrence.name))
      return bytes >= bytesMin && inputs.length >= tablesMin
        ? [{ keys, inputs, bytes, isTogether, parts: ranges.length }]
        : []
    })
    // Ranges that keep groups together count twice, because they also spare the shuffle of those groups.
    const best = largest(choices, ({ bytes, isTogether }) => (isTogether ? 2 : 1) * bytes)
    if (best === undefined) return undefined
    const { keys, inputs, isTogether, parts } = best
    const common = { how: 'by range', key: keys[0]!.column.name, isTogether } as const
    const peers = peersFor(
      Array.from({ length: parts }, (_, part) => heldOfPart(inputs, part)),
      planning.workers,
    )
    const onHolders = (): Layout | undefined => {
      const local = planning.workers.overNetwork && localInputsByRange(keys, best, planning.workers)
      if (!local) return undefined
      return this.#scanning({ ...common, parts: local.peers.length, inputs: local.inputs }, local.peers)
    }
    return { ...this.#scanning({ ...common, parts, inputs }, peers), onHolders }
  }

  /**
   * Shuffles each table by the hash of its keys.
   * @param sizes The task and bucket counts at full parallelism.
   * @param prescanned Tables that an earlier step has already filtered and written to those buckets.
   */
  byKey(
    keys: CoPartitionGroup,
    properties: Pick<PartitionedInputs, 'key' | 'isTogether'>,
    sizes: { parts: number; buckets: number },
    prescanned: ReadonlyMap<TableOccurrence, Exchange>,
    parallelism?: Parallelism,
  ): Layout {
    const bucketed = new Map(prescanned)
    for (const member of keys) {
      const written = writtenByKeys(member)
      if (written?.buckets === sizes.buckets) bucketed.set(member.occurrence, written.relation)
    }
    const { occurrences } = this.#analysis
    const mesh = this.#planning.workers
    const planning = this.#planningFor(parallelism, occurrences)
    const isNarrow = planning.workers !== mesh
    const wanted = isNarrow ? partsOfKeys(keys, planning) : sizes.parts
    const buckets =
      isNarrow && bucketed.size === 0 ? bucketsFor(wanted, weightOfKeys(keys), planning) : sizes.buckets
    const parts = Math.min(wanted, buckets)
    const peers = peersHolding(heldOfTables(occurrences), parts, planning.workers)
    const plainBytes = keys.reduce((sum, { occurrence }) => sum + shuffleBytes(occurrence, mesh), 0)
    const mayUseReplicas =
      mesh.overNetwork === true &&
      (isNarrow || plainBytes > REPLICAS.budgetFractionMin * planning.budgetBytes)
    const tables = keys.map(member => {
      const { occurrence } = member
      const { relation, columns } = occurrence
      const cut = hashCut(
        member.keys.map(({ text }) => text),
        buckets,
        planning,
        false,
      )
      const ready = bucketed.get(occurrence)
      if (ready !== undefined) return { member, cut, bytes: remoteBytes(ready.bytes, mesh) }
      const plain = { member, cut, bytes: shuffleBytes(occurrence, mesh) }
      // Parsing text several times costs more than sending it.
      if (!mayUseReplicas || relation.kind !== 'stored' || relation.columnFractions === undefined)
        return plain
      const fraction = readFractionOf(relation, columns)
      const assignment = assignToReplicas(relation.splits, cut, peers, mesh, fraction)
      const bytes = fraction * (assignment?.movedBytes ?? Infinity)
      return bytes < (1 - REPLICAS.savedMin) * plain.bytes ? { member, cut, bytes, assignment } : plain
    })
    const run = async (): Promise<PartitionedInputs> => {
      const exchanges = await Promise.all(
        tables.map(async table => {
          const { member, cut } = table
          const { occurrence } = member
          const assignment = 'assignment' in table ? table.assignment : undefined
          const relation =
            bucketed.get(occurrence) ??
            (await shuffleByKeys(member, cut, this.#scanPlanner, this.#planning, assignment))
          return { view: { name: occurrence.name, columns: relation.columns }, relation }
        }),
      )
      const keyed = byKey(exchanges, parts, planning)
      if (mesh.overNetwork !== true) return { ...keyed, ...properties }
      // If more tasks are needed, one task per bucket keeps every bucket on its planned peer.
      const aligned = keyed.parts === parts ? keyed : byKey(exchanges, buckets, planning)
      const readers = Array.from({ length: aligned.parts }, (_, task) => peers[task % parts]!)
      return { ...this.#runningOn(readers, aligned), ...properties }
    }
    return {
      partitioned: keys.map(({ occurrence }) => occurrence.name),
      isTogether: properties.isTogether,
      parts,
      peers,
      partitions: keys.map(({ occurrence }) => {
        const relation = bucketed.get(occurrence) ?? occurrence.relation
        return evenly(amountOf({ relation, columns: occurrence.columns }), parts)
      }),
      shuffled: keys.flatMap(({ occurrence }) => (bucketed.has(occurrence) ? [] : [amountOf(occurrence)])),
      movedBytes: tables.reduce((sum, { bytes }) => sum + bytes, 0),
      run,
    }
  }

  /** A key that an outer join may fill with NULL does not co-locate rows, because those NULLs appear in every task. */
  isTogether(joinGroup: readonly ColumnOrigin[], together: readonly ColumnOrigin[]): boolean {
    return joinGroup.some(
      key =>
        this.#analysis.rows.linear.includes(key.occurrence) && together.some(each => isSameOrigin(each, key)),
    )
  }

  #scanning(partitioned: PartitionedInputs, peers: string[]): Layout {
    const { inputs, isTogether, parts } = partitioned
    return {
      isTogether,
      parts,
      partitions: inputs.map(input => amountsOf(input, parts)),
      shuffled: [],
      partitioned: inputs.map(({ name }) => name),
      peers,
      movedBytes: inputs.reduce((sum, input) => sum + scanBytes(input, peers, this.#planning.workers), 0),
      run: async () => this.#runningOn(peers, partitioned),
    }
  }

  #runningOn<Some extends Pick<Step, 'inputs'>>(peers: string[], step: Some): Some {
    if (this.#planning.workers.overNetwork !== true) return step
    return { ...step, inputs: step.inputs.map(input => ({ ...input, peers })) }
  }

  #planningFor(
    parallelism: Parallelism | undefined,
    wanted: readonly TableOccurrence[],
    scanned?: TableOccurrence,
  ): PlannerContext {
    const planning = this.#planning
    return parallelism
      ? { ...planning, workers: narrowedMesh(planning.workers, parallelism, wanted, scanned) }
      : planning
  }
}

function amountsOf(input: Input, parts: number): Amount[] {
  if (!('splits' in input)) return evenly(amountOf(input), parts)
  return input.splits.map(ofTask => amountOfSplits(ofTask, input))
}

/** A task may get this multiple of an even share of a table, or two splits. */
const UNEVEN_MAX = 3

function isEven(input: Input): boolean {
  if (!('splits' in input)) return true
  const { splits, relation } = input
  const bytesMax = (UNEVEN_MAX / splits.length) * bytesOfSplits(relation.splits)
  return splits.every(ofTask => ofTask.length <= 2 || bytesOfSplits(ofTask) <= bytesMax)
}

function heldOfPart(inputs: readonly Input[], part: number): BytesByPeer {
  const held: BytesByPeer = new Map()
  for (const input of inputs)
    if ('splits' in input) heldBytes(input.splits[part]!, readFractionOf(input.relation, input.columns), held)
  return held
}

type Keys = readonly Pick<ColumnOrigin, 'occurrence'>[]

export function bytesOfKeys(keys: Keys): number {
  return keys.reduce((sum, { occurrence }) => sum + bytesOf(occurrence.relation, occurrence.columns), 0)
}

export function weightOfKeys(keys: Keys): number {
  return weightOfAll(keys.map(({ occurrence }) => occurrence))
}

export function partsOfKeys(keys: Keys, planning: PlannerContext): number {
  return partsFor(bytesOfKeys(keys), weightOfKeys(keys), planning)
}
