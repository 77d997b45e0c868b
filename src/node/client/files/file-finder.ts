import { LRUCache } from 'lru-cache'
import { collect, ShoalError, withFailover, type AbortOptions } from '../../../base/index.ts'
import { FileClient, SMALL_BLOCK_BYTES } from '../../../dht/client.ts'
import { sizeOf, type SmallReadOptions, type StoredFile } from '../../../rdd/client.ts'
import type { MeshAccess } from '../../access/mesh-access.ts'
import { findFiles, foundList } from '../../messages/find-messages.ts'
import { type SearchResult, type MeshFile, type Sample, type Search } from './file-search.ts'
import type { SkipOptions } from '../../../base/paths/hidden-files.ts'

const MIB = 2 ** 20
/** Enough for about a million files. The list is parsed as one string, which cannot be much longer. */
const REPLY_BYTES_MAX = 500 * MIB
/** Longer than the mesh needs to find a new leader. */
const TIMEOUT_MS = 30_000
/** Bounds the number of a cache's entries. With `max`, each new client would allocate arrays of that length. */
const ENTRY_SIZE = 1_000

/**
 * Resolves a path or pattern to its files for `MeshFiles`, with one request to the attached peer. The list is always
 * fetched anew. Only facts about content are cached, by file version, such as *samples* (the first and last bytes).
 */
export class FileFinder {
  readonly #files: FileClient
  readonly #access: Pick<MeshAccess, 'callAttached'>
  /** Keyed by search, and sized by the number of files. */
  readonly #earlier = new LRUCache<string, { version: string; packed: boolean[] }>({
    maxSize: 1_000_000,
    sizeCalculation: ({ packed }) => packed.length + ENTRY_SIZE,
  })
  /** Keyed by file version. */
  readonly #samples = new LRUCache<string, Sample>({
    maxSize: 16 * MIB,
    sizeCalculation: ({ head, tail }) => head.length + tail.length + ENTRY_SIZE,
  })

  constructor(files: FileClient, access: Pick<MeshAccess, 'callAttached'>) {
    this.#files = files
    this.#access = access
  }

  /** @throws NOT_FOUND, INVALID_PATH */
  async find(wanted: Omit<Search, 'known'>, options: AbortOptions & SkipOptions): Promise<MeshFile[]> {
    const key = JSON.stringify(wanted)
    const earlier = this.#earlier.get(key)
    const request = { ...wanted, ...(earlier && { known: earlier.version }) }
    const { version, files, samples } = await withFailover(() => this.#ask(request, options), options)
    if (version === earlier?.version)
      return files.map((file, index) => ({ ...file, packed: earlier.packed[index] === true }))
    this.#earlier.set(key, { version, packed: files.map(({ packed }) => packed) })
    for (const [index, sample] of samples.entries())
      if (sample) this.#samples.set(keyOf(files[index]!), sample)
    return files
  }

  /** Returns a copy of the longest prefix of the range [start, end) that the file's cached sample contains. */
  sampled(file: StoredFile, start: number, end: number): Uint8Array {
    const sample = this.#samples.get(keyOf(file))
    if (sample === undefined) return new Uint8Array()
    const { head, tail } = sample
    const tailAt = sizeOf(file.blocks) - tail.length
    return new Uint8Array(
      start >= tailAt ? tail.subarray(start - tailAt, end - tailAt) : head.subarray(start, end),
    )
  }

  /** As `FileResolver.readSmall`. */
  async *readSmall(
    files: readonly StoredFile[],
    { signal, end = SMALL_BLOCK_BYTES }: SmallReadOptions,
  ): AsyncGenerator<Uint8Array | undefined, void> {
    const wanted = files.map(file => {
      const sizeBytes = sizeOf(file.blocks)
      const bytes = Math.min(sizeBytes, end)
      const { head, tail } = this.#samples.get(keyOf(file)) ?? {}
      const sample = tail?.length === sizeBytes ? tail : head
      const sampled = sample !== undefined && sample.length >= bytes ? sample.subarray(0, bytes) : undefined
      // Other paths name local files or remote objects.
      const isAsked = sampled === undefined && file.path.startsWith('/') && sizeBytes <= SMALL_BLOCK_BYTES
      return { file, bytes, sampled, isAsked }
    })
    const paths = wanted.filter(({ isAsked }) => isAsked).map(({ file }) => file.path)
    const read = FileClient.readSmall(this.#files, paths, { signal, end })
    for (const { file, bytes, sampled, isAsked } of wanted) {
      const { value } = isAsked ? await read.next() : {}
      // Ignore bytes appended since the file was listed.
      yield value?.fileId === file.fileId && value.bytes.length >= bytes
        ? value.bytes.subarray(0, bytes)
        : sampled
    }
  }

  async #ask(given: Search, { signal, onSkipped }: AbortOptions & SkipOptions): Promise<SearchResult> {
    const undividedBlocks = Math.min(given.undividedBlocks, Number.MAX_SAFE_INTEGER)
    const request = { ...given, undividedBlocks }
    const reply = await this.#access.callAttached(findFiles, request, { signal, timeoutMs: TIMEOUT_MS })
    const { version, listBytes, skipped = [] } = reply.head
    const body = await collect(reply.body, REPLY_BYTES_MAX)
    let at = listBytes
    // Copied, so that one sample in the cache does not hold the whole reply.
    const next = (bytes: number): Uint8Array => new Uint8Array(body.subarray(at, (at += bytes)))
    const findings: SearchResult = { version, files: [], samples: [] }
    for (const { headBytes, tailBytes, ...file } of listOf(body.subarray(0, listBytes))) {
      findings.files.push(file)
      findings.samples.push(headBytes === 0 ? undefined : { head: next(headBytes), tail: next(tailBytes) })
    }
    if (at !== body.length) throw badReply(`it has ${body.length} bytes, and its list names ${at}`)
    for (const path of skipped) onSkipped?.(path)
    return findings
  }
}

function listOf(bytes: Uint8Array): ReturnType<typeof foundList.parse> {
  try {
    return foundList.parse(JSON.parse(new TextDecoder().decode(bytes)))
  } catch (error) {
    throw badReply(`its list of files cannot be read: ${String(error)}`)
  }
}

function badReply(reason: string): ShoalError<'BAD_MESSAGE'> {
  return new ShoalError('BAD_MESSAGE', { type: findFiles.name, reason })
}

function keyOf({ fileId, blocks }: StoredFile): string {
  return JSON.stringify([fileId, blocks.length, blocks.at(-1)])
}
