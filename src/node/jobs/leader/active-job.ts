import type { JobSpec, Plan, Requester } from '../../../rdd/index.ts'
import type { EarlierProgress, RepeatedWork } from '../repeated-work.ts'
import type { AttachedListener } from './job-listener.ts'

export interface Submission {
  jobId: string
  name: string
  session: string
  planHash: string
  requester: Requester
  accepted: number[]
  /** Earlier small jobs that the requester has closed. */
  over?: string[]
  earlier?: EarlierProgress
}

/** What the leader knows of a job, beside the scheduler's state. */
export interface ActiveJob {
  name: string
  planBytes: Uint8Array
  planHash: string
  session: string
  requester: Requester
  /** Set for a detached job, whose results are part files in this directory. */
  kept?: { directory: string; suffix: string }
  plan: Plan
  spec: JobSpec
  /** Executors that have the plan. */
  sentTo: Set<string>
  news: AttachedListener
  /** Set for a job that was taken over. */
  repeated?: RepeatedWork
}
