import { setBounded } from '../../../base/maps.ts'
import { isGenerator, mayWait } from '../../../closure/index.ts'
import { callsFingerprint, isCalling, operatorAt } from '../../plan/graph/calls.ts'
import type { JobRunner, PartialResult, RunOptions } from '../../plan/ports/job-runner.ts'
import { closureRefs, parentIds } from '../../plan/graph/plan-graph.ts'
import type { NodeId, Plan } from '../../plan/plan.ts'
import { callTimesIn } from '../../shared/call-times.ts'
import type { SharedVariables } from '../../shared/shared-variables.ts'
import { pendingWork, type NodeWork } from './pending-work.ts'

/**
 * Calls are slow if they take `meanMs` on average and `totalMs` in all. A function that only computes needs `pureTotalMs`,
 * because a single pause of its worker counts towards all calls in flight.
 */
const SLOW = { meanMs: 2, totalMs: 200, pureTotalMs: 2_000 } as const
/** Forgetting an entry costs at most a warning too few or too many. */
const REMEMBERED_MAX = 4_096

const REMEDIES = {
  attached: `call cache() on its result before the first action, or persist('MEMORY_AND_DISK') if that is large`,
  detached: 'call checkpoint(path) on its result first, which a detached job can read',
} as const

/** The calls that earlier jobs have made for one node. */
interface History {
  /** Those that a job has computed to their end. */
  partitions: Set<number>
  /** Absent if no task has reported any, as those that run for a detached job. */
  times?: { calls: number; totalMs: number }
}

/** Warns before a job repeats slow calls or makes all calls for a preview. */
export class CallWarnings {
  readonly #variables: SharedVariables
  /** These two are by fingerprint. */
  readonly #histories = new Map<string, History>()
  readonly #stored = new Map<string, Set<number>>()
  /** An operator in a loop gets each warning once. */
  readonly #topics = new Map<string, true>()

  constructor(variables: SharedVariables) {
    this.#variables = variables
  }

  async *run(plan: Plan, options: RunOptions, run: JobRunner['run']): AsyncGenerator<PartialResult> {
    const work = pendingWork(plan, this.#stored)
    const calling = work.filter(({ id }) => isCalling(plan.nodes[id]!))
    for (const each of calling) {
      if (options.labels?.isPreview === true) this.#warnOfPreview(plan, each.id)
      this.#warnOfRepeat(plan, each, REMEDIES.attached)
    }
    const record = (updates: Uint8Array | undefined): void => this.#recordTimes(plan, calling, updates)
    using _maps = this.#variables.watchMapUpdates(record)
    for await (const partial of run(plan, options)) {
      record(partial.updates)
      yield partial
    }
    this.#recordWork(plan, work)
  }

  /** A detached job shares no cache or shuffle with its program. @param readTwice It computes these nodes for each reader. */
  beforeDetaching(plan: Plan, readTwice: readonly NodeId[]): void {
    if (!plan.nodes.some(isCalling)) return
    for (const work of pendingWork(plan, new Map())) this.#warnOfRepeat(plan, work, REMEDIES.detached)
    const repeated = new Set(readTwice)
    for (const id of repeated) {
      const node = plan.nodes[id]!
      if (node.op !== 'shuffle') for (const parent of parentIds(node)) repeated.add(parent)
      if (!isCalling(node) || !isSlow(plan, id, this.#histories.get(node.fingerprint))) continue
      const operator = operatorAt(node)
      this.warnOnce(
        `repeat ${operator}`,
        `a detached job calls ${operator} again for each branch that reads its rows: to make each call only once, ${REMEDIES.detached}`,
      )
    }
  }

  /** These partitions are no longer cached. */
  forget(fingerprints: readonly string[]): void {
    for (const fingerprint of fingerprints) this.#stored.delete(fingerprint)
  }

  #warnOfRepeat(plan: Plan, { id, partitions }: NodeWork, remedy: string): void {
    const history = this.#histories.get(callsFingerprint(plan.nodes[id]!))
    if (history === undefined || !partitions.values().some(each => history.partitions.has(each))) return
    if (!isSlow(plan, id, history)) return
    const operator = operatorAt(plan.nodes[id]!)
    this.warnOnce(
      `repeat ${operator}`,
      `${operator} is about to repeat the calls that an earlier job has made: to make each only once, ${remedy}`,
    )
  }

  #warnOfPreview(plan: Plan, id: NodeId): void {
    if (!isSlow(plan, id, this.#histories.get(plan.nodes[id]!.fingerprint), 0)) return
    const operator = operatorAt(plan.nodes[id]!)
    this.warnOnce(
      `preview ${operator}`,
      `${operator} is about to be called for all rows, because a query computes its whole RDD, even to show a few rows or its plan: ` +
        `to make few calls, use await rdd.take(3), or mesh.parallelize(await rdd.take(3)).toDF()`,
    )
  }

  warnOnce(topic: string, text: string): void {
    if (this.#topics.has(topic)) return
    setBounded(this.#topics, topic, true, REMEMBERED_MAX)
    this.#variables.warn(text)
  }

  /** A task times the calls of all its operators together. */
  #recordTimes({ nodes }: Plan, calling: readonly NodeWork[], updates: Uint8Array | undefined): void {
    const times = callTimesIn(updates)
    if (times === undefined) return
    for (const { id, roots } of calling) {
      if (!roots.values().some(root => nodes[root]!.fingerprint === times.root)) continue
      const history = this.#historyOf(callsFingerprint(nodes[id]!))
      const { calls = 0, totalMs = 0 } = history.times ?? {}
      history.times = { calls: calls + times.calls, totalMs: totalMs + times.totalMs }
    }
  }

  #recordWork({ nodes, action }: Plan, work: readonly NodeWork[]): void {
    for (const { id, partitions, roots } of work) {
      const node = nodes[id]!
      if (node.cached || node.op === 'shuffle') {
        const all = new Set([...partitions, ...(this.#stored.get(node.fingerprint) ?? [])])
        setBounded(this.#stored, node.fingerprint, all, REMEMBERED_MAX)
      }
      // The tasks of a `take` stop early, so a later action repeats only a few of their calls.
      const stopsEarly = action.kind === 'take' && roots.size === 1 && roots.has(nodes.length - 1)
      if (!isCalling(node) || stopsEarly) continue
      for (const partition of partitions) this.#historyOf(callsFingerprint(node)).partitions.add(partition)
    }
  }

  #historyOf(fingerprint: string): History {
    const history = this.#histories.get(fingerprint) ?? { partitions: new Set() }
    setBounded(this.#histories, fingerprint, history, REMEMBERED_MAX)
    return history
  }
}

/** Without times, only the function's code can tell. @param totalMsMin Less is not worth a warning. */
function isSlow(
  { nodes, closures }: Plan,
  id: NodeId,
  history: History | undefined,
  totalMsMin: number = SLOW.totalMs,
): boolean {
  const fns = closureRefs(nodes[id]).map(ref => closures[ref.id]!)
  if (history?.times === undefined || fns.some(isGenerator)) return fns.some(mayWait)
  const { calls, totalMs } = history.times
  if (totalMs <= totalMsMin || totalMs < SLOW.meanMs * calls) return false
  return totalMs >= SLOW.pureTotalMs || fns.some(mayWait)
}
