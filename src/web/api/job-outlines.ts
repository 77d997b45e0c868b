import { setImmediate } from 'node:timers/promises'
import { JobViewer, type JobListing, type JobView } from '../../node/control.ts'
import type { Mesh } from '../../node/index.ts'
import type { JobOutline, ListedJob } from './api-types.ts'
import { PAGE } from './config.ts'

/** Summarizes the latest jobs for the job list. It reads each job's events once, and caches only the outline. */
export class JobOutlines {
  readonly #mesh: Mesh
  readonly #reading = new Map<string, JobViewer>()
  readonly #read = new Map<string, JobOutline>()

  constructor(mesh: Mesh) {
    this.#mesh = mesh
  }

  /** Attaches the outlines available so far, and reads missing ones in the background until the signal aborts. */
  add(jobs: readonly JobListing[], signal: AbortSignal): ListedJob[] {
    const listed = new Set(jobs.map(({ jobId }) => jobId))
    for (const jobId of this.#read.keys()) if (!listed.has(jobId)) this.#read.delete(jobId)
    const wanted = jobs
      .filter(({ startedMs, endedMs = Date.now() }) => endedMs - startedMs >= PAGE.outlineMinMs)
      .filter(({ submitted }) => submitted === undefined)
      .reverse()
      .sort((a, b) => Number(b.status === 'running') - Number(a.status === 'running'))
    for (const { jobId, status } of wanted.slice(0, PAGE.outlinesMax)) {
      // It has been resumed.
      if (status === 'running') this.#read.delete(jobId)
      const isKnown = this.#read.has(jobId) || this.#reading.has(jobId)
      // One slot is reserved for finished jobs, which long-running ones would otherwise starve.
      const limit = PAGE.outlinesAtOnce - (status === 'running' ? 1 : 0)
      if (!isKnown && this.#reading.size < limit) void this.#follow(jobId, status === 'running', signal)
    }
    return jobs.map(job => {
      const viewer = this.#reading.get(job.jobId)
      const outline = viewer === undefined ? this.#read.get(job.jobId) : outlineOf(viewer.view())
      return outline === undefined || outline.stages.length === 0 ? job : { ...job, outline }
    })
  }

  async #follow(jobId: string, follow: boolean, signal: AbortSignal): Promise<void> {
    const viewer = new JobViewer(jobId)
    this.#reading.set(jobId, viewer)
    try {
      for await (const event of this.#mesh.jobEvents(jobId, { follow, signal })) {
        viewer.add(event)
        if (event.seq % PAGE.eventsAtOnce === 0) await setImmediate()
      }
    } catch {
      // Outlines are optional. The job's own view reports the error.
    }
    this.#reading.delete(jobId)
    if (!signal.aborted) this.#read.set(jobId, outlineOf(viewer.view()))
  }
}

function outlineOf({ stages, peers }: JobView): JobOutline {
  const needed = stages.filter(({ state }) => state !== 'skipped')
  return {
    // Skipped tasks count as done, as in the record of a job that has ended.
    tasks: stages.reduce((sum, { tasks }) => sum + tasks, 0),
    done: stages.reduce((sum, { state, tasks, done }) => sum + (state === 'skipped' ? tasks : done), 0),
    peersLost: peers.filter(({ isGone }) => isGone).length,
    stages: needed.flatMap(({ id, state, startedMs, durationMs }) =>
      startedMs === undefined ? [] : { id, startedMs, ...(state !== 'running' && { durationMs }) },
    ),
  }
}
