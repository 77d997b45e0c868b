import { setBounded } from '../../base/maps.ts'
import { JOBS } from '../config.ts'
import { invalid } from '../lineage/arguments.ts'
import { operatorAt } from '../plan/graph/calls.ts'
import type { JobRunner, PartialResult } from '../plan/ports/job-runner.ts'
import { parentIds } from '../plan/graph/plan-graph.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { cacheLevelOf, StorageLevel } from '../plan/storage-level.ts'
import { mostPaths, mostReads } from '../plan/task-reads.ts'

/** A plan with at most this many paths to a node is not examined further. */
const PATHS_IGNORED = 16
/** A warning is due if one task makes this many reads for each partition of the whole plan. */
const READS_PER_PARTITION_WARNED = 100
const REMEMBERED_MAX = 65_536

const CAUSE =
  'A task computes an uncached RDD once for each use, so a loop that uses its state twice, as in ' +
  'x.join(x.mapValues(f)), doubles the work with each iteration. Call cache() on the state in each iteration, and ' +
  'unpersist it only after an action on the next state'

/** Guards the jobs of a context against lineages whose tasks take exponential time (plan/task-reads.ts). */
export class RepeatedReads {
  /** The fingerprints of the caches and shuffles of the latest jobs that have not failed. */
  readonly #computed = new Map<string, true>()
  readonly #runner: JobRunner
  readonly #warn: (text: string) => void
  #hasWarned = false

  constructor(runner: JobRunner, warn: (text: string) => void) {
    this.#runner = runner
    this.#warn = warn
  }

  /** Runs the `checked` plan, and releases the caches that were added to it. */
  async *run(
    plan: Plan,
    run: (checked: Plan) => AsyncIterable<PartialResult>,
  ): AsyncGenerator<PartialResult> {
    const checked = this.checked(plan)
    let hasFailed = false
    try {
      yield* run(checked)
    } catch (error) {
      hasFailed = true
      throw error
    } finally {
      for (const { fingerprint } of hasFailed ? [] : checked.nodes.filter(isKept))
        setBounded(this.#computed, fingerprint, true, REMEMBERED_MAX)
      const added = checked.nodes.filter((node, id) => node !== plan.nodes[id])
      if (added.length > 0) this.#runner.forget(added.map(({ fingerprint }) => fingerprint))
    }
  }

  /** The plan to run in place of this one. @throws PLAN_INVALID if a task would not end in reasonable time */
  checked(plan: Plan): Plan {
    if (mostPaths(plan) <= PATHS_IGNORED) return plan
    const partitions = plan.nodes.reduce((sum, node) => sum + node.partitions, 0)
    if (partitions > JOBS.planPartitionsMax)
      throw invalid(
        `the RDDs of this lineage have ${partitions} partitions together, but ${JOBS.planPartitionsMax} are the most: ` +
          `use fewer partitions, or truncate the lineage earlier with checkpoint()`,
      )
    const { count, root } = mostReads(plan, node => this.#isStored(node))
    const problem = `a task of ${operatorAt(plan.nodes[root]!)} would read its input partitions ${count} times`
    if (count > JOBS.taskReadsMax) throw invalid(`${problem}, but ${JOBS.taskReadsMax} is the most. ${CAUSE}`)
    if (count > READS_PER_PARTITION_WARNED * partitions && !this.#hasWarned) {
      this.#hasWarned = true
      this.#warn(`${problem}. ${CAUSE}`)
    }
    return this.#withFormerCaches(plan)
  }

  /**
   * A loop that unpersists each state once the next is cached leaves an uncached lineage, which a task needs only if a
   * partition is lost. To keep that from taking exponential time, the former states are cached again during the job.
   */
  #withFormerCaches(plan: Plan): Plan {
    const { nodes } = plan
    const needed = new Set([nodes.length - 1])
    for (const id of needed)
      if (!this.#isStored(nodes[id]!)) for (const parent of parentIds(nodes[id]!)) needed.add(parent)
    const level = cacheLevelOf(StorageLevel.MEMORY_AND_DISK)
    const isFormerCache = (node: PlanNode): boolean => !isKept(node) && this.#computed.has(node.fingerprint)
    return {
      ...plan,
      nodes: nodes.map((node, id) =>
        !needed.has(id) && isFormerCache(node) ? { ...node, cached: true, level } : node,
      ),
    }
  }

  /** Whether an earlier job has cached the node. */
  isCached(node: PlanNode): boolean {
    return node.cached && this.#isStored(node)
  }

  #isStored(node: PlanNode): boolean {
    return isKept(node) && this.#computed.has(node.fingerprint)
  }
}

/** Whether the node's partitions outlast their job. */
function isKept({ cached, op }: PlanNode): boolean {
  return cached || op === 'shuffle'
}
