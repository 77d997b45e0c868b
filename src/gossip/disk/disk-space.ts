import { randomFillSync } from 'node:crypto'
import { open, rm, stat, statfs, unlink } from 'node:fs/promises'
import path from 'node:path'
import { statfsBlockBytes, freeBytesOf, raceAbort, ShoalError, sleep } from '../../base/index.ts'
import { diskSpaceDefaults, type DiskSpaceOptions } from '../config.ts'

/**
 * - ok: there is enough free space, and the reserve is intact.
 * - low: nearly full, so a peer with more space should lead.
 * - reserve: a write hit a full disk, and the reserve was released for metadata.
 * - full: the reserve is used up too, and a write is waiting for space.
 */
export type SpaceState = 'ok' | 'low' | 'reserve' | 'full'

/** How to open files, so that tests can make them fail. */
export type OpenFile = typeof open

const RESERVE_FILE = 'reserve'
const FILL_BYTES = 1024 * 1024

/**
 * Reserves disk space for the log with a ballast file of random bytes (a sparse or compressible one would reserve
 * nothing). The file is deleted when a write hits a full disk, so the log can still accept small commands, such as
 * deletes that free space. It is recreated once there is space again.
 */
export class DiskSpace {
  readonly #directory: string
  readonly #options: DiskSpaceOptions
  readonly #open: OpenFile
  readonly #stopped = new AbortController()
  readonly #listeners = new Set<(state: SpaceState) => void>()
  #state: SpaceState = 'ok'
  #holdsReserve = false
  #checking: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined
  #waiting = 0

  constructor(directory: string, options: Partial<DiskSpaceOptions> = {}, openFile: OpenFile = open) {
    this.#directory = directory
    this.#options = { ...diskSpaceDefaults, ...options }
    this.#open = openFile
  }

  get state(): SpaceState {
    return this.#state
  }

  /** Called after each change, and at once when it is not `ok`. */
  onChange(listener: (state: SpaceState) => void): void {
    this.#listeners.add(listener)
    if (this.#state !== 'ok') listener(this.#state)
  }

  /** Fills the reserve and monitors the disk in the background. */
  start(): void {
    this.#timer = setInterval(() => void this.check(), this.#options.spaceCheckMs)
    this.#timer.unref()
    void this.check()
  }

  /** Writes that are waiting for space reject with CANCELLED. */
  stop(): void {
    clearInterval(this.#timer)
    this.#stopped.abort(new ShoalError('CANCELLED', { what: 'waiting for room on the disk' }))
  }

  /** Stops, and waits for a running check to finish. */
  async stopped(): Promise<void> {
    this.stop()
    await this.#checking
  }

  /**
   * Runs a write. If the disk is full, releases the reserve and retries until there is space.
   * @param write must have no effect when it fails with ENOSPC
   */
  async use<Result>(write: () => Promise<Result>): Promise<Result> {
    let isWaiting = false
    try {
      for (;;) {
        try {
          return await write()
        } catch (error) {
          if (!isFull(error)) throw error
        }
        if (await this.#release()) continue
        if (!isWaiting) this.#waiting++
        isWaiting = true
        this.#setState('full')
        await sleep(this.#options.spaceRetryMs, { signal: this.#stopped.signal })
      }
    } finally {
      // Only `check` returns the state to `ok`.
      if (isWaiting && --this.#waiting === 0 && !this.#stopped.signal.aborted) this.#setState('reserve')
    }
  }

  /** Checks free space once. Never rejects: if `statfs` fails, failing writes still reveal a full disk. */
  async check(): Promise<void> {
    this.#checking ??= this.#check()
      .catch(() => undefined)
      .finally(() => (this.#checking = undefined))
    await this.#checking
  }

  async #check(): Promise<void> {
    const { reserveBytes, lowShare, lowBytesMax } = this.#options
    const stats = await statfs(this.#directory)
    const freeBytes = freeBytesOf(stats)
    const lowBytes = Math.min(stats.blocks * statfsBlockBytes(stats) * lowShare, lowBytesMax)
    if (this.#stopped.signal.aborted || this.#waiting > 0) return
    // Recreate the reserve only when twice its size is free, because the log needs space too.
    if (!this.#holdsReserve && freeBytes > reserveBytes * 2) await this.#fill()
    if (this.#waiting > 0) return
    if (!this.#holdsReserve && reserveBytes > 0) {
      // The reserve was released or never allocated, so the log is unprotected against a full disk.
      if (this.#state !== 'full') this.#setState('reserve')
      return
    }
    this.#setState(freeBytes < lowBytes ? 'low' : 'ok')
  }

  async #fill(): Promise<void> {
    const { reserveBytes } = this.#options
    const file = path.join(this.#directory, RESERVE_FILE)
    if (reserveBytes === 0) return
    const present = await stat(file).catch(() => undefined)
    if (present?.size === reserveBytes && present.blocks * 512 >= reserveBytes) {
      this.#holdsReserve = true
      return
    }
    try {
      await using handle = await this.#open(file, 'w', 0o600)
      const piece = Buffer.alloc(Math.min(FILL_BYTES, reserveBytes))
      for (let at = 0; at < reserveBytes; at += piece.byteLength) {
        this.#stopped.signal.throwIfAborted()
        randomFillSync(piece)
        await handle.appendFile(piece.subarray(0, Math.min(piece.byteLength, reserveBytes - at)))
      }
      await raceAbort(handle.sync(), this.#stopped.signal)
      this.#holdsReserve = true
    } catch (error) {
      await unlink(file).catch(() => undefined)
      throw error
    }
  }

  /** Returns false if there is no reserve to release. */
  async #release(): Promise<boolean> {
    if (!this.#holdsReserve) return false
    this.#holdsReserve = false
    // Counts as waiting, or a check could find the file that is being deleted and take it for the reserve.
    this.#waiting++
    try {
      // An operator freeing space may have deleted it already.
      await rm(path.join(this.#directory, RESERVE_FILE), { force: true })
    } finally {
      this.#waiting--
    }
    this.#setState('reserve')
    return true
  }

  #setState(state: SpaceState): void {
    if (this.#state === state) return
    this.#state = state
    for (const listener of this.#listeners) listener(state)
  }
}

function isFull(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOSPC' || error.code === 'EDQUOT')
}
