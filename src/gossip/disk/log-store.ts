import type { SpaceState } from './disk-space.ts'
import type { LogDamage } from './log-damage.ts'
import type { PersistEffect, RaftState, Snapshot } from '../raft/raft-types.ts'

export interface StoredLog {
  state: RaftState
  /** The state machine at `state.snapshot`; defined if and only if that is. */
  snapshot?: Snapshot | undefined
  /** Earlier logs of this peer that were found corrupt, oldest first. */
  damages?: readonly LogDamage[]
}

/**
 * The durable side of the replicated log. Calls must not overlap, except `readSnapshot` and `stageSnapshot`. After any call has failed
 * nothing is known about the disk (a page that failed to sync is marked clean), so the peer must stop, not retry.
 */
export interface LogStore {
  /** Must be called first, and once. Rejects with LOG_CORRUPT if durable data is corrupt. */
  load(): Promise<StoredLog>
  /** Resolves when all of it is durable; a crash before that leaves a prefix of it. */
  write(batch: readonly PersistEffect[]): Promise<void>
  /** The newest snapshot. */
  readSnapshot(): Promise<Snapshot | undefined>
  /**
   * Writes a snapshot ahead of the `write` that installs it, so that entries do not queue behind it. May overlap with
   * `write`; a failure loses nothing.
   */
  stageSnapshot?(snapshot: Snapshot): Promise<void>
  close(): Promise<void>
  /** Rejects a `write` that is waiting for disk space. Call it before `close`, which must not overlap with one. */
  stopWaiting?(): void
  /** The listener is called on each change, and immediately if the state is not `ok`. */
  onSpace?(listener: (state: SpaceState) => void): void
}
