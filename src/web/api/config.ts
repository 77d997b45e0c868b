/** Limits and timers of the web UI's API. */
export const PAGE = {
  /** How often a peer polls the mesh state, once for all open pages. With none open it does not poll. */
  meshEveryMs: 2_000,
  /** A large mesh is polled less often, at this interval for each member, unless its members or its leader change. */
  meshEveryMsPerMember: 100,
  /** How often it polls the job list. */
  jobsEveryMs: 500,
  /** Above this many files, placement is polled only every `placementEveryMs`. */
  manyFiles: 2_000,
  /**
   * Placement poll interval in a mesh with many files, where each poll may have to sort a large directory that changed.
   */
  placementEveryMs: 30_000,
  /** Window of mesh history in each poll. Windows overlap, so a page that misses one loses no event. */
  historyWindowMs: 10_000,
  /** How often a live stream sends updates. */
  liveEveryMs: 250,
  /** How often it sends a heartbeat. */
  heartbeatEveryMs: 2_000,
  /** How often it sends a fresh login ticket for failover. */
  ticketEveryMs: 30_000,
  /** Batch size for job events. The next batch is read only when the client has taken this one. */
  eventsAtOnce: 500,
  /** Jobs whose stages the job list shows, running and latest ones first. */
  outlinesMax: 20,
  /** Shorter jobs get no outline, because their events are expensive to find. */
  outlineMinMs: 1_000,
  /** Jobs whose events are read concurrently for outlines. */
  outlinesAtOnce: 5,
  /** Directory entries per response. */
  entriesAtOnce: 200,
  /** Directory entries that one request sorts or filters. Later ones are omitted, and the response says so. */
  scannedMax: 100_000,
  /** Bytes of the beginning of a file that are shown. */
  headBytes: 4_096,
  /** How long a request waits for the leader to cancel a job or to list cached datasets. */
  leaderWaitMs: 10_000,
} as const
