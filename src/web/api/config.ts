/** Limits and timers of what the page is sent: unit, reason, what happens at the bound. */

export const PAGE = {
  /** How often a peer looks at the mesh while pages are open, however many. With none open it does not look. */
  meshEveryMs: 2_000,
  /** The same for the list of jobs. */
  jobsEveryMs: 500,
  /** In a mesh of more than so many files… */
  manyFiles: 2_000,
  /** …it looks only so often where the first partitions lie: a large folder that changes is sorted for each look. */
  placementEveryMs: 30_000,
  /** How far back each look goes. Looks overlap, so a page that misses one misses nothing. */
  historyWindowMs: 10_000,
  /** How often a live stream sends what is new… */
  liveEveryMs: 250,
  /** …a sign of life… */
  heartbeatEveryMs: 2_000,
  /** …and a new ticket for the other doors. */
  ticketEveryMs: 30_000,
  /** Events of a job that are handled in one go. No more are read until a slow reader has taken them. */
  eventsAtOnce: 500,
  /** The list of jobs shows the stages of so many jobs, the running and the latest ones… */
  outlinesMax: 20,
  /** …if they last so long: the events of short jobs are dear to find… */
  outlineMinMs: 1_000,
  /** …and reads the events of so many at a time. */
  outlinesAtOnce: 5,
  /** Entries of a folder in one answer. */
  entriesAtOnce: 200,
  /** Names of a folder that one request sorts or filters. Later ones are left out, and the answer says so. */
  scannedMax: 100_000,
  /** Bytes of the beginning of a file that are shown. */
  headBytes: 4_096,
  /** How long a request waits for the leader to cancel a job or to list cached datasets. */
  leaderWaitMs: 10_000,
} as const
