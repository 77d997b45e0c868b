import { hasCode } from '../../../base/errors.ts'
import { setBounded } from '../../../base/maps.ts'
import { raceAbort } from '../../../base/time/deadline.ts'
import { resultPartitions } from '../../lineage/requester.ts'
import { operatorAt, storedBy } from '../../plan/graph/calls.ts'
import type { PartialResult, RunOptions } from '../../plan/ports/job-runner.ts'
import type { NodeId, Plan, PlanNode } from '../../plan/plan.ts'

type Run = (plan: Plan) => AsyncIterable<PartialResult>

const REMEMBERED_MAX = 1_024

/** Runs the jobs that write or read stored copies (lineage/stored-copies.ts). */
export class CopyJobs {
  /** By the fingerprint of a copy: the end of the job that writes it. */
  readonly #writers = new Map<string, Promise<void>>()
  readonly #written = new Map<string, true>()
  /** The fingerprints of originals whose rows cannot be stored. */
  readonly #refused = new Map<string, true>()
  readonly #warn: (text: string) => void

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** Waits for other jobs that write its copies, because concurrent jobs do not share their map tasks. */
  async *run(plan: Plan, { signal, ordered }: RunOptions, run: Run): AsyncGenerator<PartialResult> {
    const copies = plan.nodes.flatMap(node => (originalOf(plan, node) === undefined ? [] : node.fingerprint))
    for (;;) {
      const writer = copies.map(copy => this.#writers.get(copy)).find(Boolean)
      if (writer === undefined) break
      await (signal === undefined ? writer : raceAbort(writer, signal))
    }
    // Nothing may wait for an ordered job, which lasts as long as the program's loop over it.
    const own = ordered ? [] : copies.filter(copy => !this.#written.has(copy))
    const ended = Promise.withResolvers<void>()
    for (const copy of own) this.#writers.set(copy, ended.promise)
    try {
      yield* this.#unlessRefused(plan, run)
      for (const copy of own) setBounded(this.#written, copy, true, REMEMBERED_MAX)
    } finally {
      for (const copy of own) this.#writers.delete(copy)
      ended.resolve()
    }
  }

  /**
   * Rows that stay in their stage may hold functions or instances of any class, which a copy cannot. A job that meets
   * such a row starts again without that copy, and computes the rows for each reader.
   */
  async *#unlessRefused(given: Plan, run: Run): AsyncGenerator<PartialResult> {
    const plan = withoutCopies(given, fingerprint => this.#refused.has(fingerprint)).plan
    const missing = new Set(resultPartitions(plan))
    try {
      for await (const partial of run(plan)) {
        missing.delete(partial.partition)
        yield partial
      }
    } catch (error) {
      if (!hasCode(error, 'VALUE_REFUSED')) throw error
      const { value } = error.details
      const copy = plan.nodes.find(node => originalOf(plan, node)?.fingerprint === value)
      if (copy === undefined) throw error
      setBounded(this.#refused, value, true, REMEMBERED_MAX)
      this.#warn(`the calls up to ${operatorAt(copy)} are repeated, because ${error.message}`)
      yield* this.#unlessRefused({ ...plan, only: [...missing] }, run)
    }
  }
}

export function hasCopies(plan: Plan): boolean {
  return plan.nodes.some(node => originalOf(plan, node) !== undefined)
}

/** The plan in which the readers of some copies read the originals, and those originals. */
export function withoutCopies(
  plan: Plan,
  isBypassed: (original: string) => boolean = () => true,
): { plan: Plan; originals: NodeId[] } {
  const originals: NodeId[] = []
  const nodes = plan.nodes.map(node => {
    const original = originalOf(plan, node)
    if (node.op !== 'steps' || original === undefined || !isBypassed(original.fingerprint)) return node
    originals.push(original.id)
    return { ...node, steps: [], parent: original.id }
  })
  return { plan: originals.length === 0 ? plan : { ...plan, nodes }, originals }
}

/** The node that `copy` is a stored copy of, if it is one. */
function originalOf({ nodes }: Plan, copy: PlanNode): { id: NodeId; fingerprint: string } | undefined {
  const shuffle = copy.op === 'steps' ? nodes[copy.parent] : undefined
  const pairs = shuffle?.op === 'shuffle' ? nodes[shuffle.parent] : undefined
  if (pairs?.op !== 'steps') return undefined
  const fingerprint = storedBy(pairs.steps[0])
  return fingerprint === undefined ? undefined : { id: pairs.parent, fingerprint }
}
