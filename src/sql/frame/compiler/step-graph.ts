import type { FrameSource, FrameStep } from './step.ts'

/** The steps of a DataFrame form a graph, in which several steps may read the same input. */

/** What a query reads in place of this step. Undefined if the query computes it. */
export function sourceOf(step: FrameStep): FrameSource | undefined {
  return step.cached ?? (step.op === 'source' ? step.source : undefined)
}

export function sourcesOf(last: FrameStep): FrameSource[] {
  const steps = [...readerCounts(last).keys()]
  return [...new Set(steps.flatMap(step => sourceOf(step) ?? []))]
}

/** The steps of a query, each with the number of its readers. */
export function readerCounts(last: FrameStep): Map<FrameStep, number> {
  const counts = new Map([[last, 1]])
  for (const step of counts.keys()) {
    if (sourceOf(step) !== undefined) continue
    for (const input of step.inputs) counts.set(input, (counts.get(input) ?? 0) + 1)
  }
  return counts
}

/** A copy of the steps, which later calls of `cache()` and `unpersist()` do not affect. */
export function snapshotOf(last: FrameStep): FrameStep {
  const copies = new Map(Array.from(readerCounts(last).keys(), step => [step, { ...step }]))
  for (const copy of copies.values()) copy.inputs = copy.inputs.map(input => copies.get(input) ?? input)
  return copies.get(last)!
}

/** The calls that a query computes, such as "where() at job.ts:12", each after its inputs. */
export function callsOf(last: FrameStep): string[] {
  const unlistedReaders = readerCounts(last)
  const ready = [last]
  const calls: string[] = []
  for (let step = ready.pop(); step !== undefined; step = ready.pop()) {
    calls.push(
      `${step.method}()${step.site === undefined ? '' : ` at ${step.site}`}${step.cached ? ', cached' : ''}`,
    )
    for (const input of sourceOf(step) === undefined ? step.inputs : []) {
      const readers = unlistedReaders.get(input)! - 1
      unlistedReaders.set(input, readers)
      if (readers === 0) ready.push(input)
    }
  }
  // One call may add several steps.
  return calls.reverse().filter((call, at) => call !== calls[at - 1])
}
