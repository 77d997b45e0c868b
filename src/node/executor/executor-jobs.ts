import type { z } from 'zod'
import { collect, type PeerId, type Transport } from '../../base/index.ts'
import {
  fetchPlan,
  JOBS,
  LocationCache,
  packageMissing,
  type BroadcastRef,
  type Bundle,
  type PackageDependency,
  type Packages,
  type Requester,
  type runTasks,
} from '../../rdd/index.ts'
import type { BundleCache } from '../packages/bundle-cache.ts'
import { JobEnvironment } from './job-environment.ts'

export interface ExecutorJob {
  session: string
  requester: Requester
  broadcasts: readonly BroadcastRef[]
  /** Where its result tasks write part files, if they do. */
  save: z.infer<typeof runTasks.request>['save'] | undefined
  plan: Promise<Uint8Array>
  /** Called while bytes of the plan arrive, so that the leader's commands that wait for it do not time out. */
  planListeners: Set<() => void>
  environment: JobEnvironment
  locations: LocationCache
  /** The number of tasks that are running or waiting for a worker. */
  computing: number
}

export interface ExecutorJobsPorts {
  transport: Transport
  packages: Packages
  bundles: BundleCache
  /** For error messages. */
  name: string
}

/** The packages that the program did not send in its bundle, and that must therefore be installed on the peer. */
export function installedNeeds(
  needs: readonly PackageDependency[],
  bundle: Bundle | undefined,
): PackageDependency[] {
  return needs.filter(({ root }) => root === undefined || bundle === undefined)
}

/**
 * Holds what the tasks of a job share here: the plan, the runtime environment, and the location of the requester (the
 * program that runs the job). `TaskAttempts` registers a job with its first task, and it stays until the leader
 * releases it. The location is never replaced by an older one, even if messages arrive out of order.
 */
export class ExecutorJobs {
  readonly #ports: ExecutorJobsPorts
  readonly #jobs = new Map<string, ExecutorJob>()

  constructor(ports: ExecutorJobsPorts) {
    this.#ports = ports
  }

  get(jobId: string): ExecutorJob | undefined {
    return this.#jobs.get(jobId)
  }

  /** The sessions of all jobs, possibly with duplicates. */
  sessions(): string[] {
    return Array.from(this.#jobs.values(), ({ session }) => session)
  }

  ofSession(session: string): string[] {
    return [...this.#jobs].flatMap(([jobId, job]) => (job.session === session ? [jobId] : []))
  }

  /** The session's requester with the highest epoch among its jobs. */
  requesterOf(session: string): Requester | undefined {
    let latest: Requester | undefined
    for (const job of this.#jobs.values())
      if (job.session === session && job.requester.epoch > (latest?.epoch ?? -1)) latest = job.requester
    return latest
  }

  /**
   * Gets or registers the job of a task launch. Its plan may still be in transit from the sender.
   * @throws PACKAGE_MISSING before any task runs
   */
  take(from: PeerId, head: z.infer<typeof runTasks.request>): ExecutorJob {
    const job = this.#jobs.get(head.jobId) ?? this.#begin(from, head)
    if (head.requester.epoch >= job.requester.epoch) job.requester = head.requester
    // Only tasks of the last stage save; those of a stage before it may have come first.
    job.save ??= head.save
    return job
  }

  /** Returns the job if the requester is newer than the known one. */
  moveRequester(jobId: string, requester: Requester): ExecutorJob | undefined {
    const job = this.#jobs.get(jobId)
    if (job === undefined || requester.epoch <= job.requester.epoch) return undefined
    job.requester = requester
    return job
  }

  forget(jobId: string): void {
    this.#jobs.get(jobId)?.environment[Symbol.dispose]()
    this.#jobs.delete(jobId)
  }

  #begin(from: PeerId, head: z.infer<typeof runTasks.request>): ExecutorJob {
    const { jobId, planHash, session, requester, save, runtimeEnv, broadcasts = [], packages = [] } = head
    this.#requirePackages(installedNeeds(packages, runtimeEnv?.bundle))
    const planListeners = new Set<() => void>()
    const onProgress = (): void => planListeners.forEach(listener => listener())
    const plan =
      head.plan === undefined
        ? this.#fetchPlan(from, { jobId, planHash }, onProgress)
        : Promise.resolve(head.plan)
    plan.catch(() => this.forget(jobId))
    const environment = new JobEnvironment(runtimeEnv, packages, this.#ports.bundles)
    const locations = new LocationCache()
    const job = {
      session,
      requester,
      broadcasts,
      save,
      plan,
      planListeners,
      environment,
      locations,
      computing: 0,
    }
    this.#jobs.set(jobId, job)
    return job
  }

  #requirePackages(needs: readonly PackageDependency[]): void {
    const { packages, name, transport } = this.#ports
    const [lack] = packages.check(needs).missing
    if (lack !== undefined) throw packageMissing(lack, packages.directory, { id: transport.self, name })
  }

  async #fetchPlan(
    from: PeerId,
    head: z.infer<typeof fetchPlan.request>,
    onProgress: () => void,
  ): Promise<Uint8Array> {
    const { body } = await this.#ports.transport.call(from, fetchPlan, head, { onProgress })
    return await collect(body, JOBS.planBytesMax)
  }
}
