import type { PeerId } from '../../base/index.ts'
import type { Member } from './member-table.ts'
import type { MemberInfo, MembershipMessage, MemberUpdate } from '../messages.ts'

export type MembershipEvent =
  /** Each `tickMs`; a late one tells the machine that its process stood still. */
  | { type: 'tick' }
  | { type: 'message-received'; from: PeerId; message: MembershipMessage }
  /** From the topic `members`. */
  | { type: 'updates-published'; updates: readonly MemberUpdate[] }
  | { type: 'connection-opened'; peer: PeerId }
  | { type: 'connection-closed'; peer: PeerId }
  /** Peers of the mesh to make oneself known to; asked again and again until one is alive. */
  | { type: 'join-requested'; peers: readonly PeerId[] }
  /** This peer has other addresses now. */
  | { type: 'addresses-changed'; addresses: readonly string[] }
  | { type: 'leave-requested' }
  /** The process of this peer is about to end, and may be started again. */
  | { type: 'stop-requested' }
  /** The leader makes up its own mind about an accused peer. */
  | { type: 'probe-requested'; peer: PeerId }

export type MemberChange =
  | 'joined'
  | 'alive'
  | 'suspect'
  | 'dead'
  | 'left'
  | 'updated'
  | 'forgotten'
  /** The member died and came back too often: it should get nothing new until it is `released`. */
  | 'quarantined'
  | 'released'

export type MembershipEffect =
  | { type: 'send'; to: PeerId; message: MembershipMessage }
  | { type: 'publish'; updates: MemberUpdate[] }
  | { type: 'learn-addresses'; peer: PeerId; addresses: readonly string[] }
  | { type: 'member-changed'; change: MemberChange; member: Member }

export interface MembershipInit {
  self: PeerId
  info: MemberInfo
  /** Must be higher than in earlier lives of this peer; the wall clock at start does, and refutation mends the rest. */
  incarnation: number
  nowMs: number
}
