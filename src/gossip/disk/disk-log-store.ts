import { mkdir, open, readdir, readFile, stat, unlink, type FileHandle } from 'node:fs/promises'
import path from 'node:path'
import { crc32 } from 'node:zlib'
import { z } from 'zod'
import { messageOf } from '../../base/caught-value.ts'
import { hasCode, pack, ShoalError, syncDirectory, unpack, type PeerId } from '../../base/index.ts'
import type { DiskSpaceOptions } from '../config.ts'
import { DiskSpace, type OpenFile, type SpaceState } from './disk-space.ts'
import { commitFile, prepareFile, replaceFile, TEMPORARY_SUFFIX } from './durable-file.ts'
import {
  finishSettingAside,
  readLife,
  readChecksummed,
  setAside,
  withChecksum,
  writeLife,
} from './log-damage.ts'
import type { LifeRecord } from './log-damage.ts'
import { corrupt, segmentFirstIndex } from './log-segment.ts'
import { LogSegments } from './log-segments.ts'
import type { LogStore, StoredLog } from './log-store.ts'
import { peerId } from '../messages.ts'
import type { HardState, LogLife, PersistEffect, RaftEntry, Snapshot } from '../raft/raft-types.ts'
import { readSnapshotFile, snapshotIndex, snapshotName, snapshotParts } from './snapshot-file.ts'

export interface DiskLogStoreOptions {
  /** Size at which a segment is rolled over. Segments are read and deleted whole. @default 16 MiB */
  segmentBytes?: number
  /**
   * The peer that owns the log. A corrupt log is moved aside and the peer restarts as a learner, unless it was the only
   * voter. Without `self`, corruption throws LOG_CORRUPT and nothing is modified.
   */
  self?: PeerId
  /** @default no reserve */
  space?: Partial<DiskSpaceOptions>
  /** @default that of node:fs */
  openFile?: OpenFile
  /** @default Date.now */
  wallMs?: () => number
}

/** The older snapshot is the fallback if the newer one is corrupt, as long as the log reaches back to it. */
const SNAPSHOTS_RETAINED = 2

const HARD_STATE_FILE = 'hard'
/**
 * Records the durable index after each flush. Not synced: it survives a process crash, but perhaps not a power loss.
 */
const MARK_FILE = 'mark'
const MARK_BYTES = 12
/** The latest voter set, which determines whether a corrupt log can be fetched from other peers. */
const VOTERS_FILE = 'voters'
const hardStateSchema = z.object({
  term: z.number(),
  votedFor: peerId.optional(),
  /** All entries up to here were durable when this was written, so a missing one means corruption, not a torn write. */
  durableIndex: z.number(),
})

/**
 * Stores a peer's log in a directory: `hard` (term, vote), `log-<first index>` segments, `snap-<index>` snapshots.
 * `hard` and snapshots are replaced atomically; segments are only appended to, truncated or deleted. The directory also
 * holds `mark`, `voters`, `reserve` (see `DiskSpace`) and, once a log has been lost, `life` and `damaged-<time>/`.
 */
export class DiskLogStore implements LogStore {
  readonly #directory: string
  readonly #segments: LogSegments
  readonly #self: PeerId | undefined
  readonly #space: DiskSpace
  readonly #openFile: OpenFile
  readonly #wallMs: () => number
  #life: LifeRecord | undefined
  #mark: FileHandle | undefined
  #hardState: HardState = { term: 0 }
  /** `hard` exists from the first write on: a log without it has lost it. */
  #hasHardState = false
  /** The durable index recorded in `hard`. */
  #markedIndex = 0
  /** Index of each snapshot file, ascending. */
  #snapshots: number[] = []
  /** Data of a snapshot that is written to disk but not yet installed. */
  #staged: Uint8Array | undefined

  constructor(directory: string, options: DiskLogStoreOptions = {}) {
    this.#directory = directory
    this.#self = options.self
    this.#openFile = options.openFile ?? open
    this.#wallMs = options.wallMs ?? Date.now
    this.#space = new DiskSpace(directory, options.space ?? { reserveBytes: 0 }, this.#openFile)
    this.#segments = new LogSegments({
      directory,
      space: this.#space,
      openFile: this.#openFile,
      ...(options.segmentBytes !== undefined && { segmentBytes: options.segmentBytes }),
    })
  }

  async load(): Promise<StoredLog> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 })
    let stored: StoredLog
    try {
      await this.#loadLife()
      stored = await this.#load()
    } catch (error) {
      await this.#closeFiles()
      if (!hasCode(error, 'LOG_CORRUPT') || this.#self === undefined) throw error
      await this.#throwIfSoleVoter(error)
      this.#life = await setAside(this.#directory, error.message, this.#wallMs())
      this.#hardState = { term: 0 }
      this.#hasHardState = false
      this.#markedIndex = 0
      this.#snapshots = []
      stored = await this.#load()
    }
    this.#mark = await this.#openFile(path.join(this.#directory, MARK_FILE), 'a+', 0o600)
    await this.#mark.close()
    this.#mark = await this.#openFile(path.join(this.#directory, MARK_FILE), 'r+', 0o600)
    this.#space.start()
    if (this.#life === undefined) return stored
    const { number, forgot, damages } = this.#life
    return { ...stored, state: { ...stored.state, life: { number, forgot } }, damages }
  }

  async #loadLife(): Promise<void> {
    const file = path.join(this.#directory, 'life')
    this.#life = await readLife(this.#directory).catch((error: unknown) => {
      throw corrupt(file, 0, messageOf(error))
    })
    if (this.#life?.moving === true) this.#life = await finishSettingAside(this.#directory, this.#life)
  }

  /** Refuses to move a corrupt log aside on the only voter: no other peer is guaranteed to have its entries. */
  async #throwIfSoleVoter(error: ShoalError<'LOG_CORRUPT'>): Promise<void> {
    const voters = await this.#knownVoters()
    if (voters === undefined || voters.some(voter => voter !== this.#self)) return
    throw new ShoalError(
      'LOG_CORRUPT',
      error.details,
      `${error.message} It was the only voter, so no other peer is sure to have what is lost, and nothing was changed. ` +
        'Bring back a copy of the directory, or accept the loss: `shoal recover --unsafe` keeps what is readable.',
    )
  }

  async #knownVoters(): Promise<PeerId[] | undefined> {
    const bytes = await readChecksummed(path.join(this.#directory, VOTERS_FILE)).catch(() => undefined)
    return bytes === undefined ? undefined : z.array(peerId).parse(unpack(bytes))
  }

  async #load(): Promise<StoredLog> {
    const names = (await readdir(this.#directory)).sort()
    for (const name of names) {
      if (name.endsWith(TEMPORARY_SUFFIX)) await unlink(path.join(this.#directory, name))
    }
    if (names.includes(HARD_STATE_FILE)) await this.#loadHardState()
    else if (names.some(name => segmentFirstIndex(name) !== undefined || snapshotIndex(name) !== undefined))
      throw corrupt(path.join(this.#directory, HARD_STATE_FILE), 0, 'term and vote are gone')
    this.#markedIndex = Math.max(this.#markedIndex, await this.#readMark())
    this.#snapshots = names.flatMap(name => snapshotIndex(name) ?? [])
    let entries = await this.#segments.load(names)
    const snapshot = await this.#loadSnapshot(entries.at(-1)?.index ?? 0)
    const first = entries[0]
    if (first !== undefined && first.index > (snapshot?.index ?? 0) + 1) {
      throw corrupt(
        this.#segments.firstFile!,
        0,
        `entries ${(snapshot?.index ?? 0) + 1} to ${first.index - 1} are gone`,
      )
    }
    if (snapshot !== undefined && first !== undefined) {
      const held = entries.find(entry => entry.index === snapshot.index)
      if (first.index <= snapshot.index && held?.term !== snapshot.term) {
        // The peer crashed between installing a leader's snapshot and dropping the log that it replaces.
        await this.#segments.truncateFrom(0)
        entries = []
      }
    }
    const lastIndex = entries.at(-1)?.index ?? snapshot?.index ?? 0
    if (lastIndex < this.#markedIndex) {
      const file = this.#segments.lastFile ?? path.join(this.#directory, HARD_STATE_FILE)
      throw corrupt(file, 0, `entries ${lastIndex + 1} to ${this.#markedIndex} were durable and are gone`)
    }
    const { data: _, ...meta } = snapshot ?? { data: undefined }
    return {
      state: { hardState: this.#hardState, snapshot: 'index' in meta ? meta : undefined, entries },
      snapshot,
    }
  }

  async write(batch: readonly PersistEffect[]): Promise<void> {
    const life = batch.findLast(effect => effect.life !== undefined)?.life
    if (life?.forgot === true) await this.#writeLife(life)
    // Terms only increase, so the last one suffices. It is written BEFORE the entries, which must not have a later
    // term.
    const hardState = batch.findLast(effect => effect.hardState !== undefined)?.hardState
    if (hardState !== undefined || !this.#hasHardState)
      await this.#writeHardState(hardState ?? this.#hardState, this.#lastIndex)
    let unsynced = false
    for (const effect of batch) {
      if (effect.snapshot !== undefined) await this.#writeSnapshot(effect.snapshot, effect.log === 'reset')
      if (effect.truncateFrom !== undefined) await this.#truncateFrom(effect.truncateFrom)
      if (effect.entries !== undefined) {
        await this.#append(effect.entries)
        unsynced = true
      }
    }
    // There may be no segment left to sync, if a leader's snapshot has replaced the entries.
    if (unsynced) await this.#segments.sync()
    await this.#writeMark(this.#lastIndex)
    if (life?.forgot === false) await this.#writeLife(life)
  }

  stopWaiting(): void {
    this.#space.stop()
  }

  onSpace(listener: (state: SpaceState) => void): void {
    this.#space.onChange(listener)
  }

  async #writeLife(life: LogLife): Promise<void> {
    const record = { damages: [], moving: false, ...this.#life, ...life }
    this.#life = record
    await this.#space.use(() => writeLife(this.#directory, record))
  }

  async stageSnapshot(snapshot: Snapshot): Promise<void> {
    this.#staged = undefined
    const parts = await snapshotParts(snapshot)
    await prepareFile(this.#snapshotFile(snapshot.index), parts, this.#openFile)
    this.#staged = snapshot.data
  }

  async readSnapshot(): Promise<Snapshot | undefined> {
    const index = this.#snapshots.at(-1)
    return index === undefined ? undefined : await this.#readSnapshotFile(index)
  }

  /** Closes the log and records its durable index, which distinguishes later corruption from a torn write. */
  async close(): Promise<void> {
    const durableIndex = this.#lastIndex
    // Never overwrite a log that failed to load, or a different log that has taken this directory's place.
    const isLoaded = this.#mark !== undefined && (await this.#isInPlace())
    await this.#space.stopped()
    await this.#closeFiles()
    if (isLoaded && durableIndex !== this.#markedIndex)
      await this.#writeHardState(this.#hardState, durableIndex)
  }

  /** Detects a replaced directory: open handles still work then, but a write by path would hit another log. */
  async #isInPlace(): Promise<boolean> {
    const there = await stat(path.join(this.#directory, MARK_FILE), { bigint: true }).catch(() => undefined)
    const ours = await this.#mark?.stat({ bigint: true })
    return there !== undefined && there.ino === ours?.ino && there.dev === ours.dev
  }

  async #closeFiles(): Promise<void> {
    await this.#mark?.close()
    this.#mark = undefined
    await this.#segments.close()
  }

  get #lastIndex(): number {
    return Math.max(this.#segments.lastIndex, this.#snapshots.at(-1) ?? 0)
  }

  // ---- Term and vote

  async #loadHardState(): Promise<void> {
    const file = path.join(this.#directory, HARD_STATE_FILE)
    const body = await readChecksummed(file).catch(() => undefined)
    if (body === undefined) throw corrupt(file, 0, 'term and vote are unreadable')
    const { term, votedFor, durableIndex } = hardStateSchema.parse(unpack(body))
    this.#hardState = { term, votedFor }
    this.#hasHardState = true
    this.#markedIndex = durableIndex
  }

  async #writeHardState(hardState: HardState, durableIndex: number): Promise<void> {
    const { term, votedFor } = hardState
    const body = pack(votedFor === undefined ? { term, durableIndex } : { term, votedFor, durableIndex })
    const file = path.join(this.#directory, HARD_STATE_FILE)
    if (this.#mark !== undefined && !(await this.#isInPlace()))
      throw new Error(`${this.#directory} was removed or replaced`)
    await this.#space.use(() => replaceFile(file, withChecksum(body), this.#openFile))
    this.#hardState = hardState
    this.#hasHardState = true
    this.#markedIndex = durableIndex
  }

  /** Reads the mark; 0 when there is none, or when a crash of the machine left it half-written. */
  async #readMark(): Promise<number> {
    const bytes = await readFile(path.join(this.#directory, MARK_FILE)).catch(() => Buffer.alloc(0))
    if (bytes.byteLength !== MARK_BYTES || bytes.readUInt32LE(8) !== crc32(bytes.subarray(0, 8))) return 0
    return bytes.readUIntLE(0, 6)
  }

  async #writeMark(index: number): Promise<void> {
    const bytes = Buffer.alloc(MARK_BYTES)
    bytes.writeUIntLE(index, 0, 6)
    bytes.writeUInt32LE(crc32(bytes.subarray(0, 8)), 8)
    await this.#space.use(async () => await this.#mark!.write(bytes, 0, MARK_BYTES, 0))
  }

  /** Must run BEFORE durable entries are truncated, or they would appear lost after a crash. */
  async #lowerMarks(index: number): Promise<void> {
    await this.#writeMark(index)
    await this.#mark!.datasync()
    if (index < this.#markedIndex) await this.#writeHardState(this.#hardState, index)
  }

  async #writeVoters(voters: readonly PeerId[]): Promise<void> {
    const file = path.join(this.#directory, VOTERS_FILE)
    await this.#space.use(() => replaceFile(file, withChecksum(pack(voters)), this.#openFile))
  }

  // ---- Entries

  async #append(entries: readonly RaftEntry[]): Promise<void> {
    await this.#segments.append(entries)
    const config = entries.findLast(entry => entry.kind === 'config')
    if (config !== undefined) await this.#writeVoters(config.voters)
  }

  async #truncateFrom(index: number): Promise<void> {
    if (index <= this.#lastIndex) await this.#lowerMarks(index - 1)
    await this.#segments.truncateFrom(index)
  }

  // ---- Snapshots

  async #writeSnapshot(snapshot: Snapshot, reset: boolean): Promise<void> {
    const { data: _, ...meta } = snapshot
    if (reset && this.#lastIndex > meta.index) await this.#lowerMarks(meta.index)
    const file = this.#snapshotFile(snapshot.index)
    if (this.#staged === snapshot.data) {
      await commitFile(file)
    } else {
      const parts = await snapshotParts(snapshot)
      await this.#space.use(() => replaceFile(file, parts, this.#openFile))
    }
    this.#staged = undefined
    if (reset) await this.#writeVoters(meta.voters)
    this.#snapshots.push(snapshot.index)
    // A leader's snapshot replaces everything: the older one no longer leads to it through the log.
    const retained = reset ? 1 : SNAPSHOTS_RETAINED
    while (this.#snapshots.length > retained) await unlink(this.#snapshotFile(this.#snapshots.shift()!))
    if (reset) await this.#segments.truncateFrom(0)
    else await this.#segments.dropBefore(this.#snapshots[0]! + 1)
    await syncDirectory(this.#directory)
  }

  /** Loads the newest intact snapshot from which the log reaches all durable entries without a gap. */
  async #loadSnapshot(lastLogIndex: number): Promise<Snapshot | undefined> {
    const newest = this.#snapshots.at(-1)
    if (newest === undefined) return undefined
    for (const index of this.#snapshots.toReversed()) {
      const snapshot = await this.#readSnapshotFile(index)
      if (snapshot === undefined) continue
      if (index !== newest && lastLogIndex < newest) break
      for (const damaged of this.#snapshots.filter(other => other > index))
        await unlink(this.#snapshotFile(damaged))
      this.#snapshots = this.#snapshots.filter(other => other <= index)
      return snapshot
    }
    throw corrupt(this.#snapshotFile(newest), 0, 'no snapshot is readable from which the log goes on')
  }

  async #readSnapshotFile(index: number): Promise<Snapshot | undefined> {
    return await readSnapshotFile(this.#snapshotFile(index))
  }

  #snapshotFile(index: number): string {
    return path.join(this.#directory, snapshotName(index))
  }
}
