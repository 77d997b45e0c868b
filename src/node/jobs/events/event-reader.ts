import { setImmediate } from 'node:timers/promises'
import {
  asPeerId,
  collect,
  hasCode,
  pushAll,
  ShoalError,
  sleep,
  type AbortOptions,
} from '../../../base/index.ts'
import {
  compareJobEvents,
  JOB_EVENT_VERSION,
  JOB_EVENTS,
  jobEvents,
  parseJobEvents,
  type JobEvent,
} from '../../../rdd/watch.ts'
import { EVENT_READER } from '../../config.ts'
import { listJobs, peerStatus, type JobListing } from '../../messages/log-messages.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import type { EventCursor } from './event-log.ts'

/**
 * Reads a job's events for `mesh.jobEvents` and `mesh.jobHistory`. Each leader stores only the events of its own terms,
 * so the client asks several peers and merges their answers, in order and without duplicates.
 */

/** The options of `mesh.jobEvents`. */
export interface JobEventsOptions extends AbortOptions {
  /** Continues until the job ends, across leader changes. @default false: only the events so far */
  follow?: boolean
}

/** The events of a job, merged from the logs of all its leaders. */
export interface JobHistory {
  /** The events, sorted by `term` and `seq`. */
  events: JobEvent[]
  /** Ids of peers that may have events of the job and did not answer. */
  silent: string[]
}

/** @throws JOB_UNKNOWN if no peer knows the job */
export async function jobHistory(
  access: MeshAccess,
  jobId: string,
  options: AbortOptions = {},
): Promise<JobHistory> {
  const { events, silent } = await gather(access, jobId, undefined, options)
  if (events.length === 0) await requireListed(access, jobId, options)
  return { events, silent }
}

/** Yields each event once, in order, as leaders write them. @throws JOB_UNKNOWN if no peer knows the job */
export async function* followJobEvents(
  access: MeshAccess,
  jobId: string,
  options: JobEventsOptions = {},
): AsyncGenerator<JobEvent, void, undefined> {
  let after: EventCursor | undefined
  const emit = function* (events: readonly JobEvent[]): Generator<JobEvent, boolean, undefined> {
    for (const event of events) {
      after = { term: event.term, seq: event.seq }
      yield event
    }
    return events.at(-1)?.type === 'job-ended'
  }
  for (;;) {
    const { events, leader } = await gather(access, jobId, after, options)
    if (events.length === 0 && after === undefined) await requireListed(access, jobId, options)
    if ((yield* emit(events)) || options.follow !== true) return
    let from = leader
    while (from !== undefined) {
      const reply = await ask(access, from, jobId, after, { ...options, waitMs: JOB_EVENTS.waitMaxMs })
      if (yield* emit(reply?.events ?? [])) return
      // A former or unresponsive leader has no later events. The next round queries all peers again.
      if (reply?.leads === undefined) from = undefined
      else if (reply.events.length === 0 && !(await isRunning(access, jobId, options))) {
        yield* emit((await gather(access, jobId, after, options)).events)
        return
      }
    }
    await sleep(EVENT_READER.pauseMs, options)
    if (!(await isRunning(access, jobId, options))) {
      yield* emit((await gather(access, jobId, after, options)).events)
      return
    }
  }
}

/** Asks the leader, the voters and then others, up to `peersMax` peers. Replicas stand in for a lost leader. */
async function gather(
  access: MeshAccess,
  jobId: string,
  after: EventCursor | undefined,
  options: AbortOptions,
): Promise<JobHistory & { leader: string | undefined }> {
  const { leader, members } = (await access.callAttached(peerStatus, {}, options)).head
  const present = members.filter(({ state }) => state !== 'left')
  const rank = { leader: 0, voter: 1, learner: 2 }
  const asked = present
    .toSorted((a, b) => rank[a.role] - rank[b.role])
    .slice(0, EVENT_READER.peersMax)
    .map(({ peerId }) => peerId)
  const answers = await Promise.all(asked.map(peer => ask(access, peer, jobId, after, options)))
  const silent = asked.filter((_, index) => answers[index] === undefined)
  let events = merged(answers)
  const [first] = events
  const hasStart = after !== undefined || (first?.type === 'job-started' && !first.resumed)
  if (!hasStart || silent.length > 0 || present.length < members.length) {
    const replicated = await Promise.all(
      asked
        .filter(peer => !silent.includes(peer))
        .map(peer => ask(access, peer, jobId, after, { ...options, replicas: true })),
    )
    events = merged([{ events }, ...replicated])
  }
  const last = events.at(-1) ?? after
  const isOpen = last !== undefined && events.at(-1)?.type !== 'job-ended'
  if (isOpen && !answers.some(answer => answer?.leads === last.term))
    pushAll(events, lostEnd(await listed(access, jobId, options), last))
  return { events, silent, leader }
}

/** A killed leader loses its latest events. If the job's end was among them, the list of jobs supplies it. */
function lostEnd(job: JobListing | undefined, last: EventCursor): JobEvent[] {
  if (job === undefined || job.status === 'running') return []
  const { jobId, status, startedMs, endedMs = startedMs, tasks = 0, retried = 0 } = job
  // It skips a number, so that views report that events are missing.
  const stamp = { v: JOB_EVENT_VERSION, jobId, term: last.term, seq: last.seq + 2, timeMs: endedMs } as const
  const totals = { durationMs: Math.max(0, endedMs - startedMs), started: tasks + retried, retried }
  const { code = status === 'cancelled' ? 'JOB_CANCELLED' : 'FAILED', reason } = job
  const cause = reason !== undefined && { error: { code, message: reason } }
  return [{ ...stamp, type: 'job-ended', status, ...totals, ...cause }]
}

function merged(answers: readonly ({ events: JobEvent[] } | undefined)[]): JobEvent[] {
  const all = answers.flatMap(answer => answer?.events ?? []).sort(compareJobEvents)
  return all.filter((event, at) => at === 0 || compareJobEvents(all[at - 1]!, event) !== 0)
}

/** Reads all events of the job that the peer has after the cursor; undefined when it does not answer. */
async function ask(
  access: MeshAccess,
  peer: string,
  jobId: string,
  after: EventCursor | undefined,
  { waitMs, replicas, ...options }: AbortOptions & { waitMs?: number; replicas?: true },
): Promise<{ events: JobEvent[]; leads: number | undefined } | undefined> {
  const events: JobEvent[] = []
  let cursor = after
  try {
    for (;;) {
      const head = {
        jobId,
        ...(cursor === undefined ? {} : { after: cursor }),
        ...(waitMs === undefined ? {} : { waitMs }),
        ...(replicas && { replicas }),
      }
      const reply = await access.callPeer(asPeerId(peer), jobEvents, head, options)
      const bytes = await collect(reply.body, JOB_EVENTS.acceptedBytesMax)
      const some = await parseIncrementally(Buffer.from(bytes))
      pushAll(events, some)
      const last = some.at(-1)
      if (!reply.head.more || last === undefined) return { events, leads: reply.head.leads }
      cursor = { term: last.term, seq: last.seq }
    }
  } catch (error) {
    options.signal?.throwIfAborted()
    if (!(error instanceof ShoalError) || hasCode(error, 'BAD_MESSAGE')) throw error
    return undefined
  }
}

/** Yields between chunks: a peer that serves the web UI parses on its main thread, and must not delay gossip. */
export async function parseIncrementally(lines: Buffer): Promise<JobEvent[]> {
  const events: JobEvent[] = []
  for (let start = 0; start < lines.length;) {
    if (start > 0) await setImmediate()
    const end = lines.indexOf('\n', start + JOB_EVENTS.parsedBytes) + 1 || lines.length
    pushAll(events, parseJobEvents(lines.toString('utf8', start, end)))
    start = end
  }
  return events
}

async function listed(
  access: MeshAccess,
  jobId: string,
  options: AbortOptions,
): Promise<JobListing | undefined> {
  const { jobs } = (await access.callAttached(listJobs, {}, options)).head
  return jobs.find(job => job.jobId === jobId)
}

async function isRunning(access: MeshAccess, jobId: string, options: AbortOptions): Promise<boolean> {
  return (await listed(access, jobId, options))?.status === 'running'
}

async function requireListed(access: MeshAccess, jobId: string, options: AbortOptions): Promise<void> {
  if ((await listed(access, jobId, options)) !== undefined) return
  throw new ShoalError('JOB_UNKNOWN', { job: jobId }, `no job ${jobId} is known; \`shoal jobs\` lists them`)
}
