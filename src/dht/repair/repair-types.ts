import type { BlockId, PeerId } from '../../base/index.ts'
import type { CommandOf } from '../namespace/namespace-commands.ts'
import type { NamespaceView } from '../namespace/namespace-view.ts'
import type { RingPeer } from '../slots/ring.ts'
import type { SlotCommand, SlotView } from '../slots/slot-table.machine.ts'

/** A member of the mesh as the log knows it; weight 0 while it is being drained. */
export interface RepairMember extends RingPeer {
  state: 'alive' | 'dead' | 'left'
}

export type RepairEvent =
  /** The full member list, on every change. It must be the first event. */
  | { type: 'members-changed'; members: readonly RepairMember[] }
  /** A command has changed the blocks or holders in these slots. */
  | { type: 'blocks-changed'; slots: readonly number[] }
  /** A slot command has been applied, whoever proposed it. For the machine's own, this precedes `proposal-settled`. */
  | { type: 'slots-changed' }
  /** The copy or the check at this peer makes progress. */
  | { type: 'copy-progress'; blockId: BlockId; peer: PeerId }
  /** The target has written, verified and synced the copy. */
  | { type: 'copy-finished'; blockId: BlockId; to: PeerId }
  /** `isFull`: the target's disk has no room. */
  | { type: 'copy-failed'; blockId: BlockId; to: PeerId; isFull?: boolean }
  /** A verification has ended. `good`: the replica is now intact, possibly after being refetched. */
  | { type: 'check-settled'; blockId: BlockId; peer: PeerId; good: boolean }
  /** The peer has deleted its replica, or was unreachable and leaves it to its orphan collector. */
  | { type: 'drop-settled'; blockId: BlockId; peer: PeerId }
  /** `accepted`: the command was applied locally and succeeded. Otherwise it failed, or its outcome is unknown. */
  | { type: 'proposal-settled'; id: number; accepted: boolean }
  | { type: 'tick' }

export type RepairEffect =
  | { type: 'propose'; id: number; command: SlotCommand | CommandOf<'report-holders'> }
  /** Ask `to` to pull the block from one of `from`, best first, and to verify it. */
  | {
      type: 'copy'
      slot: number
      /** The slot's epoch according to the planner; a target with a newer one refuses. */
      epoch: number
      blockId: BlockId
      sizeBytes: number
      sha256: string
      to: PeerId
      from: readonly PeerId[]
      /** Only one live replica is left, so the copy is not throttled. */
      urgent: boolean
    }
  /** Before an excess replica is dropped: ask `peer` to verify its own, and to refetch it if it is bad. */
  | {
      type: 'check'
      slot: number
      epoch: number
      blockId: BlockId
      sizeBytes: number
      sha256: string
      peer: PeerId
      from: readonly PeerId[]
    }
  /** Ask a peer that the log no longer lists as a holder to delete its replica. */
  | { type: 'drop'; slot: number; blockId: BlockId; peer: PeerId }

export interface RepairViews {
  slots: SlotView
  blocks: Pick<NamespaceView, 'blocksInSlot' | 'slotsWithData'>
}

/** A holder to add to a block, or to remove from it. */
export interface HolderChange {
  slot: number
  blockId: BlockId
  peer: PeerId
  what: 'add' | 'remove'
}
