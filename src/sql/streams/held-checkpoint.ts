import { randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { withDeadline, type AbortOptions } from '../../base/time/deadline.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { encodeRecord, recordName, type CheckpointHead, type CheckpointRecord } from './checkpoint-record.ts'
import {
  checkpointPath,
  holderPath,
  loadCheckpoint,
  revokeLease,
  sequencesOf,
  type Holder,
} from './checkpoint-store.ts'
import { CheckpointState } from './checkpoint.machine.ts'

const ACQUIRE_ATTEMPTS_MAX = 10
const WRITE_TIMEOUT_MS = 120_000
const RELEASE_TIMEOUT_MS = 5_000

/**
 * The right to advance a checkpoint. Its lease is a directory among the session's files, and each record is put there
 * and then renamed into the checkpoint. A successor removes that directory first, so the renames of a holder that was
 * cut off fail, however late they come. Holding it adds nothing to the replicated log.
 */
export class HeldCheckpoint implements AsyncDisposable {
  readonly name: string
  readonly #files: FileResolver
  readonly #directory: string
  readonly #lease: string
  #state: CheckpointState
  /** Writes happen one after the other. After a failure, whose outcome may be unknown, all later ones fail too. */
  #writes: Promise<void> = Promise.resolve()

  /** @throws PLAN_INVALID for an invalid name */
  constructor(files: FileResolver, name: string, source: CheckpointHead['source']) {
    this.name = name
    this.#files = files
    this.#directory = checkpointPath(name)
    const lease = (this.#lease = files.newResultPath())
    this.#state = new CheckpointState({ id: randomUUID(), source, lease, batch: 0, remaining: 0, tables: [] })
  }

  get state(): CheckpointState {
    return this.#state
  }

  /** Loads the checkpoint, or creates it. @throws CHECKPOINT_HELD, CHECKPOINT_INVALID */
  async acquire(options: AbortOptions): Promise<void> {
    const [files, name, created] = [this.#files, this.name, this.#state]
    const run = process.env['SHOAL_RUN_ID']
    const holder: Holder = { checkpoint: name, host: hostname(), pid: process.pid, run }
    await files.store.put(holderPath(this.#lease), Buffer.from(JSON.stringify(holder)), {
      ...options,
      parents: true,
    })
    for (let attempts = 1; attempts <= ACQUIRE_ATTEMPTS_MAX; attempts++) {
      const seen = await loadCheckpoint(files, name, options)
      if (seen !== undefined) checkSource(name, seen.head.source, created.head.source)
      // The holder may have written since the load.
      if (seen !== undefined && (await revokeLease(files, name, seen.head, options))) continue
      const state = seen ?? created
      const [sequence, record] = [state.sequence + 1, state.next({ lease: this.#lease })]
      try {
        await this.#store(sequence, record, options)
      } catch (error) {
        if (hasCode(error, 'ALREADY_EXISTS')) continue
        throw hasCode(error, 'NOT_FOUND') ? this.#lost() : error
      }
      // The number may have been free only because another holder has used and compacted it.
      if ((await sequencesOf(files, name, options)).at(-1) !== sequence) continue
      state.apply(sequence, record)
      this.#state = state
      return await this.#removeReplaced(options)
    }
    throw this.#lost()
  }

  /** Stores the next record. No signal interrupts that, so that a finished batch is not repeated. @throws CHECKPOINT_HELD */
  write(recordOf: (state: CheckpointState) => CheckpointRecord): Promise<void> {
    return (this.#writes = this.#writes.then(async () => {
      using signal = withDeadline(`writing the checkpoint ${this.name}`, WRITE_TIMEOUT_MS)
      const [sequence, record] = [this.#state.sequence + 1, recordOf(this.#state)]
      await this.#store(sequence, record, { signal }).catch((error: unknown) => {
        throw hasCode(error, 'NOT_FOUND') || hasCode(error, 'ALREADY_EXISTS') ? this.#lost() : error
      })
      this.#state.apply(sequence, record)
      if (record.after < sequence - 1) await this.#removeReplaced({ signal })
    }))
  }

  /** @throws CHECKPOINT_HELD if the lease is gone */
  async checkHeld(options: AbortOptions): Promise<void> {
    if ((await this.#files.store.list(this.#lease, options)).length === 0) throw this.#lost()
  }

  /** If the removal fails, the lease ends with the session. */
  async [Symbol.asyncDispose](): Promise<void> {
    using signal = withDeadline(`releasing the checkpoint ${this.name}`, RELEASE_TIMEOUT_MS)
    await this.#files.store.remove(this.#lease, { signal, skipTrash: true }).catch(() => undefined)
  }

  async #store(sequence: number, record: CheckpointRecord, options: AbortOptions): Promise<void> {
    const { store } = this.#files
    // The log recognizes a loop by this name: see `advancedCheckpoint`.
    const staged = `${this.#lease}/record`
    await store.put(staged, await encodeRecord(record), { ...options, overwrite: true })
    const path = `${this.#directory}/${recordName(sequence)}`
    await store.rename(staged, path, { ...options, parents: sequence === 1 })
  }

  async #removeReplaced(options: AbortOptions): Promise<void> {
    const replaced = (await sequencesOf(this.#files, this.name, options)).filter(
      sequence => sequence < this.#state.sequence && !this.#state.needs(sequence),
    )
    const paths = replaced.map(sequence => `${this.#directory}/${recordName(sequence)}`)
    await Promise.all(paths.map(path => this.#files.store.remove(path, { ...options, skipTrash: true })))
  }

  #lost(): ShoalError {
    return new ShoalError(
      'CHECKPOINT_HELD',
      { checkpoint: this.name },
      `this program does not hold the checkpoint ${this.name} any more: it was cut off from the mesh, or the checkpoint was removed. \`shoal streams\` shows the holder`,
    )
  }
}

function checkSource(
  checkpoint: string,
  known: CheckpointHead['source'],
  given: CheckpointHead['source'],
): void {
  if (known.kind === given.kind && known.name === given.name) return
  throw new ShoalError(
    'CHECKPOINT_INVALID',
    { checkpoint },
    `the checkpoint ${checkpoint} belongs to the ${known.kind} ${known.name}, not to the ${given.kind} ${given.name}: choose another name, or run \`shoal streams remove ${checkpoint}\`. Either way, the loop also takes what was processed before, so first delete those rows from its tables`,
  )
}
