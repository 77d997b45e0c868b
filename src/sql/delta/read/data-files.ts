import { posix } from 'node:path'
import { badContent } from '../../../base/content/bad-content.ts'
import { ShoalError } from '../../../base/errors.ts'
import type { DeletionVector } from '../../../rdd/plan/fragment.ts'
import { sizeOf, type FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Add } from '../log/actions.ts'
import { vectorPath, z85Bytes, type VectorOwner } from '../log/deletion-vectors.ts'
import { fieldNamed, fieldsByPath, typeChangesOf, type Field } from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { filesBelow, isMissing } from '../log/table-files.ts'
import { canonicalValue } from './partition-values.ts'
import { withTrashFallback, type VersionOptions } from './vacuumed-files.ts'

/** The live files of a snapshot, and where their blocks are. */

export interface DataFile {
  /** Relative to the table. */
  path: string
  add: Add
  /** The values of `partitionFields`, normalized by `canonicalValue`. */
  values: (string | null)[]
}

type LocatedFile = FoundFile & { deletionVector?: DeletionVector; onlyRows?: DeletionVector }

/**
 * Up to this many files are resolved for every query, unless the table's directory is known to be unchanged. That costs one
 * request and detects a lost file immediately.
 */
const UNCACHED_FILES_MAX = 64
/** Data files never change, but their holders do, which decide where tasks run. */
const CACHED_MS = 600_000

const listed = new WeakMap<Snapshot['files'], readonly DataFile[]>()
const located = new WeakMap<Add, { file: LocatedFile; untilMs: number; revision: string | undefined }>()

export function partitionFields({ fields, metadata }: Snapshot): Field[] {
  return metadata.partitionColumns.map(name => fieldNamed(fields, name)!)
}

/** Sorted by write time, whether the snapshot came from commits or from a checkpoint. @throws BAD_CONTENT */
export function dataFilesOf(snapshot: Snapshot): readonly DataFile[] {
  const known = listed.get(snapshot.files)
  if (known !== undefined) return known
  const readers = partitionFields(snapshot).map(field => valueReader(snapshot.path, field))
  const files = Array.from(snapshot.files, ([key, add]) => {
    const path = key.replace(/\0\d+$/, '')
    return { path, add, values: readers.map(read => read(path, add)) }
  }).sort((a, b) => a.add.modificationTime - b.add.modificationTime || (a.path < b.path ? -1 : 1))
  listed.set(snapshot.files, files)
  return files
}

function valueReader(table: string, field: Field): (path: string, add: Add) => string | null {
  const { type, physicalName: name = field.name } = field
  const spellings = new Map<string, string>()
  return (path, { partitionValues: given }) => {
    const key = Object.hasOwn(given, name)
      ? name
      : Object.keys(given).find(each => each.toLowerCase() === name.toLowerCase())
    const text = key === undefined ? null : given[key]
    if (!text) return null
    const value = spellings.get(text) ?? canonicalValue(type, text)
    if (value === undefined)
      throw badContent(
        `${table}/${path}`,
        `the Delta log gives it ${JSON.stringify(text)} for the partition column "${field.name}" of type ${JSON.stringify(type)}`,
      )
    spellings.set(text, value)
    return value
  }
}

/** Resolves the blocks of each file and its vector, and checks its size against the log. @throws NOT_FOUND, BAD_CONTENT */
export async function locateFiles(
  resolver: FileResolver,
  snapshot: Snapshot,
  files: readonly Pick<DataFile, 'path' | 'add'>[],
  { revision, ...options }: VersionOptions & { revision?: string | undefined },
): Promise<LocatedFile[]> {
  const nowMs = performance.now()
  // Uploaded copies of local files expire with their session.
  const usesCache = files.length > UNCACHED_FILES_MAX && !/^file:/i.test(snapshot.path)
  const known = files.map(({ add }) => {
    const entry = located.get(add)
    if (entry === undefined || entry.untilMs <= nowMs) return undefined
    return usesCache || (revision !== undefined && entry.revision === revision) ? entry.file : undefined
  })
  const unknown = files.filter((_, index) => known[index] === undefined)
  const paths = [
    ...new Set(
      unknown.flatMap(({ path, add }) => [
        path,
        vectorPath(add) ?? path,
        vectorPath(selectionOf(add)) ?? path,
      ]),
    ),
  ]
  const found = await withTrashFallback(resolver, snapshot, options, async trashed => {
    if (trashed.size === 0) return await filesBelow(resolver, snapshot.path, paths, options)
    const shown = paths.map(path => posix.join(snapshot.path, path))
    const belowRoot = paths.map((path, index) => (trashed.get(path) ?? shown[index]!).slice(1))
    const moved = await filesBelow(resolver, '', belowRoot, options)
    return moved.map((file, index) => ({ ...file, path: shown[index]! }))
  }).catch((error: unknown) => {
    throw error instanceof ShoalError && isMissing(error) ? lostFile(snapshot, error) : error
  })
  const byPath = new Map(found.map((file, index) => [paths[index], file]))
  return files.map(({ path, add }, index) => {
    if (known[index] !== undefined) return known[index]
    const deletionVector = vectorOf(add, byPath.get(vectorPath(add)))
    const onlyRows = vectorOf(selectionOf(add), byPath.get(vectorPath(selectionOf(add))))
    const file = {
      ...byPath.get(path)!,
      ...(deletionVector && { deletionVector }),
      ...(onlyRows && { onlyRows }),
    }
    const sizeBytes = sizeOf(file.blocks)
    if (sizeBytes !== add.size)
      throw badContent(file.path, `it has ${sizeBytes} bytes, but the Delta log says ${add.size}`)
    if (usesCache || revision !== undefined) located.set(add, { file, untilMs: nowMs + CACHED_MS, revision })
    return file
  })
}

/** `onlyRows` is found like a deletion vector. */
function selectionOf({ path, onlyRows }: Add): VectorOwner {
  return { path, deletionVector: onlyRows }
}

/** @param file Undefined for an inline vector. */
function vectorOf(
  { path, deletionVector }: VectorOwner,
  file: FoundFile | undefined,
): DeletionVector | undefined {
  if (deletionVector === undefined) return undefined
  // The first byte of a file of vectors is its version.
  const { pathOrInlineDv, offset = 1, sizeInBytes: sizeBytes, cardinality } = deletionVector
  const stored = file && { path: file.path, fileId: file.fileId, blocks: file.blocks }
  return {
    source: stored ?? z85Bytes(path, pathOrInlineDv).subarray(0, sizeBytes),
    offset,
    sizeBytes,
    cardinality,
  }
}

export function isWidened({ fields }: Snapshot): boolean {
  return fieldsByPath({ type: 'struct', fields }).some(([, field]) => typeChangesOf(field).length > 0)
}

function lostFile({ path, version }: Snapshot, cause: ShoalError): ShoalError {
  return new ShoalError(
    'NOT_FOUND',
    { path },
    `a data file of version ${version} of ${path} is missing; VACUUM or DROP may have removed it: ${cause.message}`,
    { cause },
  )
}
