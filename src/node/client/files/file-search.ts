import { hash } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { skips, wildcardNames, type SkipOptions } from '../../../base/paths/hidden-files.ts'
import {
  bodyOf,
  isUnsplittable,
  COMPRESSION_MAGIC_BYTES,
  type AbortOptions,
  type FileId,
  type Transport,
  inParallel,
} from '../../../base/index.ts'
import { FileClient, SMALL_BLOCK_BYTES, type FileEntry, type ReadOptions } from '../../../dht/client.ts'
import { sizeOf, type FoundFile } from '../../../rdd/client.ts'
import { expandPathOrPattern, expandPattern } from '../../files/tree.ts'
import { needsSpans, recordBlocks, tooLongLine } from './record-blocks.ts'
import { findFiles, SKIPPED_MAX } from '../../messages/find-messages.ts'

/**
 * Resolves a path or pattern to its files, with their blocks and holders. That takes many small requests, so the
 * attached peer does it for `FileFinder` and calls itself. One read barrier makes all earlier writes visible.
 */

/** Concurrent lookups. With them, a directory of thousands of files takes a second instead of a minute. */
export const FIND_CONCURRENCY = 16

const KIB = 1024
/**
 * What the SQL planner reads first: a sample of a table's first text file, the header of other text files, and the
 * footer of Parquet files. Once `allBytes` is used up, files get no sample.
 */
const SAMPLE = {
  firstTextBytes: 144 * KIB,
  textBytes: 16 * KIB,
  magicBytes: 128,
  footerBytes: 64 * KIB,
  allBytes: 8_192 * KIB,
} as const

export interface MeshFile extends FoundFile {
  /** The first block that begins in the middle of a line. */
  midLine?: number
}

/** The first and the last bytes of a file. Either may be empty. */
export interface Sample {
  head: Uint8Array
  tail: Uint8Array
}

/** As in the request `findFiles`. */
export interface Search {
  path: string
  undividedBlocks: number
  isSampled: boolean
  known?: string
}

export interface SearchResult {
  /** Changes with the names and the content of the files, and not with their holders. */
  version: string
  files: MeshFile[]
  /** One entry for each of `files`, if it was sampled. */
  samples: (Sample | undefined)[]
}

type SearchOptions = ReadOptions & { onProgress?: () => void }

export function serveFindFiles(
  transport: Transport,
  readBarrier: (options: AbortOptions) => Promise<void>,
): void {
  const own = new FileClient({
    async call(type, head, options) {
      // Yield, so that a search of many thousand files does not delay heartbeats.
      await setImmediate()
      return await transport.call(transport.self, type, head, { ...options, isDirect: true })
    },
  })
  transport.handle(findFiles, async ({ head, signal, onProgress }) => {
    await readBarrier({ signal })
    const options = { signal, onProgress, consistency: 'stale' } as const
    const skipped: string[] = []
    const onSkipped = (path: string): void => {
      if (skipped.length < SKIPPED_MAX) skipped.push(path)
    }
    const entries = await visibleFiles(own, head.path, { ...options, onSkipped }, expandPathOrPattern)
    const { version, files, samples } = await describe(own, entries, head, options)
    const listed = files.map((file, index) => ({
      ...file,
      headBytes: samples[index]?.head.length ?? 0,
      tailBytes: samples[index]?.tail.length ?? 0,
    }))
    const list = Buffer.from(JSON.stringify(listed))
    const bytes = Buffer.concat([list, ...samples.flatMap(each => (each ? [each.head, each.tail] : []))])
    return { head: { version, listBytes: list.length, skipped }, body: bodyOf(bytes) }
  })
}

/**
 * Expands a directory to the files below it, sorted by name and without hidden ones (`_…`, `.…`), and a pattern to its
 * distinct matches.
 */
export async function visibleFiles(
  client: Pick<FileClient, 'ls' | 'stat'>,
  path: string,
  { onProgress, onSkipped, ...read }: SearchOptions & SkipOptions,
  expand = expandPattern,
): Promise<FileEntry[]> {
  const entries = new Map<string, FileEntry>()
  const namesOf = wildcardNames(path)
  for (const entry of await expand(client, path, read)) {
    // A pattern that ends in `**` has matched all descendants already.
    if (entry.type !== 'file' && /\/\*\*(?:\/\*)?$/.test(path)) continue
    if (skips(entry.path, namesOf(entry.path), { onSkipped })) continue
    const files = entry.type === 'file' ? [entry] : visibleBelow(client, entry.path, { ...read, onSkipped })
    for await (const file of files) {
      entries.set(file.path, file)
      onProgress?.()
    }
  }
  return [...entries.values()]
}

/** Finds each file's version, blocks and compression. */
export async function describe(
  client: FileClient,
  entries: readonly Pick<FileEntry, 'path' | 'format'>[],
  { undividedBlocks, isSampled, known }: Omit<Search, 'path'>,
  { onProgress, ...read }: SearchOptions,
): Promise<SearchResult> {
  const paths = entries.map(({ path }) => path)
  const small = paths.length > 1 ? await FileClient.locateSmall(client, paths, read) : undefined
  const files: MeshFile[] = []
  await inParallel(
    entries.entries(),
    FIND_CONCURRENCY,
    read.signal,
    async ([index, { path, format: listed }]) => {
      const located = small?.get(path) ?? (await client.locate(path, read))
      // A concat may have changed the format since the listing.
      const { fileId, format = listed ?? 'lines' } = located
      const midLine = tooLongLine(located)
      const partitions = needsSpans(located)
        ? await recordBlocks(client, { ...located, path, format }, { ...read, onProgress })
        : located.partitions
      files[index] = {
        path,
        fileId,
        cut: midLine === undefined ? format : 'binary',
        packed: false,
        ...(midLine !== undefined && { midLine }),
        blocks: partitions.map(({ blockId, bytes }) => ({ blockId, bytes })),
        holders: partitions.map(place => place.holders),
      }
      onProgress?.()
    },
  )
  const version = hash(
    'sha256',
    JSON.stringify(files.map(({ path, fileId, blocks }) => [path, fileId, blocks])),
  )
  const samples: SearchResult['samples'] = []
  if (version === known) return { version, files, samples }
  let budgetBytes = isSampled ? SAMPLE.allBytes : 0
  const sampled: number[] = []
  const probed: number[] = []
  for (const [index, { blocks }] of files.entries()) {
    const sizeBytes = sizeOf(blocks)
    if (sizeBytes > 0 && budgetBytes > 0) {
      budgetBytes -= Math.min(sizeBytes, SAMPLE.footerBytes)
      sampled.push(index)
    } else if (sizeBytes > 0 && blocks.length > undividedBlocks) probed.push(index)
  }
  await readEach(client, files, sampled, read, async (index, bytesAt) => {
    const file = files[index]!
    const sample = await sampleOf(file.path, sizeOf(file.blocks), index === 0, bytesAt)
    samples[index] = sample
    file.packed = isUnsplittable(sample.head)
    onProgress?.()
  })
  await readEach(client, files, probed, { ...read, end: COMPRESSION_MAGIC_BYTES }, async (index, bytesAt) => {
    files[index]!.packed = isUnsplittable(await bytesAt(0, COMPRESSION_MAGIC_BYTES))
    onProgress?.()
  })
  return { version, files, samples }
}

type BytesAt = (start: number, end: number) => Promise<Buffer>

/**
 * Lets `inspect` read each of the chosen files. Small files are fetched in batches.
 * @param options.end Nothing is read past this offset.
 */
async function readEach(
  client: FileClient,
  files: readonly MeshFile[],
  chosen: readonly number[],
  options: ReadOptions & { end?: number },
  inspect: (index: number, bytesAt: BytesAt) => Promise<void>,
): Promise<void> {
  const { small = [], alone = [] } = Object.groupBy(chosen, index =>
    chosen.length > 1 && sizeOf(files[index]!.blocks) <= SMALL_BLOCK_BYTES ? 'small' : 'alone',
  )
  const paths = small.map(index => files[index]!.path)
  let at = 0
  for await (const read of FileClient.readSmall(client, paths, options)) {
    const index = small[at++]!
    if (read?.fileId !== files[index]!.fileId) alone.push(index)
    else await inspect(index, (start, end) => Promise.resolve(Buffer.from(read.bytes.subarray(start, end))))
  }
  await inParallel(alone, FIND_CONCURRENCY, options.signal, async index => {
    const { path, fileId } = files[index]!
    await inspect(index, (start, end) =>
      buffer(client.get(path, { ...options, fileId: fileId as FileId, start, end })),
    )
  })
}

async function sampleOf(
  path: string,
  sizeBytes: number,
  isFirst: boolean,
  bytesAt: BytesAt,
): Promise<Sample> {
  const footer = (): Promise<Buffer> => bytesAt(Math.max(0, sizeBytes - SAMPLE.footerBytes), sizeBytes)
  if (/\.(?:parquet|pq)$/i.test(path)) {
    const [head, tail] = await Promise.all([bytesAt(0, SAMPLE.magicBytes), footer()])
    return { head, tail }
  }
  const head = await bytesAt(0, isFirst ? SAMPLE.firstTextBytes : SAMPLE.textBytes)
  if (head.toString('latin1', 0, 4) !== 'PAR1') return { head, tail: new Uint8Array() }
  return { head: head.subarray(0, SAMPLE.magicBytes), tail: await footer() }
}

/** Yields the files below a directory in name order, skipping hidden files and directories (`_…`, `.…`). */
export async function* visibleBelow(
  files: Pick<FileClient, 'ls'>,
  path: string,
  options: ReadOptions & SkipOptions,
): AsyncGenerator<FileEntry, void> {
  for (const entry of await files.ls(path, options)) {
    if (skips(entry.path, [entry.name], options)) continue
    if (entry.type === 'file') yield entry
    else yield* visibleBelow(files, entry.path, options)
  }
}
