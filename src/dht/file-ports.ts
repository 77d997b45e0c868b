import {
  fromWire,
  type AbortOptions,
  type Clock,
  type Logger,
  type PeerId,
  type Random,
  type Transport,
  type WireError,
} from '../base/index.ts'
import type { BlockStore } from './store/block-store.ts'
import type { DhtCommand, ResultOf } from './dht-commands.ts'
import type { AsOf } from './messages/message-fields.ts'
import type { NamespaceView } from './namespace/namespace-view.ts'
import { replicaOwners, type RingPeer } from './slots/ring.ts'
import type { SlotView } from './slots/slot-table.machine.ts'

/**
 * How long a peer waits for fresh replicated state before it deletes or reports anything; without a leader it does
 * neither.
 */
export const BARRIER_TIMEOUT_MS = 10_000

/** The dependencies that the peer provides to the file service, health checks, repair and transfers. */
export interface FileServicePorts {
  transport: Transport
  /** The disk of this peer. */
  store: BlockStore
  /**
   * Proposes a command through the leader, retrying across leader changes. Resolves with the sub-machine's result,
   * which may be a refusal, once the command is also applied locally (read-your-writes). Rejects with a coded error if
   * the command did not take effect, or if its outcome is unknown.
   * @param options `isStoring`: an upload depends on this, and an early timeout would discard its bytes.
   */
  propose<C extends DhtCommand>(
    command: C,
    options?: AbortOptions & { isStoring?: boolean },
  ): Promise<ResultOf<C>>
  /** Resolves when the local replicated state holds everything that was acknowledged anywhere before this call. */
  readBarrier(options?: AbortOptions): Promise<void>
  namespace(): NamespaceView
  /** Calls the listener after each entry that is applied here, and after a snapshot is installed. */
  onStateChange(listener: () => void): void
  slots(): SlotView
  /** The members as placement sees them, dead or alive. */
  peers(): readonly RingPeer[]
  isAlive(peer: PeerId): boolean
  /** Whether the member only runs tasks. @default none does */
  isTemporary?(peer: PeerId): boolean
  nameOf(peer: PeerId): string
  /** Index of the last entry applied here. */
  appliedIndex(): number
  /** The staleness of the locally applied state. */
  asOf(): AsOf
  /** True while block copies may exceed `copyBytesPerSecond`: no task runs here, and that rate is only the default. */
  hasSpareCapacity?(): boolean
  clock: Clock
  random: Random
  log: Logger
}

/** Returns a successful result, or throws the refusal. */
export function accepted<Answer extends { ok: true }>(
  result: Answer | { ok: false; error: WireError },
): Answer {
  if (!result.ok) throw fromWire(result.error)
  return result
}

/** The live members that count for the replication factor. A temporary peer can never take a missing replica. */
export function livePermanentPeers(
  ports: Pick<FileServicePorts, 'peers' | 'isAlive' | 'isTemporary'>,
): PeerId[] {
  return ports
    .peers()
    .map(({ peerId }) => peerId)
    .filter(peer => ports.isAlive(peer) && ports.isTemporary?.(peer) !== true)
}

/**
 * The peers that should get a new block: the slot's owners in order, and the new owners of a slot that moves, so that
 * they lack nothing when the move ends.
 */
export function replicaTargets(
  ports: Pick<FileServicePorts, 'slots' | 'peers'>,
  slot: number,
  replication: number,
): PeerId[] {
  const { owners, pending } = ports.slots().row(slot)
  const targets = new Set(replicaOwners(slot, owners, replication, ports.peers()))
  if (pending.length > 0) {
    for (const peer of replicaOwners(slot, pending, replication, ports.peers())) targets.add(peer)
  }
  return [...targets]
}

/** Fire and forget: suppresses the rejection of a promise that is not awaited. */
export function ignoreRejection(promise: Promise<unknown> | undefined): void {
  promise?.catch(() => undefined)
}
