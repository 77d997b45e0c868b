import type { Logger } from '../../base/index.ts'
import type { LogApplier, ReplayedEntry, StateMachine } from './log-applier.ts'
import type { LogStore } from '../disk/log-store.ts'
import type { RaftEntry, SnapshotMeta } from '../raft/raft-types.ts'

export interface SnapshotterPort {
  stateMachine: StateMachine
  applier: LogApplier
  store: LogStore
  logger: Logger
  /** Aborted when the log stops. */
  signal: AbortSignal
  /** A state up to this size is serialized on this thread, which is faster than starting another. */
  inlineBytes: number
  /** How long another thread may take to make a snapshot. */
  timeoutMs: number
  /** The newest snapshot, and the entries after it up to `index`. */
  since(index: number): { base: SnapshotMeta | undefined; entries: readonly RaftEntry[] }
  /** Metadata for a snapshot at `index`; undefined if a snapshot already covers that entry. */
  metaAt(index: number): SnapshotMeta | undefined
  taken(index: number, data: Uint8Array): void
}

/**
 * Snapshots the state machine without blocking the log. A large snapshot is built in another thread from the last one
 * and the entries since, and is on disk BEFORE it is reported to the log.
 */
export class Snapshotter {
  readonly #port: SnapshotterPort
  /** Size of the last snapshot. */
  #sizeBytes = 0

  constructor(port: SnapshotterPort) {
    this.#port = port
  }

  /** A snapshot of this size was loaded or received. */
  set sizeBytes(bytes: number) {
    this.#sizeBytes = bytes
  }

  /** Takes a small snapshot synchronously, or starts a large one. `index` is the applied index. */
  take(index: number): void {
    const { stateMachine } = this.#port
    const { base, entries } = this.#port.since(index)
    // A newer snapshot from the leader is about to be restored.
    if (base !== undefined && base.index >= index) return
    const commands = entries.filter(entry => entry.kind === 'command')
    const bytes = commands.reduce((sum, { data }) => sum + data.byteLength, this.#sizeBytes)
    if (stateMachine.replay === undefined || bytes <= this.#port.inlineBytes) this.#takeInline()
    else void this.#takeInBackground(index, base, commands)
  }

  #takeInline(): void {
    const { applier, stateMachine } = this.#port
    this.#taken(applier.index, stateMachine.snapshot())
  }

  async #takeInBackground(
    index: number,
    base: SnapshotMeta | undefined,
    entries: readonly ReplayedEntry[],
  ): Promise<void> {
    const { store, stateMachine, logger, timeoutMs } = this.#port
    const signal = AbortSignal.any([this.#port.signal, AbortSignal.timeout(timeoutMs)])
    const startedMs = performance.now()
    try {
      const before = base === undefined ? undefined : await store.readSnapshot()
      if (before?.index !== base?.index)
        throw new Error(`snapshot ${base?.index} is not the newest on the disk`)
      const data = await stateMachine.replay!(before?.data, entries, signal)
      const meta = this.#port.metaAt(index)
      // Overtaken by a snapshot from the leader.
      if (this.#port.signal.aborted || meta === undefined) return
      await store.stageSnapshot?.({ ...meta, data })
      if (this.#port.signal.aborted) return
      const tookMs = Math.round(performance.now() - startedMs)
      logger.debug({ index, bytes: data.byteLength, tookMs }, 'a snapshot of the log was made')
      this.#taken(index, data)
    } catch (error) {
      if (this.#port.signal.aborted) return
      logger.warn(
        { error: String(error) },
        'a snapshot could not be made aside, so it is made in the way of the log',
      )
      this.#takeInline()
    }
  }

  #taken(index: number, data: Uint8Array): void {
    this.#sizeBytes = data.byteLength
    this.#port.taken(index, data)
  }
}
