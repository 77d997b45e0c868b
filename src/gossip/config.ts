/**
 * Membership timers and limits. The values come from memberlist's LAN profile unless a reason is given. Peers with
 * different values interoperate.
 */
export const membershipDefaults = {
  /** Interval of `tick` events while a probe or a suspicion runs. Otherwise the driver sleeps. */
  tickMs: 100,
  /** One peer is probed per interval, whatever the size of the mesh. */
  probeIntervalMs: 1_000,
  /** Timeout of a direct ping, after which helpers probe indirectly. */
  probeTimeoutMs: 500,
  /** Timeout of an indirect probe. Longer than the direct one because it takes four hops. */
  indirectTimeoutMs: 1_000,
  /** Peers that are asked to probe indirectly when a direct ping fails. */
  helpers: 3,
  /** Limit on probes in flight besides the periodic one; further ones are skipped. */
  probesMax: 16,
  /** Concurrent indirect probes for other peers. Further requests are ignored, since the sender has other helpers. */
  relaysMax: 64,
  /** Shortest time from suspicion to death. Above ten members it is multiplied by log10(members). */
  suspicionMs: 4_000,
  /** Ratio of the longest suspicion timeout, which applies with a single accuser, to the shortest. */
  suspicionMaxFactor: 3,
  /** Grace period for a peer that was stopped cleanly to restart before it is logged as down. */
  restartMs: 10_000,
  /** Additional accusers needed to reduce the suspicion timeout to its minimum. */
  confirmations: 3,
  /** Accusers stored and gossiped per member: enough for `enoughAccusers` and `suspicionTimeoutMs`. */
  accusersMax: 8,
  /** Limit on the average number of neighbours that probe a new suspect immediately. */
  confirmers: 8,
  /** A tick later than this means that this process stalled; it then accuses no member. */
  stallMs: 250,
  /** Largest factor by which poor local health scales this peer's probe interval and timeouts. */
  healthFactorMax: 8,
  /** Interval of anti-entropy: the table's hash is compared with one random neighbour. */
  syncIntervalMs: 30_000,
  /**
   * Interval of anti-entropy with one random dead peer, which detects a healed partition. If few members are dead, each
   * peer does so only with a proportional probability, so that no dead member is flooded.
   */
  deadSyncIntervalMs: 5_000,
  /** Retry interval for the join peers, while no live member is known. */
  joinRetryMs: 1_000,
  /** Locally originated updates are batched for this long before they are published. */
  publishIntervalMs: 200,
  /** Size limit of a batch of updates, published or piggybacked on a ping. A batch holds at least one. */
  batchBytes: 1_024,
  /** Batches published per interval. The rest wait for the next one. */
  publishBatchesMax: 8,
  /** Minimum interval between syncs with senders that are unknown or considered dead. */
  strangerSyncIntervalMs: 200,
  /** An update is piggybacked on this × ⌈log10(members + 1)⌉ pings and acks. */
  retransmitFactor: 4,
  /** Dead and departed members are removed from the table after this. */
  forgetMs: 86_400_000,
  /** Temporary members are removed sooner, because thousands may come and go in a day. */
  forgetTemporaryMs: 3_600_000,
  /** Size limit of the table. When full, the longest-gone member is evicted, or else the new one is ignored. */
  membersMax: 10_000,
  /** Dead-to-alive transitions within `flapWindowMs` that put a member into quarantine. */
  flapTurns: 3,
  /** The window in which those transitions are counted. */
  flapWindowMs: 300_000,
  /** Length of the first quarantine, in which a member gets no new replicas, tasks or vote. It doubles each time. */
  quarantineMs: 60_000,
  /** The longest quarantine, and how long a member must stay stable to reset the backoff. */
  quarantineMaxMs: 600_000,
}
export type MembershipOptions = typeof membershipDefaults

/** Timers and bounds of the election and the replicated log. All peers of a mesh should use the same timers. */
export const raftDefaults = {
  /** Interval of the driver's ticks while the voters change. Otherwise it sleeps until the next deadline. */
  tickMs: 100,
  /**
   * A tick later than this means that this process stalled. The excess does not count towards timeouts, because
   * messages that arrived meanwhile are still unread.
   */
  stallMs: 250,
  /**
   * A peer whose disk write has been pending for this long stops sending and answering heartbeats, and so counts as
   * failed. Below this, a slow disk causes no election.
   */
  writeStallMs: 5_000,
  /** Interval of heartbeats to voters. It is a fifth of the shortest election timeout, so four may be lost. */
  heartbeatMs: 300,
  /** Interval of heartbeats to learners, which never campaign. In the tree, new entries are batched for half of it. */
  learnerHeartbeatMs: 900,
  /** Up to this many live peers the leader replicates to all; with more, the learners form a tree. */
  directPeersMax: 8,
  /** Average number of children of a peer in that tree. */
  treeFanout: 6,
  /** Lower bound of the random election timeout: long enough for a GC pause and a lazy gossip hop. */
  electionMinMs: 1_500,
  /** Upper bound of the random election timeout. */
  electionMaxMs: 3_000,
  /**
   * CheckQuorum window: a leader steps down if no majority answered within it, and peers that heard a leader within it
   * refuse votes. At most `electionMinMs`, or a follower could time out and still be refused.
   */
  quorumWindowMs: 1_500,
  /** After the connection to the leader closed, a voter asks for pre-votes within this (random) time. */
  earlyElectionMs: 250,
  /** Interval of a leader's announcements over gossip; up to 12 times as long while nothing changes. */
  announceMs: 5_000,
  /** Entry limit of one append. */
  appendEntriesMax: 256,
  /**
   * Byte limit of one append (which holds at least one entry), and of a peer's unacknowledged appends, since heartbeats
   * queue behind them on a slow link. It must fit a message head.
   */
  appendBytesMax: 131_072,
  /** Unacknowledged appends per peer, after which the leader waits. */
  inflightMax: 8,
  /** Size limit of a command, so that one entry cannot delay heartbeats. A larger one is refused with TOO_LARGE. */
  entryBytesMax: 262_144,
  /** Entries not committed yet; more proposals are refused with BUSY. */
  uncommittedMax: 4_096,
  /** Bytes not committed yet; more proposals are refused with BUSY. */
  uncommittedBytesMax: 16_777_216,
  /** Reads that wait for a round of heartbeats to confirm the leader. More are refused. */
  readsMax: 4_096,
  /** The state machine is snapshotted after this many applied entries. */
  snapshotEntries: 10_000,
  /** It is also snapshotted after this many bytes of entries, which bounds the log in memory and on disk. */
  snapshotBytes: 33_554_432,
  /** Entries retained before a snapshot, so that a slightly lagging peer needs no snapshot. */
  trailingEntries: 1_000,
  /** A snapshot transfer that makes no progress for this long is aborted. */
  snapshotTimeoutMs: 60_000,
}
export type RaftOptions = typeof raftDefaults

/** Thresholds for promoting learners and replacing voters. */
export const votersDefaults = {
  /** A learner that trails by more entries is not promoted: the commit of its promotion would wait for it. */
  trailingMax: 250,
  /** A learner must have answered within this time to be promoted: two of its heartbeats. */
  silentMs: 2_000,
  /** How long a learner must be healthy before promotion; short, so that a new mesh is safe soon. */
  stableMs: 500,
  /** A voter that is down this long is replaced by a healthy learner, or removed if enough voters remain. */
  replaceAfterMs: 10_000,
}
export type VotersOptions = typeof votersDefaults

/** Limits and timeouts of the replicated log's driver. */
export const replicatedLogDefaults = {
  /** A proposal whose commit is not known by then rejects with UNKNOWN_OUTCOME. */
  proposeTimeoutMs: 10_000,
  /** A read that finds no leader with a majority by then rejects with NO_QUORUM. */
  readTimeoutMs: 3_000,
  /** Retry interval of a ReadIndex request, since it or its reply may be lost. */
  readRetryMs: 600,
  /** Proposals not settled yet; more reject with BUSY. */
  proposalsMax: 8_192,
  /** Effects waiting for the disk; beyond this, incoming messages are dropped, which Raft tolerates. */
  effectsMax: 16_384,
  /** Snapshots sent at the same time; other peers that need one wait for their turn. */
  snapshotsMax: 2,
  /** Largest snapshot accepted from a leader. */
  snapshotBytesMax: 1_073_741_824,
  /** Largest state (last snapshot plus commands since) that is serialized on the main thread. */
  snapshotInlineBytes: 524_288,
  /** Timeout of a background snapshot, after which the main thread takes it. */
  snapshotMakeTimeoutMs: 300_000,
}
export type ReplicatedLogOptions = typeof replicatedLogDefaults

/** Free-space settings for the disk that holds the log. */
export const diskSpaceDefaults = {
  /**
   * Size of the ballast file, which is deleted when the disk is full, because deleting files also needs log space. 0
   * disables it.
   */
  reserveBytes: 67_108_864,
  /** With a smaller fraction of its disk free, a leader hands over to a voter that has more. */
  lowShare: 0.05,
  /** This much free space is enough on any disk, whatever `lowShare` says. */
  lowBytesMax: 2_147_483_648,
  /** Interval at which free space is checked and a released reserve is recreated. */
  spaceCheckMs: 5_000,
  /** A write that found the disk full tries again after this. */
  spaceRetryMs: 500,
}
export type DiskSpaceOptions = typeof diskSpaceDefaults
