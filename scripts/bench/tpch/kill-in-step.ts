import type { Mesh } from '../../../src/node/index.ts'

/** Runs a query, and returns the duration of each step. A step is a job. */
export async function stepTimesMs(mesh: Mesh, query: () => Promise<unknown>): Promise<number[]> {
  const steps = new Map<string, number>()
  using _events = mesh.onJobEvent(({ type, jobId }) => {
    if (type === 'submitted') steps.set(jobId, performance.now())
    if (type === 'settled' && steps.has(jobId)) steps.set(jobId, performance.now() - steps.get(jobId)!)
  })
  await query()
  return [...steps.values()]
}

/** Runs a query, and calls `kill` some time into one of its steps, or at the end of that step if it is quicker. */
export async function killInStep<T>(
  mesh: Mesh,
  { step, afterMs, kill }: { step: number; afterMs: number; kill: () => void },
  query: () => Promise<T>,
): Promise<T> {
  const jobs: string[] = []
  const due = new AbortController()
  due.signal.addEventListener('abort', kill)
  using _events = mesh.onJobEvent(({ type, jobId }) => {
    if (type === 'submitted') jobs.push(jobId)
    if (jobId !== jobs[step]) return
    if (type === 'submitted') setTimeout(() => due.abort(), afterMs).unref()
    if (type === 'settled') due.abort()
  })
  const answer = await query()
  if (!due.signal.aborted) throw new Error(`nobody was killed: the query had no step ${step + 1}`)
  return answer
}
