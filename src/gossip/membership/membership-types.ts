import type { PeerId } from '../../base/index.ts'
import type { Member } from './member-table.ts'
import type { MemberInfo, MembershipMessage, MemberUpdate } from '../messages.ts'

export type MembershipEvent =
  /** Due at `tickAtMs`; a late one reveals a stall. `slowdown` exceeds 1 while processor time is lacking. */
  | { type: 'tick'; slowdown?: number }
  | { type: 'message-received'; from: PeerId; message: MembershipMessage }
  /** From the topic `members`. */
  | { type: 'updates-published'; updates: readonly MemberUpdate[] }
  | { type: 'connection-opened'; peer: PeerId }
  | { type: 'connection-closed'; peer: PeerId }
  /** Seed peers to contact; retried until a live member is known. */
  | { type: 'join-requested'; peers: readonly PeerId[] }
  /** This peer has other addresses now. */
  | { type: 'addresses-changed'; addresses: readonly string[] }
  | { type: 'leave-requested' }
  /** The process of this peer is about to end, and may be started again. */
  | { type: 'stop-requested' }
  /** The leader verifies a suspicion with its own probe. */
  | { type: 'probe-requested'; peer: PeerId }

export type MemberChange =
  | 'joined'
  | 'alive'
  | 'suspect'
  | 'dead'
  | 'left'
  | 'updated'
  | 'forgotten'
  /** The member is flapping, and should get no new work until it is `released`. */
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
  /** Should be higher than in earlier runs. The wall clock usually is, and refutation corrects it otherwise. */
  incarnation: number
  nowMs: number
}
