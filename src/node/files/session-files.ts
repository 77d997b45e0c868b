import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import {
  isUnsplittable,
  raceAbort,
  ShoalError,
  sleep,
  withDeadline,
  type AbortOptions,
  inParallel,
  collect,
} from '../../base/index.ts'
import type { FileFormat } from '../../dht/index.ts'
import { SESSION_FILES } from '../config.ts'
import type { FileSystem } from './file-system.ts'
import { readLocal, type LocalSource } from './local/local-file.ts'
import { localFiles, localVersion, type LocalVersion } from './local/local-paths.ts'
import { RemovalQueue } from './removal-queue.ts'
import { uploadFile } from './upload.ts'
import type { SkipOptions } from '../../base/paths/hidden-files.ts'

/** The kernel's clock for the times of files lags by up to one tick. */
const CLOCK_TICK_MS = 10

/** Where the bytes of a local file are in the mesh. */
interface StoredAt {
  path: string
  /** Set if the stored file is a single block that concatenates several small local files. */
  within?: { offset: number; bytes: number; isUnsplittable: boolean }
}

/** A copy of a local file in the mesh. */
export interface StoredLocal extends StoredAt {
  /** The URL of the local file, which readers of whole files and errors show. */
  shown: string
  format: FileFormat
}

/** The upload progress of a local file. */
export interface LocalProgress {
  /** The path of the local file. */
  path: string
  /** The bytes uploaded so far. */
  bytes: number
  /** The size of the file. */
  sizeBytes: number
}

export interface SessionFilesOptions {
  session: string
  /** Called before anything is stored. From then on, the session's lease must be renewed while the process lives. */
  onStored: () => void
  onProgress?: ((progress: LocalProgress) => void) | undefined
}

/** The upload of one file, or of a batch of small files. */
interface Upload {
  abort: AbortController
  /** Number of callers that wait for one of its files. It is aborted when the last one gives up. */
  waiting: number
  /** The number of its files that are not discarded. */
  files: number
  sizeBytes: number
  /** Its path in the mesh, once it is complete. */
  path?: string
}

/** One version of a local file in one format. */
interface Copy {
  url: string
  stored: Promise<StoredAt>
  upload: Upload
}

/**
 * Stores the temporary files of a session (the lifetime of one `Mesh`) for `MeshFiles`: local files that datasets read,
 * elements of streams, and query results. Each version of a local file is uploaded once per format. The directory is
 * removed when the session closes, or else by the leader's `SessionSweeper`.
 */
export class SessionFiles {
  readonly #files: FileSystem
  readonly #options: SessionFilesOptions
  /** By path, version and format. */
  readonly #uploads = new Map<string, Copy>()
  readonly #removals = new RemovalQueue(path => this.#remove(path))
  #stored = 0
  #storedBytes = 0
  #isClosed = false

  constructor(files: FileSystem, options: SessionFilesOptions) {
    this.#files = files
    this.#options = options
  }

  get folder(): string {
    return `${SESSION_FILES.folder}/${this.#options.session}`
  }

  /** Stores the files of a `file:` path in the mesh. @throws LOCAL_FILE, and as `fs.upload` does */
  async local(
    path: string,
    format: FileFormat,
    options: AbortOptions & SkipOptions = {},
  ): Promise<StoredLocal[]> {
    const files = await localFiles(path, options)
    await waitUntilChangesShow(files, options)
    const places = new Map<LocalVersion, StoredAt>()
    await inParallel(batchesOf(files), SESSION_FILES.uploadsAtOnce, options.signal, async (batch, signal) => {
      const missing = batch.filter(file => !this.#uploads.has(keyOf(file, format)))
      if (missing.length > 0) this.#begin(missing, format)
      const copies = new Map(batch.map(file => [file, this.#uploads.get(keyOf(file, format))!]))
      for (const [file, copy] of copies) places.set(file, await this.#placeOf(copy, signal))
    })
    return files.map(file => ({ ...places.get(file)!, shown: pathToFileURL(file.path).href, format }))
  }

  /** Stores bytes for the rest of the session. @returns their path in the mesh */
  async keep(content: Uint8Array, options: AbortOptions = {}): Promise<string> {
    return await this.#store(sourceOf('a stream', content), 'elements', 'binary', options)
  }

  /** Names a directory that a job of this session is going to write. */
  newResultPath(): string {
    if (this.#isClosed) throw new ShoalError('CANCELLED', { what: 'storing a result: the mesh was closed' })
    this.#options.onStored()
    return `${this.folder}/result-${this.#stored++}`
  }

  /** Removes a directory from `newResultPath` or a stored file early, in the background. */
  discard(path: string): void {
    if (!this.#isClosed) this.#removals.add(path)
  }

  /**
   * Removes the copies of local files in the background, and refunds them. Small files that share a block go with the
   * last of them. An unfinished upload stays, because a reader is waiting for it.
   * @returns the paths in the mesh that are removed
   */
  discardCopies(urls: readonly string[]): string[] {
    const unneeded = new Set(urls)
    const removed: string[] = []
    for (const [key, { url, upload }] of this.#uploads) {
      if (!unneeded.has(url) || upload.path === undefined) continue
      this.#uploads.delete(key)
      upload.files--
      if (upload.files > 0) continue
      this.#storedBytes -= upload.sizeBytes
      this.discard(upload.path)
      removed.push(upload.path)
    }
    return removed
  }

  /** Removes all files of the session. When there is no leader now, the next one removes them. */
  async close(): Promise<void> {
    for (const { upload } of this.#uploads.values()) {
      upload.abort.abort(new ShoalError('CANCELLED', { what: 'storing a local file: the mesh was closed' }))
    }
    this.#uploads.clear()
    this.#isClosed = true
    this.#removals.close()
    if (this.#stored > 0) await this.#remove(this.folder).catch(() => undefined)
  }

  async #remove(path: string): Promise<void> {
    using deadline = withDeadline('removing the files of a session', SESSION_FILES.closeTimeoutMs)
    await this.#files.rm(path, { recursive: true, skipTrash: true, signal: deadline })
  }

  #begin(files: readonly LocalVersion[], format: FileFormat): void {
    const upload: Upload = {
      abort: new AbortController(),
      waiting: 0,
      files: files.length,
      sizeBytes: sizeOf(files),
    }
    const { signal } = upload.abort
    const [first] = files
    const all =
      files.length > 1
        ? this.#uploadBatch(files, signal)
        : this.#upload(first!, format, signal).then(path => [{ path }])
    for (const [index, file] of files.entries()) {
      const key = keyOf(file, format)
      const stored = all.then(places => places[index]!)
      this.#uploads.set(key, { url: pathToFileURL(file.path).href, stored, upload })
      stored.then(
        ({ path }) => (upload.path = path),
        () => this.#uploads.delete(key),
      )
    }
  }

  /** Waits for a file whose upload has begun. */
  async #placeOf({ stored, upload }: Copy, signal: AbortSignal): Promise<StoredAt> {
    signal.throwIfAborted()
    upload.waiting++
    try {
      return await raceAbort(stored, signal)
    } finally {
      // This has no effect on an upload that is done.
      if (--upload.waiting === 0 && signal.aborted) upload.abort.abort(signal.reason)
    }
  }

  async #upload(file: LocalVersion, format: FileFormat, signal: AbortSignal): Promise<string> {
    const { path } = file
    return await this.#withQuota([file], async () => {
      const source = await readLocal(path)
      const stored = await this.#store(source, basename(path), format, { signal })
      await checkUnchanged(file)
      return stored
    })
  }

  /** Stores small files as one, in one block. */
  async #uploadBatch(files: readonly LocalVersion[], signal: AbortSignal): Promise<StoredAt[]> {
    return await this.#withQuota(files, async () => {
      const contents: Uint8Array[] = []
      await inParallel(files.entries(), SESSION_FILES.readsAtOnce, signal, async ([index, file]) => {
        contents[index] = await collect((await readLocal(file.path)).bytes, Infinity)
        await checkUnchanged(file)
      })
      const source = sourceOf(`${files.length} small files`, Buffer.concat(contents))
      const path = await this.#store(source, 'small-files', 'binary', { signal, reportsProgress: false })
      let offset = 0
      return files.map((file, index) => {
        const content = contents[index]!
        const within = { offset, bytes: content.length, isUnsplittable: isUnsplittable(content) }
        offset += content.length
        this.#options.onProgress?.({ path: file.path, bytes: content.length, sizeBytes: content.length })
        return { path, within }
      })
    })
  }

  /** Charges the files to the session's quota, and refunds them if storing fails. */
  async #withQuota<T>(files: readonly LocalVersion[], store: () => Promise<T>): Promise<T> {
    const bytes = sizeOf(files)
    this.#storedBytes += bytes
    try {
      if (this.#storedBytes > SESSION_FILES.localBytesMax) throw quotaExceeded(files[0]!.path)
      return await store()
    } catch (error) {
      this.#storedBytes -= bytes
      throw error
    }
  }

  async #store(
    source: LocalSource,
    name: string,
    format: FileFormat,
    { signal, reportsProgress = true }: AbortOptions & { reportsProgress?: boolean },
  ): Promise<string> {
    this.#options.onStored()
    const path = `${this.folder}/${this.#stored++}-${name.replaceAll(/[^\w.-]/g, '_').slice(-NAME_MAX)}`
    const { label, sizeBytes = 0 } = source
    const { onProgress } = this.#options
    let bytes = 0
    const onBytes = (more: number): void => {
      bytes += more
      if (reportsProgress) onProgress?.({ path: label, bytes, sizeBytes })
    }
    const { replication } = SESSION_FILES
    await uploadFile(this.#files, source, path, { parents: true, format, replication, signal, onBytes })
    return path
  }
}

function sizeOf(files: readonly LocalVersion[]): number {
  return files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
}

function keyOf({ path, version, changedMs }: LocalVersion, format: FileFormat): string {
  return `${path} ${version} ${changedMs} ${format}`
}

/**
 * Some file systems keep whole seconds, and FAT even ones. A second write within that step leaves all times as they are,
 * so a copy made before the step has ended could be stale without a sign.
 */
async function waitUntilChangesShow(files: readonly LocalVersion[], options: AbortOptions): Promise<void> {
  const coarse = files.filter(({ changedMs }) => changedMs % 1000 === 0)
  const latestMs = coarse.reduce((latest, { changedMs }) => Math.max(latest, changedMs), 0)
  const stepMs = latestMs % 2000 === 0 ? 2000 : 1000
  const leftMs = Math.min(latestMs + stepMs - Date.now(), stepMs)
  if (leftMs > 0) await sleep(leftMs + CLOCK_TICK_MS, options)
}

/** Groups small files into batches. Each larger file is its own batch. */
function batchesOf(files: readonly LocalVersion[]): LocalVersion[][] {
  const batches: LocalVersion[][] = []
  let open: { files: LocalVersion[]; freeBytes: number } | undefined
  for (const file of files) {
    if (file.sizeBytes > SESSION_FILES.smallBytesMax) {
      batches.push([file])
      continue
    }
    if (open === undefined || open.freeBytes < file.sizeBytes) {
      open = { files: [], freeBytes: SESSION_FILES.batchBytesMax }
      batches.push(open.files)
    }
    open.files.push(file)
    open.freeBytes -= file.sizeBytes
  }
  return batches
}

/** @throws LOCAL_FILE if the file has changed since it was listed */
async function checkUnchanged({ path, version }: LocalVersion): Promise<void> {
  if ((await localVersion(path)).version === version) return
  const reason = 'it changed while it was read'
  throw new ShoalError('LOCAL_FILE', { path, reason }, `cannot read ${path}: ${reason}`)
}

function quotaExceeded(path: string): ShoalError {
  const reason = `a session stores at most ${SESSION_FILES.localBytesMax / 2 ** 30} GiB of local files`
  const advice = `put it into the mesh (shoal fs put ${path} /…) and read it from there`
  return new ShoalError('LOCAL_FILE', { path, reason }, `${path}: ${reason}; ${advice}`)
}

const NAME_MAX = 64
const CHUNK_BYTES = 256 * 1024

function sourceOf(label: string, content: Uint8Array): LocalSource {
  const openAt = (start: number): AsyncIterable<Uint8Array> => inChunks(content.subarray(start))
  return { label, sizeBytes: content.byteLength, openAt, bytes: openAt(0) }
}

async function* inChunks(content: Uint8Array): AsyncGenerator<Uint8Array, void> {
  for (let at = 0; at < content.byteLength; at += CHUNK_BYTES) yield content.subarray(at, at + CHUNK_BYTES)
}
