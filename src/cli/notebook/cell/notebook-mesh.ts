import { hasCode } from '../../../base/errors.ts'
import { connect, type JobEvent, type Mesh } from '../../../node/index.ts'
import { formatTaskOutput, type TaskOutput } from '../../../rdd/client.ts'
import { RunningJobs } from '../../job/running-jobs.ts'
import { SkewWarnings } from '../../job/skew-warnings.ts'
import { integerType } from '../../settings.ts'
import { Cell } from './cell.ts'

/** Maximum entries in the job-to-cell map. Output of older jobs goes to the latest cell. */
const JOBS_MAX = 1_000
const REASON = 'interrupted in the notebook'
const REATTACHED = 'reattached to the mesh: run the cells that made your datasets again\n'

/**
 * The global `mesh` of a notebook. The kernel runs without one, and attaches when a cell needs it and one is reachable.
 */
export class NotebookMesh {
  readonly #cells = new Map<string, Cell>()
  readonly #skew = new SkewWarnings(line => Cell.current()?.output.write('stderr', `${line}\n`))
  #link: { mesh: Mesh; jobs: RunningJobs } | undefined
  #attaching: Promise<Mesh> | undefined
  #attachError: unknown
  #mayBeDisconnected = false

  get attached(): Mesh | undefined {
    return this.#link?.mesh
  }

  start(): void {
    Object.defineProperty(globalThis, 'mesh', {
      configurable: true,
      get: () => {
        if (this.#link === undefined) throw this.#attachError
        return this.#link.mesh
      },
      // A cell may declare a mesh of its own.
      set: (value: unknown) => {
        Object.defineProperty(globalThis, 'mesh', { value, writable: true })
      },
    })
    this.attach().catch(() => {})
  }

  /** @throws NOT_A_MESH, UNREACHABLE, NOT_ADMITTED */
  async attach(): Promise<Mesh> {
    this.#attaching ??= this.#attach().finally(() => (this.#attaching = undefined))
    return await this.#attaching
  }

  /** After `shoal down` and `shoal up` all peers have other addresses, which the client cannot learn by itself. */
  onFailure(error: unknown): void {
    this.#mayBeDisconnected ||= hasCode(error, 'UNREACHABLE')
  }

  /** @returns false when none runs */
  cancelJobs(): boolean {
    if (this.#link === undefined || this.#link.jobs.count === 0) return false
    void this.#link.jobs.cancelAll(REASON)
    return true
  }

  async close(): Promise<void> {
    await this.#link?.mesh.close()
  }

  async #attach(): Promise<Mesh> {
    const old = this.#link?.mesh
    if (old !== undefined && this.#mayBeDisconnected) this.#mayBeDisconnected = await isGone(old)
    if (old !== undefined && !this.#mayBeDisconnected) return old
    try {
      const integers = process.env['SHOAL_INTEGERS']
      const mesh = await connect({
        ...(integers && { integers: integerType('SHOAL_INTEGERS')(integers) }),
        name: 'shoal notebook',
        onTaskOutput: output => this.#onTaskOutput(output),
      })
      this.#link = { mesh, jobs: new RunningJobs(mesh, event => this.#onEvent(mesh, event)) }
      this.#mayBeDisconnected = false
      if (old !== undefined) Cell.current()?.output.write('stderr', REATTACHED)
      old?.close().catch(() => {})
      return mesh
    } catch (error) {
      this.#attachError = error
      throw error
    }
  }

  #onEvent(mesh: Mesh, event: JobEvent): void {
    const cell = event.type === 'submitted' ? Cell.current() : this.#cells.get(event.jobId)
    if (cell === undefined) return
    this.#cells.set(event.jobId, cell)
    const [oldest] = this.#cells.keys()
    if (this.#cells.size > JOBS_MAX && oldest !== undefined) this.#cells.delete(oldest)
    cell.progress.onEvent(event)
    cell.within(() => this.#skew.onEvent(event))
    // The leader did not know this job yet when its cell was interrupted.
    if (event.type === 'progress' && cell.signal.aborted) mesh.cancelJob(event.jobId, REASON).catch(() => {})
  }

  #onTaskOutput(output: TaskOutput): void {
    const cell = this.#cells.get(output.jobId) ?? Cell.current()
    const isError = output.type === 'line' && ['warn', 'error', 'stderr'].includes(output.level)
    cell?.output.write(isError ? 'stderr' : 'stdout', `${formatTaskOutput(output)}\n`)
  }
}

async function isGone(mesh: Mesh): Promise<boolean> {
  return await mesh.status().then(
    () => false,
    (error: unknown) => hasCode(error, 'UNREACHABLE'),
  )
}
