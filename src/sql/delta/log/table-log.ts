import { posix } from 'node:path'
import { LRUCache } from 'lru-cache'
import { z } from 'zod'
import { badContent } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { actionsOf, type Action } from './actions.ts'
import { checkpointActions } from './checkpoint.ts'
import {
  checkpointAt,
  commitsBetween,
  LAST_CHECKPOINT,
  listingOf,
  LOG_FOLDER,
  missingVersion,
  paddedVersion,
  segmentOf,
  type LogListing,
  type LogSegment,
} from './log-files.ts'
import { withoutExpiredTombstones } from './retention.ts'
import { decodedPath, LogReplay, type Snapshot } from './snapshot.ts'
import { contentsOf, filesBelow, isMissing } from './table-files.ts'

/**
 * Loads snapshots from a table's log, and updates the cached latest one incrementally. It guarantees that:
 * - a cached snapshot is revalidated on each use, and never extended with the commits of a re-created table;
 * - `_last_checkpoint` is only a hint, which may be missing, stale or malformed;
 * - a log that lacks a needed commit, or ends before that hint, is an error and never yields an older version.
 */

/** The files of all cached snapshots. A tombstone has no statistics, and counts as a quarter. */
const CACHED_FILES_MAX = 500_000
/** With more new commits than this, loading a newer checkpoint is cheaper. */
const NEW_COMMITS_MAX = 100
const HINT = z.object({ version: z.int().nonnegative() })

interface Loaded {
  snapshot: Snapshot
  /** The last log file replayed. If its identity changes, the table has been replaced. */
  anchor: { name: string; identity: string }
}

interface LoadOptions extends AbortOptions {
  /** Gets the names of each listing of the log, which include those that are not versions. */
  onListing?: ((names: readonly string[]) => void) | undefined
}

const PROCESS = {}
const caches = new WeakMap<object, LRUCache<string, Loaded>>()

function cacheOf({ cacheScope = PROCESS }: FileResolver): LRUCache<string, Loaded> {
  const cache =
    caches.get(cacheScope) ??
    new LRUCache<string, Loaded>({
      maxSize: CACHED_FILES_MAX,
      sizeCalculation: ({ snapshot }) => snapshot.files.size + Math.ceil(snapshot.tombstones.size / 4) + 100,
    })
  caches.set(cacheScope, cache)
  return cache
}

/**
 * Loads the latest version of a table, or the given one. Undefined if the directory has no commit.
 * @param path A literal path, not a glob.
 * @throws BAD_CONTENT for a corrupt log or an unsupported feature, NOT_FOUND for a version that is not in the log
 */
export async function loadSnapshot(
  files: FileResolver,
  path: string,
  { signal, version, onListing }: LoadOptions & { version?: number | undefined } = {},
): Promise<Snapshot | undefined> {
  const table = path.replace(/\/+$/, '')
  const log = new TableLog(files, table, { signal, onListing })
  if (version !== undefined) return (await log.load(version))?.snapshot
  const cache = cacheOf(files)
  const cached = cache.get(table)
  const loaded = await (async () => (cached && (await log.update(cached))) ?? (await log.load()))().catch(
    // Between the listing and the reading, the table was dropped or its log was cleaned.
    (error: unknown) => (isMissing(error) ? log.load() : Promise.reject(error)),
  )
  cache.set(table, loaded)
  return loaded?.snapshot
}

/** The version that this process has loaded last, without a request. It may be outdated. */
export function cachedSnapshot(files: FileResolver, path: string): Snapshot | undefined {
  return cacheOf(files).get(path)?.snapshot
}

/** At a new checkpoint, a cached snapshot drops old tombstones as that does. It would otherwise grow for ever. */
function withCheckpoint(snapshot: Snapshot, checkpointVersion: number | undefined): Snapshot {
  if (checkpointVersion === snapshot.checkpointVersion) return snapshot
  return withoutExpiredTombstones({ ...snapshot, checkpointVersion }, Date.now())
}

class TableLog {
  readonly #files: FileResolver
  readonly #table: string
  readonly #options: LoadOptions

  constructor(files: FileResolver, table: string, options: LoadOptions) {
    this.#files = files
    this.#table = table
    this.#options = options
  }

  /** Applies new commits to a cached snapshot. Undefined if a full load is needed. */
  async update(cached: Loaded): Promise<Loaded | undefined> {
    const { version, checkpointVersion } = cached.snapshot
    const [listing, isSame] = await Promise.all([this.#list(version), this.#hasAnchor(cached)])
    const { latest } = listing
    if (!isSame || latest === undefined) return undefined
    const checkpoint = checkpointAt(listing, latest) ?? checkpointVersion
    if (latest === version) return { ...cached, snapshot: withCheckpoint(cached.snapshot, checkpoint) }
    const commits = commitsBetween(listing, version + 1, latest)
    if (commits === undefined || (checkpoint ?? -1) > version + NEW_COMMITS_MAX) return undefined
    const replay = new LogReplay(this.#table, cached.snapshot)
    const anchor = await this.#replay({ checkpoint: [], commits }, replay)
    // The table may have been replaced while these commits were read.
    return (await this.#hasAnchor(cached))
      ? { snapshot: withCheckpoint(replay.finish(latest, checkpointVersion), checkpoint), anchor }
      : undefined
  }

  async load(wanted?: number): Promise<Loaded | undefined> {
    const hint = await this.#lastCheckpoint()
    const isOfUse = hint !== undefined && hint <= (wanted ?? hint)
    let listing = await this.#list(isOfUse ? hint : undefined)
    const hasSegment =
      listing.latest !== undefined && segmentOf(listing, wanted ?? listing.latest) !== undefined
    if (isOfUse && !hasSegment) listing = await this.#list()
    const { latest } = listing
    if (latest === undefined) return undefined
    // Reading the hint again distinguishes a truncated log from a table that was replaced concurrently.
    if (hint !== undefined && hint > latest && hint === (await this.#lastCheckpoint()))
      throw badContent(
        this.#table,
        `its Delta log ends at version ${latest}, but ${LAST_CHECKPOINT} names ${hint}`,
      )
    const version = wanted ?? latest
    const segment = segmentOf(listing, version)
    if (segment === undefined) throw missingVersion(this.#table, listing, version)
    const replay = new LogReplay(this.#table)
    const anchor = await this.#replay(segment, replay)
    return { snapshot: replay.finish(version, checkpointAt(listing, version)), anchor }
  }

  async #replay({ checkpoint, commits }: LogSegment, replay: LogReplay): Promise<Loaded['anchor']> {
    const names = [...checkpoint, ...commits]
    const found = await this.#find(names)
    const actions = await this.#checkpointActions(found.slice(0, checkpoint.length))
    // A sidecar may be named by a URI, but always lies in this folder.
    const sidecars = actions.flatMap(({ sidecar }) =>
      sidecar === undefined ? [] : `_sidecars/${posix.basename(decodedPath(this.#table, sidecar))}`,
    )
    replay.apply(actions.concat(await this.#checkpointActions(await this.#find(sidecars))))
    const later = found.slice(checkpoint.length)
    for await (const { file, content } of contentsOf(this.#files, later, this.#options))
      replay.apply(actionsOf(file.path, content))
    return { name: names.at(-1)!, identity: identityOf(found.at(-1)!) }
  }

  async #checkpointActions(files: readonly FoundFile[]): Promise<Action[]> {
    if (files.length === 0) return []
    const parts: Action[][] = []
    for await (const { file, content } of contentsOf(this.#files, files, this.#options))
      parts.push(await checkpointActions(file, content, this.#options.signal))
    return parts.flat()
  }

  async #hasAnchor({ anchor }: Loaded): Promise<boolean> {
    const [file] = await this.#find([anchor.name]).catch((error: unknown) =>
      isMissing(error) ? [] : Promise.reject(error),
    )
    return file !== undefined && identityOf(file) === anchor.identity
  }

  /** The version in `_last_checkpoint`, which only says where to start the listing. */
  async #lastCheckpoint(): Promise<number | undefined> {
    try {
      const files = await this.#find([LAST_CHECKPOINT])
      for await (const { content } of contentsOf(this.#files, files, this.#options))
        return HINT.parse(JSON.parse(new TextDecoder().decode(content))).version
    } catch {
      // The hint is missing, malformed, or being replaced. Any other failure will recur in the listing.
      this.#options.signal?.throwIfAborted()
    }
    return undefined
  }

  async #list(from?: number): Promise<LogListing> {
    const { signal, onListing } = this.#options
    const options = { signal, ...(from !== undefined && { startAfter: paddedVersion(from) }) }
    const names = (await this.#files.namesIn?.(`${this.#table}/${LOG_FOLDER}`, Infinity, options)) ?? []
    onListing?.(names)
    return listingOf(names)
  }

  #find(names: readonly string[]): Promise<FoundFile[]> {
    const below = names.map(name => `${LOG_FOLDER}/${name}`)
    return filesBelow(this.#files, this.#table, below, this.#options)
  }
}

/** Includes the blocks, because small local files share one file id. */
function identityOf({ fileId, blocks }: FoundFile): string {
  return JSON.stringify([fileId, blocks])
}
