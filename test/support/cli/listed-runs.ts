import type { ListedRun } from '../../../src/cli/job/follow-run.ts'

export const RUN_ID = '1f0c9a2b3d4e/0'

type Attempt = ListedRun['submitted']['attempts'][number]

export function attemptOn(peer: string, end?: Omit<NonNullable<Attempt['end']>, 'atMs'>): Attempt {
  return { peer, startedMs: 1_000, ...(end !== undefined && { end: { ...end, atMs: 3_000 } }) }
}

/** A run as `mesh.jobs()` lists it. */
export function listedRun(status: ListedRun['status'], attempts: Attempt[], reason?: string): ListedRun {
  const program = { id: RUN_ID, file: 'nightly.ts', retries: 1, memoryBytes: 2 ** 30 }
  return {
    jobId: RUN_ID,
    name: 'nightly',
    requester: '',
    relay: '',
    status,
    startedMs: 0,
    ...(status !== 'running' && { endedMs: 3_000 }),
    ...(reason !== undefined && { reason }),
    submitted: { program, isScheduled: false, scheduledMs: 0, attempts },
  }
}
