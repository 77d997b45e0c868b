import { minOf } from '../../../base/arrays.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import { ShoalError } from '../../../base/errors.ts'

/**
 * Selects the log files that make up a table version. A `LogSegment` guarantees that:
 * - it starts at the newest complete checkpoint at or below the version, or else at commit 0;
 * - its commits are ascending, have no gaps, and end at that version.
 */

export const LOG_FOLDER = '_delta_log'
export const LAST_CHECKPOINT = '_last_checkpoint'
/** A classic checkpoint of one part, or a V2 checkpoint, which has a UUID. */
const SINGLE_CHECKPOINT = /^checkpoint\.(?:parquet|[\da-fA-F-]{36}\.(?:json|parquet))$/

/** The prefix of a version's file names, which also serves as the start key of a listing. */
export function paddedVersion(version: number): string {
  return String(version).padStart(20, '0')
}

export function commitName(version: number): string {
  return `${paddedVersion(version)}.json`
}

export function checkpointName(version: number): string {
  return `${paddedVersion(version)}.checkpoint.parquet`
}

export interface LogListing {
  commits: Set<number>
  /** The files of each complete checkpoint, by version. */
  checkpoints: Map<number, string[]>
  /** Undefined without a commit or checkpoint. */
  latest: number | undefined
}

/** Checksums, compacted commits and temporary files are left out. */
export function listingOf(names: readonly string[]): LogListing {
  const listing: LogListing = { commits: new Set(), checkpoints: new Map(), latest: undefined }
  const parts = new Map<string, string[]>()
  for (const name of names) {
    const [, digits, rest = ''] = /^(\d{20})\.(.+)$/.exec(name) ?? []
    const version = Number(digits)
    if (!Number.isSafeInteger(version)) continue
    const count = /^checkpoint\.\d{10}\.(\d{10})\.parquet$/.exec(rest)?.[1]
    if (rest === 'json') listing.commits.add(version)
    else if (SINGLE_CHECKPOINT.test(rest)) listing.checkpoints.set(version, [name])
    else if (count === undefined) continue
    else {
      const key = `${version} ${count}`
      const found = parts.get(key) ?? []
      parts.set(key, found)
      if (found.push(name) !== Number(count)) continue
      listing.checkpoints.set(version, found)
    }
    listing.latest = Math.max(version, listing.latest ?? 0)
  }
  return listing
}

/** The files to replay, in this order. */
export interface LogSegment {
  /** The parts of a single checkpoint. */
  checkpoint: string[]
  commits: string[]
}

/** The newest checkpoint at or below a version. */
export function checkpointAt({ checkpoints }: LogListing, version: number): number | undefined {
  return checkpoints
    .keys()
    .reduce<number | undefined>(
      (best, each) => (each <= version && each > (best ?? -1) ? each : best),
      undefined,
    )
}

/** The commits from `first` to `last`. Undefined if one is missing. */
export function commitsBetween({ commits }: LogListing, first: number, last: number): string[] | undefined {
  const names: string[] = []
  for (let version = first; version <= last; version++) {
    if (!commits.has(version)) return undefined
    names.push(commitName(version))
  }
  return names
}

/** Undefined if the listing lacks a file of that version. */
export function segmentOf(listing: LogListing, version: number): LogSegment | undefined {
  const start = checkpointAt(listing, version) ?? -1
  const commits = commitsBetween(listing, start + 1, version)
  return commits && { checkpoint: listing.checkpoints.get(start) ?? [], commits }
}

/** Explains why a full listing of the log has no segment for a version. */
export function missingVersion(table: string, listing: LogListing, version: number): ShoalError {
  const { commits, checkpoints, latest = 0 } = listing
  const start = checkpointAt(listing, version) ?? -1
  const oldest = commits.has(0) ? 0 : minOf(checkpoints.keys())
  if (version > latest || (version < oldest && oldest <= latest))
    return new ShoalError(
      'NOT_FOUND',
      { path: table },
      `${table} has no version ${version}: its log has versions ${oldest} to ${latest}`,
    )
  let missing = start + 1
  while (commits.has(missing)) missing++
  return badContent(table, `its Delta log lacks ${LOG_FOLDER}/${commitName(missing)}`)
}
