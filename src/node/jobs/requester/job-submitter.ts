import type { z } from 'zod'
import { hasCode } from '../../../base/index.ts'
import { JOBS, submitJob } from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import type { JobCloser } from './job-closer.ts'
import { earlierProgress } from '../repeated-work.ts'
import { VersionGate } from '../version-gate.ts'
import { takeResults, type OpenJob } from './open-job.ts'

type Head = Omit<z.infer<typeof submitJob.request>, 'planHash' | 'meshVersion'>
type Reply = z.infer<typeof submitJob.reply>

/** Submits jobs to the leader, with the results accepted so far, and applies its reply to the job. */
export class JobSubmitter {
  readonly #access: MeshAccess
  readonly #session: string
  readonly #closer: JobCloser
  readonly #gate: VersionGate
  /** Package warnings already printed, so that each appears once. */
  readonly #warned = new Set<string>()

  constructor(access: MeshAccess, session: string, closer: JobCloser) {
    this.#access = access
    this.#session = session
    this.#closer = closer
    this.#gate = new VersionGate(access)
  }

  async submit(job: OpenJob): Promise<void> {
    const over = this.#closer.takeDeferred()
    const { term, warnings, ready } = await this.#sendNewestPlan(job, {
      jobId: job.jobId,
      name: job.name,
      session: this.#session,
      requester: this.#access.requester(),
      accepted: job.results.accepted(),
      ...job.report,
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

  /** Sends the optimized plan if the mesh supports it now, and otherwise the fallback. It never waits for an upgrade. */
  async #sendNewestPlan(job: OpenJob, head: Head): Promise<Reply> {
    const { plan, fallback } = job
    if (fallback === undefined) return await this.#sendPlan(job, head)
    job.fallback = undefined
    const { signal } = job.ended
    if (
      plan.bytes.byteLength <= JOBS.inlinePlanBytes ||
      (await this.#gate.allows(plan.meshVersion, { signal }))
    ) {
      const reply = await this.#gate.trySend(plan.meshVersion, () => this.#call(job, head, plan.bytes))
      job.wasSent = reply !== undefined
      if (reply !== undefined) return reply
    }
    // A job that has ended can no longer offer its rows.
    signal.throwIfAborted()
    job.plan = fallback()
    return await this.#sendPlan(job, head)
  }

  /**
   * Sends a small plan at once. A large one waits until the mesh version supports it, and is first offered by hash if
   * the leader may already have it.
   */
  async #sendPlan(job: OpenJob, head: Head): Promise<Reply> {
    const { signal } = job.ended
    const { bytes, meshVersion } = job.plan
    const send = () => this.#call(job, head, bytes)
    if (bytes.byteLength <= JOBS.inlinePlanBytes) return await this.#gate.send(meshVersion, { signal }, send)
    await this.#gate.admit(meshVersion, { signal })
    if (job.wasSent) {
      try {
        return await this.#call(job, head)
      } catch (error) {
        if (!hasCode(error, 'PLAN_INVALID')) throw error
      }
    }
    job.wasSent = true
    return await send()
  }

  #call({ plan, ended: { signal } }: OpenJob, head: Head, body?: Uint8Array): Promise<Reply> {
    const request = { ...head, planHash: plan.hash, meshVersion: plan.meshVersion }
    return this.#access.callLeader(submitJob, request, { signal, ...(body && { body }) })
  }
}
