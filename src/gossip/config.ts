/**
 * Membership timers and limits. The values come from memberlist's LAN profile unless a reason is given. Peers with
 * different values interoperate.
 */
export interface MembershipOptions {
  /** Interval of `tick` events while a probe or a suspicion runs. Otherwise the driver sleeps. @default 100 */
  tickMs: number
  /** One peer is probed per interval, whatever the size of the mesh. @default 1_000 */
  probeIntervalMs: number
  /** Timeout of a direct ping, after which helpers probe indirectly. @default 500 */
  probeTimeoutMs: number
  /** Timeout of an indirect probe. Longer than the direct one because it takes four hops. @default 1_000 */
  indirectTimeoutMs: number
  /** Helpers asked when a direct ping fails. @default 3 */
  helpers: number
  /** Limit on probes in flight besides the periodic one; further ones are skipped. @default 16 */
  probesMax: number
  /** Pings forwarded for others at the same time; more are ignored, the asker has other helpers. @default 64 */
  relaysMax: number
  /** Shortest time from suspicion to death, for up to ten members; × log10(members) above. @default 4_000 */
  suspicionMs: number
  /** Ratio of the longest suspicion timeout, which applies with a single accuser, to the shortest. @default 3 */
  suspicionMaxFactor: number
  /** Grace period for a peer that was stopped cleanly to restart before it is logged as down. @default 10_000 */
  restartMs: number
  /** Additional accusers needed to reduce the suspicion timeout to its minimum. @default 3 */
  confirmations: number
  /** Accusers stored and gossiped per member: enough for `enoughAccusers` and `suspicionTimeoutMs`. @default 8 */
  accusersMax: number
  /** Limit on the average number of neighbours that probe a new suspect immediately. @default 8 */
  confirmers: number
  /** A tick later than this means that this process stalled; it then accuses no member. @default 250 */
  stallMs: number
  /** Largest factor by which poor local health scales this peer's probe interval and timeouts. @default 8 */
  healthFactorMax: number
  /** Interval of anti-entropy: the table's hash is compared with one random neighbour. @default 30_000 */
  syncIntervalMs: number
  /**
   * Interval of anti-entropy with one random dead peer, which detects a healed partition. If few members are dead, each
   * peer does so only with a proportional probability, so that no dead member is flooded. @default 5_000
   */
  deadSyncIntervalMs: number
  /** Retry interval for the join peers, while no live member is known. @default 1_000 */
  joinRetryMs: number
  /** Locally originated updates are batched for this long before they are published. @default 200 */
  publishIntervalMs: number
  /** One batch of updates, on the topic or on a ping (it holds at least one). @default 1_024 */
  batchBytes: number
  /** Batches published at one time; the rest waits for the next. @default 8 */
  publishBatchesMax: number
  /** Minimum interval between syncs with senders that are unknown or considered dead. @default 200 */
  strangerSyncIntervalMs: number
  /** An update is piggybacked on this × ⌈log10(members + 1)⌉ pings and acks. @default 4 */
  retransmitFactor: number
  /** Dead and departed members are removed from the table after this. @default 86_400_000 */
  forgetMs: number
  /**
   * Size limit of the table. When full, the longest-gone member is evicted, or else the new one is ignored. @default
   * 10_000
   */
  membersMax: number
  /** Dead-to-alive transitions within `flapWindowMs` that put a member into quarantine. @default 3 */
  flapTurns: number
  /** @default 300_000 */
  flapWindowMs: number
  /** The first quarantine: no new replicas, tasks or votes; each further one lasts twice as long. @default 60_000 */
  quarantineMs: number
  /** The longest quarantine, and how long a member must stay stable to reset the backoff. @default 600_000 */
  quarantineMaxMs: number
}

export const membershipDefaults: Readonly<MembershipOptions> = {
  tickMs: 100,
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectTimeoutMs: 1_000,
  helpers: 3,
  probesMax: 16,
  relaysMax: 64,
  suspicionMs: 4_000,
  suspicionMaxFactor: 3,
  restartMs: 10_000,
  confirmations: 3,
  accusersMax: 8,
  confirmers: 8,
  stallMs: 250,
  healthFactorMax: 8,
  syncIntervalMs: 30_000,
  deadSyncIntervalMs: 5_000,
  joinRetryMs: 1_000,
  publishIntervalMs: 200,
  batchBytes: 1_024,
  publishBatchesMax: 8,
  strangerSyncIntervalMs: 200,
  retransmitFactor: 4,
  forgetMs: 86_400_000,
  membersMax: 10_000,
  flapTurns: 3,
  flapWindowMs: 300_000,
  quarantineMs: 60_000,
  quarantineMaxMs: 600_000,
}

/** Timers and bounds of the election and the replicated log. All peers of a mesh should use the same timers. */
export interface RaftOptions {
  /** Interval of the driver's ticks while the voters change. Otherwise it sleeps until the next deadline. @default 100 */
  tickMs: number
  /**
   * A tick later than this means that this process stalled. The excess does not count towards timeouts, because
   * messages that arrived meanwhile are still unread. @default 250
   */
  stallMs: number
  /**
   * A peer whose disk write has been pending for this long stops sending and answering heartbeats, and so counts as
   * failed. Below this, a slow disk causes no election. @default 5_000
   */
  writeStallMs: number
  /** Leader to voters. A fifth of the shortest election timeout: four may be lost. @default 300 */
  heartbeatMs: number
  /** To learners, which never campaign. In the tree, new entries are batched for half of it. @default 900 */
  learnerHeartbeatMs: number
  /** Up to this many live peers the leader replicates to all; with more, the learners form a tree. @default 8 */
  directPeersMax: number
  /** Average number of children of a peer in that tree. @default 6 */
  treeFanout: number
  /** Election timeouts are uniform in [min, max): long enough for a GC pause and a lazy gossip hop. @default 1_500 */
  electionMinMs: number
  /** @default 3_000 */
  electionMaxMs: number
  /**
   * CheckQuorum window: a leader steps down if no majority answered within it, and peers that heard a leader within it
   * refuse votes. At most `electionMinMs`, or a follower could time out and still be refused. @default 1_500
   */
  quorumWindowMs: number
  /** After the connection to the leader closed, a voter asks for pre-votes within this (random) time. @default 250 */
  earlyElectionMs: number
  /** Interval of a leader's announcements over gossip; up to 12 times as long while nothing changes. @default 5_000 */
  announceMs: number
  /** Entries of one append. @default 256 */
  appendEntriesMax: number
  /**
   * Byte limit of one append (which holds at least one entry), and of a peer's unacknowledged appends, since heartbeats
   * queue behind them on a slow link. It must fit a message head. @default 131_072
   */
  appendBytesMax: number
  /** Appends without a reply per peer; then the leader waits. @default 8 */
  inflightMax: number
  /** A larger command is refused with TOO_LARGE: bulk belongs in blocks, and one entry must not delay heartbeats. @default 262_144 */
  entryBytesMax: number
  /** Entries not committed yet; more proposals are refused with BUSY. @default 4_096 */
  uncommittedMax: number
  /** Bytes not committed yet; more proposals are refused with BUSY. @default 16_777_216 */
  uncommittedBytesMax: number
  /** Reads waiting for their round; more are refused. @default 4_096 */
  readsMax: number
  /** The state machine is snapshotted after this many applied entries … @default 10_000 */
  snapshotEntries: number
  /** … or this many bytes of them, whichever comes first. Bounds the log in memory and on disk. @default 33_554_432 */
  snapshotBytes: number
  /** Entries retained before a snapshot, so that a slightly lagging peer needs no snapshot. @default 1_000 */
  trailingEntries: number
  /** A snapshot transfer that makes no progress for this long is aborted. @default 60_000 */
  snapshotTimeoutMs: number
}

export const raftDefaults: Readonly<RaftOptions> = {
  tickMs: 100,
  stallMs: 250,
  writeStallMs: 5_000,
  heartbeatMs: 300,
  learnerHeartbeatMs: 900,
  directPeersMax: 8,
  treeFanout: 6,
  electionMinMs: 1_500,
  electionMaxMs: 3_000,
  quorumWindowMs: 1_500,
  earlyElectionMs: 250,
  announceMs: 5_000,
  appendEntriesMax: 256,
  appendBytesMax: 131_072,
  inflightMax: 8,
  entryBytesMax: 262_144,
  uncommittedMax: 4_096,
  uncommittedBytesMax: 16_777_216,
  readsMax: 4_096,
  snapshotEntries: 10_000,
  snapshotBytes: 33_554_432,
  trailingEntries: 1_000,
  snapshotTimeoutMs: 60_000,
}

/** Thresholds for promoting learners and replacing voters. */
export interface VotersOptions {
  /** A learner that trails by more entries is not promoted: the commit of its promotion would wait for it. @default 250 */
  trailingMax: number
  /** A learner must have answered within this time to be promoted: two of its heartbeats. @default 2_000 */
  silentMs: number
  /** How long a learner must be healthy before promotion; short, so that a new mesh is safe soon. @default 500 */
  stableMs: number
  /** A voter that is down this long is replaced, if there is a healthy learner. @default 10_000 */
  replaceAfterMs: number
}

export const votersDefaults: Readonly<VotersOptions> = {
  trailingMax: 250,
  silentMs: 2_000,
  stableMs: 500,
  replaceAfterMs: 10_000,
}

/** Limits and timeouts of the replicated log's driver. */
export interface ReplicatedLogOptions {
  /** A proposal whose commit is not known by then rejects with UNKNOWN_OUTCOME. @default 10_000 */
  proposeTimeoutMs: number
  /** A read that finds no leader with a majority by then rejects with NO_QUORUM. @default 3_000 */
  readTimeoutMs: number
  /** Retry interval of a ReadIndex request, since it or its reply may be lost. @default 600 */
  readRetryMs: number
  /** Proposals not settled yet; more reject with BUSY. @default 8_192 */
  proposalsMax: number
  /** Effects waiting for the disk; beyond this, incoming messages are dropped, which Raft tolerates. @default 16_384 */
  effectsMax: number
  /** Snapshots sent at the same time; other peers that need one wait for their turn. @default 2 */
  snapshotsMax: number
  /** Largest snapshot accepted from a leader. @default 1_073_741_824 */
  snapshotBytesMax: number
  /** Largest state (last snapshot plus commands since) that is serialized on the main thread. @default 524_288 */
  snapshotInlineBytes: number
  /** Timeout of a background snapshot, after which the main thread takes it. @default 300_000 */
  snapshotMakeTimeoutMs: number
}

export const replicatedLogDefaults: Readonly<ReplicatedLogOptions> = {
  proposeTimeoutMs: 10_000,
  readTimeoutMs: 3_000,
  readRetryMs: 600,
  proposalsMax: 8_192,
  effectsMax: 16_384,
  snapshotsMax: 2,
  snapshotBytesMax: 1_073_741_824,
  snapshotInlineBytes: 524_288,
  snapshotMakeTimeoutMs: 300_000,
}

/** Free-space settings for the disk that holds the log. */
export interface DiskSpaceOptions {
  /**
   * Size of the ballast file, which is deleted when the disk is full, because deleting files also needs log space. 0
   * disables it. @default 67_108_864
   */
  reserveBytes: number
  /** With a smaller share of the disk free, a leader hands over to a voter with more … @default 0.05 */
  lowShare: number
  /** … but this much is enough on any disk. @default 2_147_483_648 */
  lowBytesMax: number
  /** Interval at which free space is checked and a released reserve is recreated. @default 5_000 */
  spaceCheckMs: number
  /** A write that found the disk full tries again after this. @default 500 */
  spaceRetryMs: number
}

export const diskSpaceDefaults: Readonly<DiskSpaceOptions> = {
  reserveBytes: 67_108_864,
  lowShare: 0.05,
  lowBytesMax: 2_147_483_648,
  spaceCheckMs: 5_000,
  spaceRetryMs: 500,
}
