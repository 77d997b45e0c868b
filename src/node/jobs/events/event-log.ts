import { createHash } from 'node:crypto'
import { appendFile, mkdir, readdir, readFile, rename, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { zstdCompress, zstdDecompress } from 'node:zlib'
import { pushAll, toWire, Waiters, type Logger } from '../../../base/index.ts'
import type { JobEvent } from '../../../rdd/index.ts'
import { EVENT_LOG } from '../../config.ts'

/** A position in a job's events. Readers request the events after it. */
export interface EventCursor {
  term: number
  seq: number
}

interface EventLogOptions {
  directory: string
  log: Logger
  /** Whether the job history has the job. Its events then outlast those of later jobs. */
  isListed?: (jobId: string) => boolean
}

interface OpenJob {
  /** The latest events, in order. Those before the index `written` are in the file. */
  events: JobEvent[]
  written: number
  ended: boolean
  /** True while this peer leads the job and may write more events. */
  isLed: boolean
  /** True once the job has outlived a flush. It then gets its own file. */
  isLong: boolean
  /** The job may be resumed after it ends, so its events must not go to a shared file. */
  needsOwnFile?: true
}

interface StoredFile {
  bytes: number
  /** False unless this process has finished the last write. The file may then end in half a line. */
  isWhole: boolean
}

/** Prefix of files that short jobs share. No job id contains a dot. */
const SHARED = 'short.'
const LINES = '.jsonl'
const COMPRESSED = '.jsonl.zst'
/** Each chunk costs an event loop turn, and the default of 16 KiB would take hundreds. */
const DECOMPRESS_CHUNK_BYTES = 1024 * 1024
const compress = promisify(zstdCompress)
const decompress = promisify(zstdDecompress)

/**
 * Stores job events on this peer's disk, as JSON lines in `events/<session>-<number>.jsonl`. `JobEvents` appends while
 * the peer leads, and `serveJobEvents` reads; a second instance stores the replicas from other leaders. Short jobs
 * share files, as there may be hundreds per second, and the events of listed jobs go last. Writes are asynchronous: a
 * killed peer loses its last events, and a disk failure loses events but fails no job.
 */
export class EventLog implements AsyncDisposable {
  readonly #directory: string
  readonly #log: Logger
  readonly #isListed: (jobId: string) => boolean
  readonly #open = new Map<string, OpenJob>()
  /** File name → file, the oldest first. */
  readonly #files = new Map<string, StoredFile>()
  readonly #readers = new Waiters()
  #flushing: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | undefined
  #failing = false
  #closing = false
  onAppend: ((event: JobEvent) => void) | undefined

  private constructor(options: EventLogOptions) {
    this.#isListed = options.isListed ?? (() => false)
    this.#directory = options.directory
    this.#log = options.log
  }

  static async open(options: EventLogOptions): Promise<EventLog> {
    const log = new EventLog(options)
    try {
      await log.#scan()
    } catch (error) {
      options.log.warn({ error: toWire(error) }, 'the event log of jobs cannot be read')
    }
    return log
  }

  async #scan(): Promise<void> {
    await mkdir(this.#directory, { recursive: true })
    const found: { name: string; bytes: number; mtimeMs: number }[] = []
    for (const name of await readdir(this.#directory)) {
      if (!name.endsWith(LINES) && !name.endsWith(COMPRESSED)) continue
      const { size, mtimeMs } = await stat(join(this.#directory, name))
      found.push({ name, bytes: size, mtimeMs })
    }
    found.sort((a, b) => a.mtimeMs - b.mtimeMs)
    for (const { name, bytes } of found) this.#files.set(name, { bytes, isWhole: false })
    await this.#enforceRetention()
  }

  /** Adds events of one or more jobs, in order. Returns before they are written. */
  append(events: readonly JobEvent[]): void {
    for (const event of events) {
      const job = this.#opened(event.jobId)
      job.events.push(event)
      this.onAppend?.(event)
      job.isLed = true
      job.ended = event.type === 'job-ended'
    }
    this.#readers.wake()
    this.#writeSoon()
  }

  /** Call before the first event of a job that may be resumed. */
  useOwnFile(jobId: string): void {
    this.#opened(jobId).needsOwnFile = true
  }

  #opened(jobId: string): OpenJob {
    const job = this.#open.get(jobId) ?? { events: [], written: 0, ended: false, isLed: true, isLong: false }
    this.#open.set(jobId, job)
    return job
  }

  #writeSoon(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      void this.flush()
    }, EVENT_LOG.writeEveryMs).unref()
  }

  /** Reads whole lines after the cursor, up to `bytesMax`, but at least one if there is any. */
  async read(
    jobId: string,
    after: EventCursor | undefined,
    bytesMax: number,
  ): Promise<{ text: string; more: boolean }> {
    const recent = this.#recent(jobId, after)
    if (recent !== undefined)
      return cut(
        recent.map(event => JSON.stringify(event)),
        bytesMax,
      )
    await this.flush()
    const { lines, more } = await this.#linesOf(jobId, after, bytesMax)
    if (more) return { text: cut(lines, bytesMax).text, more }
    const last = lines.length === 0 ? undefined : cursorOf(lines.at(-1)!)
    for (const event of this.#open.get(jobId)?.events ?? [])
      if (last === undefined || isAfter(event, last)) lines.push(JSON.stringify(event))
    return cut(after === undefined ? lines : lines.filter(line => isAfter(cursorOf(line), after)), bytesMax)
  }

  /** Events after the cursor from memory; undefined when some of them are only in the file. */
  #recent(jobId: string, after: EventCursor | undefined): JobEvent[] | undefined {
    const job = this.#open.get(jobId)
    const first = job?.events[0]
    if (job === undefined || first === undefined || after === undefined) return undefined
    const isWhole = after.term === first.term && first.seq <= after.seq + 1
    return isWhole ? job.events.filter(event => isAfter(event, after)) : undefined
  }

  /** Resolves when there are events after the cursor, after `waitMs`, or when it is aborted. */
  async changed(
    jobId: string,
    after: EventCursor | undefined,
    { waitMs, signal }: { waitMs: number; signal: AbortSignal },
  ): Promise<void> {
    const hasChanged = (): boolean => {
      const last = this.#open.get(jobId)?.events.at(-1)
      return this.#closing || (last !== undefined && (after === undefined || isAfter(last, after)))
    }
    await this.#readers.until(hasChanged, waitMs, signal)
  }

  /** Resolves when all events so far are in files, unless the disk fails. */
  async flush(): Promise<void> {
    const before = this.#flushing
    this.#flushing = before.then(() => this.#write())
    await this.#flushing
  }

  /** Flushes and releases the open jobs, when another peer will write their further events. */
  releaseJobs(): void {
    for (const job of this.#open.values()) job.isLed = false
    void this.flush()
  }

  async #write(): Promise<void> {
    await this.#writeShort()
    for (const [jobId, job] of this.#open) {
      if (job.isLed && this.#mayShareFile(jobId, job) && !this.#closing && (job.ended || !job.isLong)) {
        job.isLong = true
        this.#writeSoon()
        continue
      }
      try {
        while (job.written < job.events.length) await this.#writeSome(jobId, job)
        if (job.ended) await this.#compress(jobId)
        this.#failing = false
      } catch (error) {
        this.#warn(error)
        job.written = job.events.length
      }
      const surplus = Math.min(job.written, job.events.length - EVENT_LOG.recentMax)
      if ((job.ended || !job.isLed) && job.written === job.events.length) this.#open.delete(jobId)
      else if (surplus > 0) {
        job.events.splice(0, surplus)
        job.written -= surplus
      }
    }
    await this.#enforceRetention()
  }

  #mayShareFile(jobId: string, { written, events, needsOwnFile }: OpenJob): boolean {
    const isShort = written === 0 && events.length <= EVENT_LOG.shortEventsMax
    return isShort && !needsOwnFile && !this.#files.has(fileName(jobId) + LINES)
  }

  async #writeShort(): Promise<void> {
    const some: JobEvent[] = []
    const write = async (): Promise<void> => {
      if (some.length === 0) return
      const shared = [...this.#files.keys()].filter(name => name.startsWith(SHARED))
      const last = shared.at(-1)
      const isFull = last === undefined || this.#files.get(last)!.bytes >= EVENT_LOG.sharedBytes
      const name = isFull ? `${SHARED}${Date.now()}${LINES}` : last
      try {
        await this.#appendTo(name, some.splice(0).map(lineOf))
        if (isFull && shared.length >= EVENT_LOG.sharedFilesMax) await this.#removeShared(shared[0]!)
        this.#failing = false
      } catch (error) {
        this.#warn(error)
      }
    }
    for (const [jobId, job] of this.#open) {
      if (!job.ended || !this.#mayShareFile(jobId, job)) continue
      this.#open.delete(jobId)
      pushAll(some, job.events)
      if (some.length >= EVENT_LOG.writeEventsMax) await write()
    }
    await write()
  }

  /** First gives each listed job in it a file of its own. */
  async #removeShared(name: string): Promise<void> {
    try {
      const text = await readFile(join(this.#directory, name), 'utf8')
      // What follows the last line break is at most half a line.
      const byJob = Map.groupBy(text.split('\n').slice(0, -1), line => /"jobId":"([^"]*)"/.exec(line)?.[1])
      for (const [jobId, lines] of byJob) {
        if (jobId === undefined || !this.#isListed(jobId) || this.#ownFiles(jobId).length > 0) continue
        await this.#appendTo(fileName(jobId) + LINES, lines)
      }
    } finally {
      await this.#remove(name)
    }
  }

  #ownFiles(jobId: string): string[] {
    return [fileName(jobId) + COMPRESSED, fileName(jobId) + LINES].filter(name => this.#files.has(name))
  }

  /** Writes one batch. Serializing a long list at once would delay heartbeats. */
  async #writeSome(jobId: string, job: OpenJob): Promise<void> {
    const some = job.events.slice(job.written, job.written + EVENT_LOG.writeEventsMax)
    await this.#appendTo(fileName(jobId) + LINES, some.map(lineOf))
    job.written += some.length
  }

  /** First removes half a line that a crash or a full disk has left, because the next event would be joined to it. */
  async #appendTo(name: string, lines: readonly string[]): Promise<void> {
    const path = join(this.#directory, name)
    const file = this.#files.get(name) ?? { bytes: 0, isWhole: false }
    const stored = file.isWhole ? undefined : await readFile(path).catch(() => undefined)
    if (stored !== undefined) {
      file.bytes = stored.lastIndexOf('\n') + 1
      await truncate(path, file.bytes)
    }
    const text = lines.map(line => `${line}\n`).join('')
    file.isWhole = false
    await appendFile(path, text)
    this.#count(name, file.bytes + Buffer.byteLength(text))
  }

  /** Warns once, not for every job, while the disk fails. */
  #warn(error: unknown): void {
    if (!this.#failing)
      this.#log.warn({ error: toWire(error) }, 'events of jobs cannot be written: they are lost')
    this.#failing = true
  }

  /** Records a file's size, and marks it as the newest. */
  #count(name: string, bytes: number): void {
    this.#files.delete(name)
    this.#files.set(name, { bytes, isWhole: true })
  }

  async #compress(jobId: string): Promise<void> {
    const name = fileName(jobId)
    const lines = this.#files.get(name + LINES)
    // A compressed file exists if the job was led here before. That is rare, and readers read both files.
    if (lines === undefined || lines.bytes < EVENT_LOG.compressBytesMin || this.#files.has(name + COMPRESSED))
      return
    const from = join(this.#directory, name + LINES)
    const to = join(this.#directory, name + COMPRESSED)
    const compressed = await compress(await readFile(from))
    await writeFile(`${to}.new`, compressed)
    await rename(`${to}.new`, to)
    await rm(from)
    this.#files.delete(name + LINES)
    this.#count(name + COMPRESSED, compressed.byteLength)
  }

  async #enforceRetention(): Promise<void> {
    let bytes = 0
    for (const file of this.#files.values()) bytes += file.bytes
    const fits = (): boolean => this.#files.size <= EVENT_LOG.filesMax && bytes <= EVENT_LOG.bytesMax
    if (fits()) return
    const { unneeded = [], needed = [] } = Object.groupBy(this.#files, ([name]) =>
      this.#isNeeded(name) ? 'needed' : 'unneeded',
    )
    for (const [name, file] of [...unneeded, ...needed]) {
      bytes -= file.bytes
      await this.#remove(name)
      if (fits()) return
    }
  }

  #isNeeded(name: string): boolean {
    const jobId = name.slice(0, name.indexOf('.')).replace('-', '/')
    return name.startsWith(SHARED) || this.#open.has(jobId) || this.#isListed(jobId)
  }

  async #remove(name: string): Promise<void> {
    this.#files.delete(name)
    await rm(join(this.#directory, name), { force: true })
  }

  /** Decodes only the requested range of a job's own files. Decoding everything would delay heartbeats. */
  async #linesOf(
    jobId: string,
    after: EventCursor | undefined,
    bytesMax: number,
  ): Promise<{ lines: string[]; more: boolean }> {
    const mine = `"jobId":${JSON.stringify(jobId)},`
    const lines: string[] = []
    const files = this.#ownFiles(jobId)
    // A job that runs, or has a file of its own, has no events in shared files.
    const mayBeShort = files.length === 0 && !this.#open.has(jobId)
    const shared = [...this.#files.keys()].filter(name => name.startsWith(SHARED)).sort()
    for (const name of mayBeShort ? shared : files) {
      const bytes = await readFile(join(this.#directory, name))
      const all = name.endsWith(COMPRESSED)
        ? await decompress(bytes, { chunkSize: DECOMPRESS_CHUNK_BYTES })
        : bytes
      const start = mayBeShort || after === undefined ? 0 : startAfter(all, after)
      const end = mayBeShort ? all.length : lineEnd(all, start + bytesMax)
      const text = all.toString('utf8', start, end)
      // A killed peer may have written half of its last line.
      pushAll(
        lines,
        text.split('\n').filter(line => line.includes(mine) && line.endsWith('}')),
      )
      if (end < all.length) return { lines, more: true }
    }
    return { lines, more: false }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearTimeout(this.#timer)
    this.#closing = true
    await this.flush()
    this.#readers.wake()
  }
}

/** The file name for a job id. Ids come from clients, so one of unusual form is hashed. */
function fileName(jobId: string): string {
  if (/^\w{1,100}\/\d{1,16}$/.test(jobId)) return jobId.replace('/', '-')
  return createHash('sha256').update(jobId).digest('hex')
}

function lineOf(event: JobEvent): string {
  return JSON.stringify(event)
}

function isAfter(event: EventCursor, after: EventCursor): boolean {
  return event.term > after.term || (event.term === after.term && event.seq > after.seq)
}

/** Extracts the cursor without parsing the line. Quotes inside strings are escaped, so they cannot match. */
function cursorOf(line: string): EventCursor {
  const found = /"term":(\d+),"seq":(\d+),/.exec(line)
  return { term: Number(found?.[1] ?? -1), seq: Number(found?.[2] ?? -1) }
}

/** Binary search for the offset of the first line after the cursor, in the lines of one job. */
function startAfter(lines: Buffer, after: EventCursor): number {
  let low = 0
  // A killed peer may have left half a line at the end.
  for (let high = lines.lastIndexOf('\n') + 1; low < high;) {
    const middle = (low + high) >> 1
    const start = lines.subarray(0, middle).lastIndexOf('\n') + 1
    const end = lineEnd(lines, middle)
    if (isAfter(cursorOf(lines.toString('utf8', start, end)), after)) high = start
    else low = end
  }
  return low
}

function lineEnd(lines: Buffer, from: number): number {
  return lines.indexOf('\n', from) + 1 || lines.length
}

function cut(lines: readonly string[], bytesMax: number): { text: string; more: boolean } {
  let text = ''
  let bytes = 0
  for (const [index, line] of lines.entries()) {
    bytes += Buffer.byteLength(line) + 1
    if (bytes > bytesMax && index > 0) return { text, more: true }
    text += `${line}\n`
  }
  return { text, more: false }
}
