import type { FileEntry, Located, TrashEntry, Usage } from '../../dht/client.ts'
import type {
  Connectivity,
  JobEvent,
  JobListing,
  MeshReport,
  PeerStatus,
  HealthWarning,
  Schedule,
  StepProfile,
} from '../../node/control.ts'
import type { CachedDataset, MeshHistory, Placement, StreamStatus } from '../../node/index.ts'

/** Response types of `/api/v1`. The browser code imports nothing else from this folder. */

export type {
  Connectivity,
  JobEvent,
  JobView,
  PeerVitals,
  QueryPlan,
  QueryStep,
  RunOutput,
  Schedule,
  Skew,
  Span,
  StageView,
  StepProfile,
} from '../../node/control.ts'
export type { CachedDataset, MeshEvent, MeshHistory, PeerSample, Placement } from '../../node/index.ts'

/** The output of `shoal status --json`, plus the health warnings (`worries`) of its text form. */
export interface MeshState extends PeerStatus {
  peers: MeshReport['peers']
  connectivity: Connectivity
  worries: HealthWarning[]
  /** What does not affect the health, such as a zone with a majority of the voters. Absent if there is nothing. */
  notes?: string[]
}

/** A job's progress, and the times of its stages in epoch milliseconds. */
export interface JobOutline {
  tasks: number
  done: number
  peersLost: number
  stages: { id: number; startedMs: number; durationMs?: number }[]
}

/** In epoch milliseconds, by the leader's clock. */
export type Interval = [fromMs: number, toMs: number]

export interface StageTimes {
  id: number
  label: string
  lines: string[]
  /** It runs the job's step, so the job's profile describes its tasks. */
  isStep: boolean
  /** The run time of its successful attempts, summed. */
  taskMs: number
  /** When at least one of those ran. */
  busy: Interval[]
  /** When attempts were under way that then failed, or were lost or cancelled. */
  unfinished: Interval[]
}

export interface JobTimes {
  profile?: StepProfile | undefined
  /** Absent if no peer that answers has the job's events. */
  stages?: StageTimes[] | undefined
}

export interface ListedJob extends JobListing {
  outline?: JobOutline
}

export type { Preview, StreamStatus } from '../../node/index.ts'

/** `csv` includes TSV. `parts`: a directory that a job has saved in one of the other formats. */
export type TableFormat = 'csv' | 'jsonl' | 'json' | 'parquet' | 'xlsx' | 'delta' | 'parts'

export interface ListingOrder {
  /** Pagination cursor: the page starts after this name. */
  after: string
  /** A case-insensitive substring of the name. */
  filter: string
  sort: 'name' | 'size' | 'modified'
  isDescending: boolean
}

/** One page of a directory listing. The `sizeBytes` of subdirectories is recursive. */
export interface Listing {
  /** The requested path. If it is a file, the other fields describe its parent directory. */
  entry: FileEntry
  usage: Usage
  entries: FileEntry[]
  more: boolean
  /** The folder has more names than are sorted or filtered. */
  isPartial?: true
  /** Of `entry`, if it is a table. */
  format?: TableFormat
  /** Set if `entry` is in the trash, and can be restored. `path` is its original one. */
  removal?: Pick<Removal, 'path' | 'deletedMs' | 'expiresMs'>
}

export interface Removal extends TrashEntry {
  /** From then on, the mesh may delete it for good. */
  expiresMs: number
}

/** A path that is about to be written, moved or removed. */
export interface ChangeTarget {
  /** What is there now. */
  entry?: FileEntry
  /** Why the web UI must leave it alone. */
  refusal?: string
}

/** The HTTP servers to which the web UI can fail over. */
export interface OtherServers {
  /** The servers. `url` is absent for one that listens on another machine's loopback. */
  doors: { name: string; url?: string }[]
  /** A login ticket, valid once at each server. Anonymous readers get none. */
  ticket?: string
  /** The scope of the reader's token. */
  scope?: string
}

/** Path below `/api/v1/` → its response. */
export interface ApiResponses {
  mesh: MeshState
  history: MeshHistory
  placement: Placement
  jobs: JobListing[]
  schedules: Schedule[]
  streams: StreamStatus[]
  'step-profile': JobTimes
  cached: CachedDataset[]
  files: Listing
  'files/locate': Located
  /** No `text`: the file is binary. */
  'files/head': { text?: string }
  'files/target': ChangeTarget
  trash: { entries: Removal[]; more: boolean }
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
