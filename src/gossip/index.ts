/**
 * Membership (SWIM), leader election and the replicated log (Raft). The protocols are pure machines, and thin drivers
 * do their I/O. Read `raft/raft.machine.ts`, `log/raft-driver.ts` and `membership/membership.machine.ts` first.
 */
export { diskSpaceDefaults, membershipDefaults, raftDefaults, votersDefaults } from './config.ts'
export type { DiskSpaceOptions, MembershipOptions, RaftOptions, VotersOptions } from './config.ts'
export { DiskLogStore } from './disk/disk-log-store.ts'
export { markRestored, setAside, type LogDamage } from './disk/log-damage.ts'
export { salvageLog, forceSoleVoter } from './disk/log-salvage.ts'
export type { Member } from './membership/member-table.ts'
export { isDecommissioned, mustDrainFirst, Members, type MemberResult } from './membership/members.machine.ts'
export { MembershipDriver } from './membership/membership-driver.ts'
export { logPosition, memberCommand } from './messages.ts'
export type { MemberCommand, MemberRecord } from './messages.ts'
export type { LeaderView } from './log/log-status.ts'
export { ReplicatedLog } from './log/replicated-log.ts'
export type { LivePeer } from './raft/live-peer.ts'
