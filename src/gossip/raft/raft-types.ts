import type { ErrorCode, PeerId } from '../../base/index.ts'
import type { DirectRaftMessage, LogLife, LogPosition, RaftEntry, SnapshotMeta } from '../messages.ts'

/** The plain data types of `RaftMachine`: its state, its events (past tense) and its effects (imperative). */

export type { LogLife, LogPosition, RaftEntry, SnapshotMeta }

/** What must survive a crash besides entries: a vote given twice in a term could elect two leaders. */
export interface HardState {
  term: number
  votedFor?: PeerId | undefined
}

/** The life after number `after`. The number comes from the clock, because the last one's record may be lost too. */
export function nextLife(after: number, wallMs: number): LogLife {
  return { number: Math.max(after + 1, Math.floor(wallMs)), forgot: true }
}

export interface Snapshot extends SnapshotMeta {
  data: Uint8Array
}

/** The durable state that a peer loads at start-up. */
export interface RaftState {
  hardState: HardState
  /** Absent if the log was never lost. */
  life?: LogLife | undefined
  snapshot?: SnapshotMeta | undefined
  /** Contiguous; may begin before the snapshot's index (for slow followers), never after `snapshot.index + 1`. */
  entries: RaftEntry[]
}

/**
 * The first state of a new mesh. Written once, by the founder (or, with a genesis file, the same by each founder).
 * Entry 1 is in term 1, in which no peer can campaign, so it is the same entry wherever it is found.
 */
export function genesisRaftState(voters: readonly PeerId[], timeMs: number): RaftState {
  return {
    hardState: { term: 1 },
    entries: [{ kind: 'config', term: 1, index: 1, timeMs, voters: [...voters] }],
  }
}

/** Part of a follower's replies, once it has lost a log. */
export interface LifeField {
  life?: LogLife | undefined
}

/** Whether a peer should lead, given its free disk space. A `reluctant` peer uses a longer election timeout. */
export type Fitness = 'fit' | 'reluctant' | 'unfit'

export type RaftMessage = DirectRaftMessage | { type: 'snapshot'; term: number; snapshot: Snapshot }

export type MessageOf<Type extends RaftMessage['type']> = Extract<RaftMessage, { type: Type }>

export interface Proposal {
  /** Chosen by the driver, unique in the process. */
  id: number
  data: Uint8Array
}

export type RaftEvent =
  /** Due at `RaftMachine.tickAtMs`; earlier ones do no harm. */
  | { type: 'ticked' }
  | { type: 'received'; from: PeerId; message: RaftMessage }
  /** `wallMs` anchors log time at a leader's first proposal. Many proposals in one event share one flush. */
  | { type: 'proposed'; proposals: readonly Proposal[]; wallMs: number }
  /** With `settles` the voters stay as they are, and the entry settles the lost log of that learner. */
  | { type: 'voters-proposed'; voters: readonly PeerId[]; settles?: PeerId | undefined }
  /** `id` must be unique across restarts: a late reply to an old request would cause a stale read. */
  | { type: 'read-requested'; id: string }
  /** The `persist` effect of this sequence number and all before it are durable. */
  | { type: 'persisted'; seq: number }
  /** The live peers. The log is also replicated to those that do not vote, as learners. `temporary` is a subset. */
  | { type: 'peers-changed'; peers: readonly PeerId[]; temporary?: readonly PeerId[] }
  /** The learners that may be promoted, to which the leader replicates directly. */
  | { type: 'learners-nominated'; learners: readonly PeerId[] }
  /** Something on this peer waits for a committed entry. */
  | { type: 'index-awaited'; index: number }
  /** The leader has committed a proposal of that peer, which will wait for its entry. */
  | { type: 'proposer-answered'; peer: PeerId; position: LogPosition | undefined }
  /** Our connection to that peer is gone: a hint that it died. */
  | { type: 'connection-closed'; peer: PeerId }
  | { type: 'snapshot-taken'; index: number; data: Uint8Array }
  | { type: 'snapshot-sent'; to: PeerId; ok: boolean }
  | { type: 'fitness-changed'; fitness: Fitness }
  /** Hand leadership to that voter (drain, clean shutdown). Ignored during a transfer to another. */
  | { type: 'transfer-requested'; to: PeerId }

export type RaftRole = 'learner' | 'follower' | 'pre-candidate' | 'candidate' | 'leader'

/** One peer's election state. Times are on its monotonic clock. */
export interface ElectionReport {
  votedFor: PeerId | undefined
  /** Undefined when the peer never heard a leader. */
  heardLeaderMs: number | undefined
  /** The peer's last candidacy; its own vote is among those granted. */
  candidacy: { term: number; atMs: number; granted: PeerId[]; refused: PeerId[] } | undefined
}

/** See `RaftProgress`. */
export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/** A read-only view of one peer's `RaftProgress`. */
export interface PeerProgress {
  peer: PeerId
  voter: boolean
  match: number
  silentMs: number
  /** The peer has answered in this term; until then `match` and `silentMs` are meaningless. */
  answered: boolean
  state: ProgressState
  /** The peer lost its log, and counts towards no quorum until a config entry settles that. */
  forgot: boolean
  /** The peer's last heartbeat reply asked not to be made leader: it is stopping or short of disk space. */
  unfit: boolean
}

/** Durable BEFORE any effect that follows it is performed: in the same step, and in later ones. */
export interface PersistEffect {
  type: 'persist'
  /** Counts up by one for each `persist` of this machine. */
  seq: number
  hardState?: HardState
  /** A life that `forgot` is durable BEFORE the rest, and one that is settled only AFTER it. */
  life?: LogLife
  /** Durable BEFORE `log` drops the entries that it replaces. */
  snapshot?: Snapshot
  /** After `snapshot`: `reset` drops every entry; `{ keepFrom }` allows dropping those before it. */
  log?: 'reset' | { keepFrom: number }
  /** Entries from this index on are dropped BEFORE `entries` are appended. */
  truncateFrom?: number
  entries?: RaftEntry[]
}

export type RaftEffect =
  | PersistEffect
  /** An `urgent` message depends on no pending write, so it may overtake earlier `persist`s. */
  | { type: 'send'; to: PeerId; message: RaftMessage; urgent?: true }
  /** Publishes the message on the gossip topic; peers may get it by `send` as well. */
  | { type: 'publish'; topic: 'leader' | 'vote'; message: RaftMessage }
  /**
   * Sends the newest snapshot on disk (this one or a later one) as a `snapshot` message; its end is reported by
   * `snapshot-sent`.
   */
  | { type: 'send-snapshot'; to: PeerId; term: number; snapshot: SnapshotMeta }
  /** Replaces the state machine's state by the snapshot's. */
  | { type: 'restore'; snapshot: Snapshot }
  /** Committed entries, in order and without gaps; each is emitted once per process. */
  | { type: 'apply'; entries: RaftEntry[] }
  /** Snapshots the state machine at exactly `index`. Completion is reported by `snapshot-taken`. */
  | { type: 'take-snapshot'; index: number }
  /** Comes after the `apply` with the proposal's entry, in the same step. */
  | { type: 'proposal-committed'; id: number; index: number }
  | { type: 'proposal-refused'; id: number; code: ProposalRefusal; leader?: PeerId | undefined; term: number }
  | { type: 'read-ready'; id: string; index: number }
  | { type: 'read-refused'; id: string; leader?: PeerId | undefined; term: number }
  | { type: 'voters-committed'; voters: PeerId[]; index: number }
  | { type: 'voters-refused'; voters: PeerId[]; reason: string }
  /** `ready`: leader, and an entry of its own term is committed; only then may it plan, place, change voters or answer reads. */
  | {
      type: 'role-changed'
      role: RaftRole
      term: number
      leader?: PeerId | undefined
      ready: boolean
      /** The human-readable cause. */
      reason: string
    }

/**
 * UNKNOWN_OUTCOME: the command was appended, and a later leader may or may not keep it. With the others it was not
 * appended.
 */
export type ProposalRefusal = Extract<ErrorCode, 'NOT_LEADER' | 'BUSY' | 'TOO_LARGE' | 'UNKNOWN_OUTCOME'>
