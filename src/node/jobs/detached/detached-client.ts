import { createHash } from 'node:crypto'
import {
  bodyOf,
  collect,
  fromWire,
  hasCode,
  ShoalError,
  withFailover,
  type AbortOptions,
} from '../../../base/index.ts'
import { isPlugAndPlay, PLUG_AND_PLAY_ADVICE } from '../../../base/process/plug-and-play.ts'
import { FileClient, writeRetries } from '../../../dht/client.ts'
import {
  cancelJob,
  decodePlan,
  decodeRows,
  detachedDirectory,
  detachedStatus,
  detachJob,
  encodePlan,
  isResumable,
  JOBS,
  oversizedNodes,
  partName,
  partsDirectory,
  readsStoredResult,
  RemoteFiles,
  resumeAdvice,
  resumeJob,
  resumeRefused,
  takeResult,
  useCallerStacks,
  whyNotResumable,
  type DetachedFold,
  type DetachedJob,
  type DetachedStatus,
  type DetachedTerms,
  type Detacher,
  type FileResolver,
  type Plan,
  type PlanNode,
  type ResultOptions,
  type SubmitOptions,
} from '../../../rdd/client.ts'
import { DETACHED_CLIENT } from '../../config.ts'
import { copyFile } from '../../files/copy-tree.ts'
import type { FileSystem } from '../../files/file-system.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { newSessionId } from '../../run-identity.ts'
import { pinBundle } from '../../packages/bundle-uploader.ts'
import { encryptVariables } from '../encrypted-variables.ts'
import type { ProgramEnvironment } from '../requester/program-environment.ts'
import { meshVersionFor, VersionGate } from '../version-gate.ts'
import { changedInput } from './changed-inputs.ts'
import { withStoredRows } from './stored-rows.ts'

type StatusReply = Awaited<ReturnType<DetachedClient['fetchStatus']>>

/**
 * Submits detached jobs, which run on without their program, and fetches their status and results for `Mesh`. It first
 * stores in the mesh all that a job needs from the program: plan, packages and data. It holds no state about jobs, so
 * any client can use a job's id later.
 */
export class DetachedClient implements Detacher {
  readonly #access: MeshAccess
  readonly #files: FileSystem
  readonly #environment: ProgramEnvironment
  readonly #resolver: FileResolver
  readonly #gate: VersionGate

  constructor(
    access: MeshAccess,
    files: FileSystem,
    environment: ProgramEnvironment,
    resolver: FileResolver,
  ) {
    this.#resolver = resolver
    this.#environment = environment
    this.#access = access
    this.#files = files
    this.#gate = new VersionGate(access)
  }

  /** Stores the plan before submitting the job, so that any leader that finds the job in the log can read its plan. */
  async detach<R>(plan: Plan, terms: DetachedTerms, options: SubmitOptions): Promise<DetachedJob<R>> {
    const { signal, name, callSite, subject } = options
    await withFailover(() => this.#gate.warnOfOlderPeers(plan, { signal }), { signal, triesMax })
    await withFailover(() => this.#gate.admit(meshVersionFor(plan), { signal }), { signal, triesMax })
    const session = newSessionId(this.#access.writer)
    const jobId = `${session}/1`
    const { runtimeEnv, ...key } = encryptVariables(await this.#environment.of(plan, session, options))
    // Whoever sees the job fail may not know how it was sent.
    if (runtimeEnv.bundle !== undefined && isPlugAndPlay())
      process.emitWarning(PLUG_AND_PLAY_ADVICE, 'ShoalWarning')
    if (runtimeEnv.bundle !== undefined)
      runtimeEnv.bundle = await pinBundle(this.#files, runtimeEnv.bundle, detachedDirectory(jobId), options)
    const nodes: PlanNode[] = []
    const oversized = oversizedNodes(plan)
    for (const [id, node] of plan.nodes.entries())
      nodes.push(
        node.op === 'parallelize' && oversized.includes(node)
          ? await withStoredRows(node, `${detachedDirectory(jobId)}/rows-${id}`, this.#files, options)
          : await this.#withOwnFiles(node, jobId, id, options),
      )
    const bytes = encodePlan({ ...plan, nodes, runtimeEnv })
    const planHash = createHash('sha256').update(bytes).digest('hex')
    await this.#files.mkdir(partsDirectory({ jobId }), { parents: true, signal })
    const path = `${detachedDirectory(jobId)}/plan`
    const put = { format: 'binary', overwrite: true, signal } as const
    await FileClient.putIdempotent(this.#files, path, bodyOf(bytes), put, writeRetries({ signal, triesMax }))
    const sent = runtimeEnv.bundle && { bundle: runtimeEnv.bundle, packages: plan.packages ?? [] }
    const head = {
      jobId,
      name,
      ...(callSite !== undefined && { callSite }),
      ...subject,
      planHash,
      requester: this.#access.requester(),
      detached: terms,
      ...key,
      ...sent,
    }
    await withFailover(() => this.#access.callLeader(detachJob, head, { signal }), { signal, triesMax })
    return this.job<R>(jobId)
  }

  /** Copies a stored result into the job's directory. Each new file also restarts the directory's grace period. */
  async #withOwnFiles(
    node: PlanNode,
    jobId: string,
    id: number,
    { signal }: AbortOptions,
  ): Promise<PlanNode> {
    if (node.op !== 'files' || !readsStoredResult(node)) return node
    const files: typeof node.files = []
    for (const file of node.files) {
      const path = `${detachedDirectory(jobId)}/table-${id}-${files.length}`
      const put = { parents: true, overwrite: true, signal }
      await copyFile(this.#files, file.path, path, put, writeRetries({ signal, triesMax }))
      const { fileId, partitions } = await this.#files.locate(path, { signal })
      files.push({ path, fileId, blocks: partitions.map(({ blockId, bytes }) => ({ blockId, bytes })) })
    }
    return { ...node, files }
  }

  job<R>(jobId: string): DetachedJob<R> {
    let taken: Promise<unknown> | undefined
    const job: DetachedJob<R> = {
      jobId,
      status: async (options = {}) => statusOf(await this.fetchStatus(jobId, 0, options)),
      wait: async (options = {}) => void (await this.#ended(jobId, options)),
      result: async (options = {}) => {
        taken ??= this.#result(jobId, options)
        // A cancelled or failed fetch may be retried.
        taken.catch(() => (taken = undefined))
        return (await taken) as R
      },
      cancel: async (reason = 'asked to', options = {}) => {
        await this.#access.callLeader(cancelJob, { jobId, reason }, options)
      },
      resume: async (options = {}) => await this.#resume(jobId, options),
    }
    useCallerStacks(job)
    return job
  }

  async #resume(jobId: string, { signal }: AbortOptions): Promise<void> {
    const record = await this.fetchStatus(jobId, 0, { signal })
    const { status, partsDone, run = 0 } = record
    if (status === 'running') return
    const refusal = whyNotResumable(record)
    if (refusal !== undefined) throw refusal
    const plan = await this.#storedPlan(jobId, { signal })
    const changed = await changedInput(plan, new RemoteFiles(this.#resolver), { signal })
    if (changed !== undefined) {
      const { path, change } = changed
      const reason = `its input has changed: ${path} was ${change}; run the job again`
      throw resumeRefused(jobId, reason, path)
    }
    // Without finished parts, recomputed shuffles need not match the earlier ones.
    const startsOver = partsDone === 0 && plan.nodes.some(({ op }) => op === 'shuffle')
    if (startsOver)
      await this.#files.mkdir(partsDirectory({ jobId, partsRun: run + 1 }), { parents: true, signal })
    const ask = () => this.#access.callLeader(resumeJob, { jobId, run, startsOver }, { signal })
    await withFailover(ask, { signal, triesMax, alsoRetryOn: ['UNKNOWN_OUTCOME'] })
  }

  async #storedPlan(jobId: string, options: AbortOptions): Promise<Plan> {
    const path = `${detachedDirectory(jobId)}/plan`
    try {
      return decodePlan(await collect(this.#files.get(path, options), JOBS.planBytesMax))
    } catch (error) {
      throw hasCode(error, 'NOT_FOUND')
        ? resumeRefused(jobId, `${path} was removed; run the job again`, path)
        : error
    }
  }

  async fetchStatus(jobId: string, waitMs: number, options: AbortOptions) {
    const { signal } = options
    const timeoutMs = waitMs + DETACHED_CLIENT.answerTimeoutMs
    const ask = async () =>
      (await this.#access.callAttached(detachedStatus, { jobId, waitMs }, { signal, timeoutMs })).head
    return await withFailover(ask, { signal, triesMax })
  }

  /** Resolves when the job has ended. @throws the error that the job failed with */
  async #ended(jobId: string, options: AbortOptions): Promise<StatusReply> {
    for (;;) {
      const record = await this.fetchStatus(jobId, JOBS.statusWaitMs, options)
      if (record.status === 'done') return record
      if (record.status !== 'running') throw failureOf(record)
    }
  }

  async #result(jobId: string, { keep = false, ...options }: ResultOptions): Promise<unknown> {
    const { detached, keptUntilMs, partsRun } = await this.#ended(jobId, options)
    const { output, partitions } = detached
    if (output.kind === 'files') return undefined
    if (keptUntilMs === undefined) throw gone(jobId)
    const rows: unknown[] = []
    try {
      for (let partition = 0; partition < partitions; partition++) {
        const path = `${partsDirectory({ jobId, partsRun })}/${partName(partition, detached.suffix)}`
        const bytes = await collect(this.#files.get(path, options), Infinity)
        // Copy for alignment: a batch's numeric columns are views that must start at multiples of 8 bytes.
        if (bytes.length > 0) for (const row of decodeRows(new Uint8Array(bytes))) rows.push(row)
      }
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND')) throw gone(jobId)
      throw error
    }
    const result = folded(output.fold, rows)
    // If this message is lost, the mesh retains the result until it expires.
    if (!keep) await this.#access.callLeader(takeResult, { jobId }, options).catch(() => undefined)
    return result
  }
}

const { triesMax } = DETACHED_CLIENT

function folded(fold: DetachedFold, rows: unknown[]): unknown {
  switch (fold) {
    case 'rows':
      return rows
    case 'none':
      return undefined
    case 'sum':
      return rows.reduce<number>((sum, row) => sum + (row as number), 0)
    case 'row':
      if (rows.length === 0)
        throw new ShoalError('EMPTY_RDD', { action: 'reduce' }, 'reduce() of an RDD without elements')
      return rows[0]
  }
}

function statusOf(record: StatusReply): DetachedStatus {
  const { jobId, name, status, startedMs, endedMs, reason, keptUntilMs, detached, partsDone } = record
  const { output, partitions } = detached
  const advice = adviceOf(record)
  return {
    jobId,
    name,
    status,
    startedMs,
    ...(endedMs !== undefined && { endedMs }),
    ...(reason !== undefined && { reason }),
    ...(keptUntilMs !== undefined && { keptUntilMs }),
    ...(advice !== undefined && { advice }),
    parts: { done: partsDone, of: partitions },
    ...(output.kind === 'files' && { path: output.path }),
  }
}

function adviceOf(record: StatusReply): string | undefined {
  const { jobId, partsDone, detached, keptUntilMs = 0, code } = record
  if (!isResumable(record)) return undefined
  return resumeAdvice(jobId, { done: partsDone, of: detached.partitions }, { keptUntilMs, code })
}

function failureOf(record: StatusReply): ShoalError {
  const { jobId, status, reason = status, code, thrown } = record
  if (status === 'cancelled' || code === undefined) {
    const text = `detached job ${jobId} was cancelled: ${reason}`
    return new ShoalError('JOB_CANCELLED', { job: jobId, reason }, text)
  }
  const advice = adviceOf(record)
  const message = advice === undefined ? reason : `${reason}\n${advice}`
  // The log has no other details of the error.
  return fromWire({ code, message, details: { job: jobId, ...(code === 'TASK_FAILED' && { thrown }) } })
}

function gone(jobId: string): ShoalError<'RESULT_GONE'> {
  const text = `the result of ${jobId} is gone: it was already fetched, or it has expired; run the job again`
  return new ShoalError('RESULT_GONE', { job: jobId }, text)
}
