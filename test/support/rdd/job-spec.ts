import type { Stage } from '../../../src/rdd/plan/task.ts'
import type { JobSpec } from '../../../src/rdd/scheduler/scheduler-types.ts'

interface JobShape {
  jobId?: string
  session?: string
  /** Partitions of each stage: each but the last writes a shuffle that the next one reads. */
  stages: number[]
  preferred?: JobSpec['preferred']
  cachedAt?: JobSpec['cachedAt']
  fillsCache?: boolean
  runsOnce?: number[]
  accepted?: number[]
}

/** A chain of stages. Shuffle node of stage s is s · 2 + 1; its key is the same for every job of the session. */
export function jobOf(shape: JobShape): JobSpec {
  const { jobId = 's/1', session = 's', preferred = {}, cachedAt = {}, accepted = [] } = shape
  const { fillsCache = false, runsOnce = [] } = shape
  const last = shape.stages.length - 1
  const shuffles: JobSpec['shuffles'] = {}
  const stages = shape.stages.map((count, id): Stage => {
    const node = id * 2 + 1
    if (id < last) shuffles[node] = { key: `${session}/shuffle${node}`, maps: count }
    return {
      id,
      root: id * 2,
      sink: id < last ? { kind: 'shuffle', node } : { kind: 'result' },
      partitions: Array.from({ length: count }, (_, partition) => partition),
      parents: id > 0 ? [id - 1] : [],
      reads: id > 0 ? [node - 2] : [],
    }
  })
  const requester = { client: 'client', relay: 'relay', epoch: 0 }
  return {
    jobId,
    name: 'job',
    session,
    requester,
    stages,
    shuffles,
    preferred,
    cachedAt,
    fillsCache,
    runsOnce,
    holders: {},
    accepted,
  }
}
