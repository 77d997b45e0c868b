import { invariant, syncDirectory } from '../../base/index.ts'
import type { DiskSpace, OpenFile } from './disk-space.ts'
import { corrupt, encodeEntry, LogSegment, segmentFirstIndex } from './log-segment.ts'
import type { RaftEntry } from '../raft/raft-types.ts'

export interface LogSegmentsInit {
  directory: string
  /** Size at which a segment is rolled over. */
  segmentBytes?: number
  space: DiskSpace
  openFile: OpenFile
}

const SEGMENT_BYTES = 16 * 1024 * 1024

/** The log's segment files. Invariant: their index ranges are contiguous, even after a crash. */
export class LogSegments {
  readonly #directory: string
  readonly #segmentBytes: number
  readonly #space: DiskSpace
  readonly #openFile: OpenFile
  /** Ascending; entries are appended to the last. */
  #segments: LogSegment[] = []

  constructor({ directory, segmentBytes = SEGMENT_BYTES, space, openFile }: LogSegmentsInit) {
    this.#directory = directory
    this.#segmentBytes = segmentBytes
    this.#space = space
    this.#openFile = openFile
  }

  /** 0 when there are no entries. */
  get lastIndex(): number {
    return this.#segments.at(-1)?.lastIndex ?? 0
  }

  get firstFile(): string | undefined {
    return this.#segments[0]?.file
  }

  get lastFile(): string | undefined {
    return this.#segments.at(-1)?.file
  }

  /** Returns all stored entries. @param names the files in the directory */
  async load(names: readonly string[]): Promise<RaftEntry[]> {
    const ascending = names.flatMap(name => segmentFirstIndex(name) ?? []).sort((a, b) => a - b)
    const entries: RaftEntry[] = []
    for (const [at, firstIndex] of ascending.entries()) {
      const last = at === ascending.length - 1
      const loaded = await LogSegment.load(this.#directory, firstIndex, last, this.#openFile)
      const expected = (entries.at(-1)?.index ?? firstIndex - 1) + 1
      if (firstIndex !== expected && loaded.entries.length === 0) {
        await loaded.segment.remove()
        continue
      }
      this.#segments.push(loaded.segment)
      if (firstIndex !== expected) throw corrupt(loaded.segment.file, 0, `entry ${expected} belongs here`)
      for (const entry of loaded.entries) entries.push(entry)
    }
    return entries
  }

  async append(entries: readonly RaftEntry[]): Promise<void> {
    let records: Buffer[] = []
    let bytes = 0
    for (const entry of entries) {
      const segment = this.#segments.at(-1)
      if (segment === undefined || segment.sizeBytes + bytes >= this.#segmentBytes) {
        // The old segment must be durable first: a gap between files would look like lost entries.
        await this.#appendTo(segment, records)
        await this.sync()
        records = []
        bytes = 0
        const create = (): Promise<LogSegment> =>
          LogSegment.create(this.#directory, entry.index, this.#openFile)
        this.#segments.push(await this.#space.use(create))
        await syncDirectory(this.#directory)
      }
      invariant(
        this.#segments.at(-1)!.lastIndex + records.length + 1 === entry.index,
        'entries go in without a gap',
      )
      const record = encodeEntry(entry)
      records.push(record)
      bytes += record.byteLength
    }
    await this.#appendTo(this.#segments.at(-1), records)
  }

  async #appendTo(segment: LogSegment | undefined, records: readonly Buffer[]): Promise<void> {
    if (segment !== undefined && records.length > 0) await this.#space.use(() => segment.append(records))
  }

  /** Makes what was appended durable. */
  async sync(): Promise<void> {
    const segment = this.#segments.at(-1)
    if (segment !== undefined) await this.#space.use(() => segment.sync())
  }

  async truncateFrom(index: number): Promise<void> {
    // From the end backwards, so that a crash leaves no gap.
    while (this.#segments.length > 0 && this.#segments.at(-1)!.firstIndex >= index) {
      await this.#segments.pop()!.remove()
      await syncDirectory(this.#directory)
    }
    const segment = this.#segments.at(-1)
    if (segment !== undefined && segment.lastIndex >= index) await segment.truncateFrom(index)
  }

  /** Deletes segments with only older entries, the oldest first, so that a crash leaves no gap. */
  async dropBefore(index: number): Promise<void> {
    while (this.#segments.length > 1 && this.#segments[1]!.firstIndex <= index) {
      await this.#segments.shift()!.remove()
    }
  }

  async close(): Promise<void> {
    for (const segment of this.#segments) await segment.close()
    this.#segments = []
  }
}
