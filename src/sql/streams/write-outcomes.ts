import { EventEmitter, once } from 'node:events'
import { toWire } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { writeWatchers, type WatchedWrite, type WriteTarget } from '../../rdd/dataset/saving/watched-write.ts'
import { openBatches, type WriteState } from '../delta/write/write-txn.ts'
import { targetPath } from '../sources/catalog/catalog.ts'

/**
 * How the writes during one batch have ended. One without a batch's `txn` cannot be traced to a loop, so it counts for
 * all open batches of its connection.
 */
export class WriteOutcomes implements Disposable {
  readonly #connection: WriteState
  readonly #appId: string
  /** The error of each target that lacks its rows. */
  readonly #errors = new Map<string, unknown>()
  /**
   * The error of a DELETE or UPDATE whose table does not exist, which had no rows to change. It counts only if no
   * write has succeeded: then it may have made the body skip its load.
   */
  #ofMissingTable: unknown
  readonly #running = new Set<WatchedWrite>()
  readonly #events = new EventEmitter()
  #hasWritten = false
  /** Unlike `#hasWritten`, it counts a COPY too. */
  #hasSucceeded = false

  constructor(connection: WriteState, appId: string) {
    this.#connection = connection
    this.#appId = appId
    writeWatchers.add(this.#watch)
  }

  /** The first line of the error of a write that has failed, unless a retry has succeeded. */
  get failure(): string | undefined {
    const errors = [...this.#errors.values()]
    if (this.#ofMissingTable !== undefined && !this.#hasSucceeded) errors.push(this.#ofMissingTable)
    return errors.length === 0 ? undefined : toWire(errors[0]).message.split('\n')[0]
  }

  get hasWritten(): boolean {
    return this.#hasWritten
  }

  /** Waits for the writes that are running now. Later ones could keep a loop waiting for ever. */
  async settle({ signal }: AbortOptions): Promise<void> {
    const awaited = [...this.#running]
    while (awaited.some(write => this.#running.has(write)))
      await once(this.#events, 'end', { signal }).catch(() => signal?.throwIfAborted())
  }

  [Symbol.dispose](): void {
    writeWatchers.delete(this.#watch)
  }

  readonly #watch = (write: WatchedWrite): void => {
    const { txnAppId = '' } = write.options
    const isOwn = openBatches.has(txnAppId)
      ? txnAppId === this.#appId
      : write.environment.connection === this.#connection
    if (!isOwn) return
    this.#running.add(write)
    write.onEnd.push(() => {
      this.#record(write)
      this.#running.delete(write)
      this.#events.emit('end')
    })
  }

  #record({ options, written, pending, error }: WatchedWrite): void {
    for (const target of written) {
      this.#hasSucceeded = true
      this.#hasWritten ||= target.kind !== 'script'
      // Any other write may be one of several that each add a part of the batch.
      const isWhole =
        target.kind === 'directory'
          ? !['append', 'ignore'].includes(options.mode ?? '')
          : options.txnAppId === this.#appId
      if (isWhole) this.#errors.delete(keyOf(target))
    }
    for (const target of pending) {
      if (target?.isMissing) this.#ofMissingTable = error
      else if (target !== undefined) this.#errors.set(keyOf(target), error)
    }
  }
}

function keyOf({ kind, name, command = '' }: WriteTarget): string {
  try {
    return kind === 'table' ? `${command} ${targetPath(name)}` : name
  } catch {
    // The write has failed because of this name.
    return name
  }
}
