import type { FileEntry, Located, TrashEntry, Usage } from '../../dht/client.ts'
import type { Connectivity, JobEvent, JobListing, MeshReport, PeerStatus, Worry } from '../../node/control.ts'
import type { CachedDataset, MeshHistory, Placement } from '../../node/index.ts'

/** What `/api/v1` answers. The page imports these types, and nothing else of this room. */

export type {
  Connectivity,
  JobEvent,
  JobView,
  PeerVitals,
  QueryPlan,
  QueryStep,
  Skew,
  Span,
  StageView,
} from '../../node/control.ts'
export type { CachedDataset, MeshEvent, MeshHistory, PeerSample, Placement } from '../../node/index.ts'

/** What `shoal status --json` prints, and the worries that it prints for people. */
export interface MeshState extends PeerStatus {
  peers: MeshReport['peers']
  connectivity: Connectivity
  worries: Worry[]
}

/** How far a job is, and when its stages ran, in ms since 1970. */
export interface JobOutline {
  tasks: number
  done: number
  peersLost: number
  stages: { id: number; startedMs: number; durationMs?: number }[]
}

export interface ListedJob extends JobListing {
  outline?: JobOutline
}

export type { Preview } from '../../node/index.ts'

/** `csv` includes TSV. `parts`: a directory that a job has saved in one of the other formats. */
export type TableFormat = 'csv' | 'jsonl' | 'json' | 'parquet' | 'xlsx' | 'delta' | 'parts'

export interface ListingOrder {
  /** A name; the page begins behind it. */
  after: string
  /** Part of a name, in any case. */
  filter: string
  sort: 'name' | 'size' | 'modified'
  isDescending: boolean
}

/** One page of a folder. The `sizeBytes` of folders in it is that of all below them. */
export interface Listing {
  /** What the path names. When it is a file, the rest is about the folder in which it lies. */
  entry: FileEntry
  usage: Usage
  entries: FileEntry[]
  more: boolean
  /** The folder has more names than are sorted or filtered. */
  isPartial?: true
  /** Of `entry`, if it is a table. */
  format?: TableFormat
}

/** Where a page can go on when its peer dies. */
export interface OtherServers {
  /** A door has no `url` when it listens on the loopback of another machine. */
  doors: { name: string; url?: string }[]
  /** Opens each of them once. Readers without the token get none. */
  ticket?: string
}

/** Path below `/api/v1/` → its answer. */
export interface ApiResponses {
  mesh: MeshState
  history: MeshHistory
  placement: Placement
  jobs: JobListing[]
  cached: CachedDataset[]
  files: Listing
  'files/locate': Located
  /** No `text`: the file is binary. */
  'files/head': { text?: string }
  trash: { entries: TrashEntry[]; more: boolean }
}

/** Name of a server-sent event → its data. */
export interface LiveEvents {
  beat: { nowMs: number }
  mesh: MeshState
  news: MeshHistory
  placement: Placement
  jobs: ListedJob[]
  doors: OtherServers
  job: JobEvent[]
  /** No more events of the job will come. */
  'job-end': { error?: { code: string; message: string } }
}
