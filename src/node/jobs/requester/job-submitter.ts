import type { z } from 'zod'
import { hasCode } from '../../../base/index.ts'
import { JOBS, submitJob } from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import type { JobCloser } from './job-closer.ts'
import { earlierProgress } from '../repeated-work.ts'
import type { VersionGate } from '../version-gate.ts'
import { takeResults, type OpenJob } from './open-job.ts'

/**
 * Sends a job's plan to the leader for `JobClient`, at the start and after each failover. It lists the partitions whose
 * results have arrived, so they are not computed again. The reply may already hold the results of a small job.
 */
export class JobSubmitter {
  readonly #gate: VersionGate
  readonly #access: MeshAccess
  readonly #session: string
  readonly #closer: JobCloser
  /** Package warnings already printed, so that each appears once. */
  readonly #warned = new Set<string>()

  constructor(access: MeshAccess, session: string, closer: JobCloser, gate: VersionGate) {
    this.#access = access
    this.#session = session
    this.#closer = closer
    this.#gate = gate
  }

  async submit(job: OpenJob): Promise<void> {
    const over = this.#closer.takeDeferred()
    const { term, warnings, ready } = await this.#sendPlan(job, {
      jobId: job.jobId,
      name: job.name,
      session: this.#session,
      planHash: job.planHash,
      meshVersion: job.meshVersion,
      requester: this.#access.requester(),
      accepted: job.results.accepted(),
      ...(job.hasEarlierResults && { hasEarlierResults: true }),
      ...job.report,
      ...job.subject,
      ...(job.callSite === undefined ? {} : { callSite: job.callSite }),
      ...(job.packages === undefined ? {} : { packages: job.packages }),
      ...(job.bundle === undefined ? {} : { bundle: job.bundle }),
      ...(over.length === 0 ? {} : { over }),
      ...(job.progress === undefined ? {} : { earlier: earlierProgress(job.progress) }),
    }).catch((error: unknown) => {
      for (const jobId of over) this.#closer.sendClose(jobId)
      throw error
    })
    if (ready !== undefined) {
      const taken = takeResults(job, ready)
      job.isSmall = !taken.includes(false) && job.results.accepted().length === job.partitions
    }
    job.term = Math.max(job.term, term)
    for (const warning of warnings ?? []) {
      if (this.#warned.has(warning)) continue
      this.#warned.add(warning)
      process.emitWarning(warning, 'ShoalWarning')
    }
  }

  /**
   * Sends a small plan at once. A large one waits until the mesh version supports it, and is first offered by hash if
   * the leader may already have it.
   */
  async #sendPlan(
    job: OpenJob,
    head: z.infer<typeof submitJob.request>,
  ): Promise<z.infer<typeof submitJob.reply>> {
    const { signal } = job.ended
    const send = () => this.#access.callLeader(submitJob, head, { body: job.plan, signal })
    if (job.plan.byteLength <= JOBS.inlinePlanBytes)
      return await this.#gate.send(job.meshVersion, { signal }, send)
    await this.#gate.admit(job.meshVersion, { signal })
    if (job.wasSent) {
      try {
        return await this.#access.callLeader(submitJob, head, { signal })
      } catch (error) {
        if (!hasCode(error, 'PLAN_INVALID')) throw error
      }
    }
    job.wasSent = true
    return await send()
  }
}
