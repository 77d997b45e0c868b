import type { PeerDisk } from './worker/storage/peer-files.ts'

/** What a peer shares with its query processes, which run small queries as its workers run tasks. */
export interface QueryHost {
  disk: PeerDisk
  /** The part of its memory budget that jobs are not using. */
  spareBytes(): number
  /** Removes what a process that has ended has left in the cache directory. */
  removeFiles(filePrefix: string): void
}
