import { hash, randomUUID } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { isUnsplittable } from '../../../base/content/text-bytes.ts'
import { sizeOf, type FoundFile } from '../../plan/inputs/file-layout.ts'
import type { FileResolver, ListOptions } from '../../plan/ports/job-runner.ts'
import { blocksOfPlan } from '../../plan/inputs/partition-inputs.ts'
import type { Plan, StoredFile, TextSplit } from '../../plan/plan.ts'
import {
  isRemoteBlock,
  isRemoteFile,
  isRemotePath,
  isS3Path,
  shownPath,
  type RemoteAccess,
} from '../../plan/remote-access.ts'
import { textSplits, type TextBlock } from '../../plan/inputs/text-splits.ts'
import { REMOTE } from './config.ts'
import { blockIdOf, readRemote } from './remote-blocks.ts'
import { RequestAttempts, mapRequests, remoteFailure } from './requests.ts'
import type { RemoteObject } from './response-body.ts'
import { bucketOf } from './s3-bucket.ts'
import { S3Client } from './s3-client.ts'
import { matchesOf, namesInS3, visible } from './s3-matches.ts'
import { openWebFile } from './web-source.ts'
import type { SkipOptions } from '../../../base/paths/hidden-files.ts'

const NEWLINE = 0x0a

/**
 * Resolves `s3://` and web paths for `RemoteFiles`, and presents each object as blocks that tasks read like those of
 * the mesh. A block's id names one version of the object, so a change fails the read instead of mixing versions. A
 * download without range support is copied into the session first.
 */
export class RemoteResolver {
  readonly #session: Pick<FileResolver, 'keep' | 'readStored'>
  /** The URLs with secrets, by block id. */
  readonly #urls: Record<string, string> = {}
  /** The session files that hold each download, by its synthetic file id. */
  readonly #copies = new Map<string, FoundFile[]>()

  constructor(session: Pick<FileResolver, 'keep' | 'readStored'>) {
    this.#session = session
  }

  /** Large objects are divided into blocks, and text at the ends of lines as in the mesh. */
  async files(paths: readonly string[], options: AbortOptions & SkipOptions): Promise<FoundFile[]> {
    const files = await mapRequests(await this.#whole(paths, options), file =>
      this.#inspected(file, REMOTE.blockBytes, options),
    )
    const divisible = files.filter(file => isRemoteFile(file) && !file.packed)
    const marks = divisible.flatMap(file =>
      Array.from({ length: Math.ceil(sizeOf(file.blocks) / REMOTE.blockBytes) - 1 }, (_, index) => ({
        file,
        at: (index + 1) * REMOTE.blockBytes,
      })),
    )
    const ends = await mapRequests(marks, async ({ file, at }) => ({
      file,
      end: file.cut === 'lines' ? await this.#lineEnd(file, at, options) : at,
    }))
    const endsOf = Map.groupBy(ends, ({ file }) => file)
    return files.map(file => divided(file, endsOf.get(file)?.flatMap(({ end }) => end ?? []) ?? []))
  }

  /** Tasks find the ends of lines themselves, because the object stays one block. */
  async text(
    paths: readonly string[],
    minPartitions: number,
    isWhole: boolean,
    options: AbortOptions & SkipOptions,
  ): Promise<TextSplit[]> {
    const found = await this.#whole(paths, options)
    const share = sizeOf(found.flatMap(({ blocks }) => blocks)) / minPartitions
    const splitBytesMin = isWhole ? Infinity : Math.min(share, REMOTE.splitBytesMin)
    const files = await mapRequests(found, async file =>
      isRemoteFile(file) && sizeOf(file.blocks) <= splitBytesMin
        ? { ...file, packed: true }
        : await this.#inspected(file, splitBytesMin, options),
    )
    const blocks = files.flatMap((file): TextBlock[] => {
      const { path, fileId, blocks: stored } = file
      const [first] = stored
      if (first !== undefined && (file.packed || isWhole || (stored.length > 1 && file.cut === 'binary')))
        return [{ path, fileId, block: 0, blockId: first.blockId, bytes: sizeOf(stored), packed: stored }]
      return stored.map((place, block) => ({ path, fileId, block, ...place }))
    })
    return textSplits(blocks, minPartitions, REMOTE.blockBytes)
  }

  async namesIn(directory: string, limit: number, options: ListOptions): Promise<string[]> {
    return isS3Path(directory) ? await namesInS3(await S3Client.own(), directory, limit, options) : []
  }

  has(file: StoredFile): boolean {
    return isRemoteFile(file) || this.#copies.has(file.fileId)
  }

  async *read(
    file: StoredFile,
    start: number,
    end: number,
    options: AbortOptions,
  ): AsyncGenerator<Uint8Array, void> {
    if (isRemoteFile(file)) {
      yield* readRemote(file.blocks[0]!.blockId, { start, end }, { urls: this.#urls }, options)
      return
    }
    let at = 0
    for (const piece of this.#copies.get(file.fileId) ?? []) {
      const bytes = sizeOf(piece.blocks)
      if (start < at + bytes && end > at)
        yield* this.#session.readStored(piece, Math.max(0, start - at), Math.min(bytes, end - at), options)
      at += bytes
    }
  }

  /** @param isStored A stored plan gets no secrets, and must not read session files. @throws PLAN_INVALID */
  async withAccess(plan: Plan, isStored: boolean, options: AbortOptions): Promise<Plan> {
    let remote: RemoteAccess | undefined
    let readsS3 = false
    for (const { path, blockId } of blocksOfPlan(plan)) {
      if (!isRemotePath(path)) continue
      const url = this.#urls[blockId]
      if (isStored && url !== undefined)
        throw notDetached(path, 'the query or password of its URL would be stored with the job')
      if (isStored && !isRemoteBlock(blockId))
        throw notDetached(path, 'it is read from a copy that ends with this program')
      remote ??= { urls: {} }
      if (url !== undefined) remote.urls[blockId] = url
      readsS3 ||= isS3Path(path)
    }
    if (remote === undefined) return plan
    if (readsS3) {
      const client = await S3Client.own()
      remote.s3 = isStored ? client.place : await client.access(options)
    }
    return { ...plan, remote }
  }

  /** Resolves each object as a single block, without probing its content. */
  async #whole(paths: readonly string[], options: AbortOptions & SkipOptions): Promise<FoundFile[]> {
    const found = await mapRequests(paths, async path => {
      if (!isS3Path(path)) return [await this.#fromWeb(path, options)]
      const { bucket, key } = bucketOf(await S3Client.own(), path, options)
      return visible(await matchesOf(bucket, key), key, options).map(object =>
        wholeFile(object, blockIdOf(object)),
      )
    })
    return found.flat()
  }

  async #fromWeb(url: string, options: AbortOptions): Promise<FoundFile> {
    const path = shownPath(url)
    for (const attempts = new RequestAttempts(path, options); ;) {
      const opened = await openWebFile(url, options)
      if ('object' in opened) {
        const blockId = blockIdOf(opened.object, url)
        if (url !== path) this.#urls[blockId] = url
        return wholeFile(opened.object, blockId)
      }
      try {
        return await this.#copy(path, opened.chunks, options)
      } catch (error) {
        await attempts.after(error)
      }
    }
  }

  /** Stores a download in the session, so that all tasks read the same bytes and the server sends them once. */
  async #copy(path: string, chunks: AsyncIterable<Uint8Array>, options: AbortOptions): Promise<FoundFile> {
    const pieces: FoundFile[] = []
    let isByLines = true
    let held: Uint8Array[] = []
    let heldBytes = 0
    let totalBytes = 0
    for await (const chunk of chunks) {
      held.push(chunk)
      heldBytes += chunk.length
      totalBytes += chunk.length
      if (totalBytes > REMOTE.copyBytesMax)
        throw remoteFailure(
          path,
          `it has more than ${REMOTE.copyBytesMax / 2 ** 30} GiB and no ranges: store it with shoal fs put`,
        )
      if (heldBytes < REMOTE.copyPieceBytes) continue
      const bytes = Buffer.concat(held)
      const end = bytes.lastIndexOf(NEWLINE) + 1 || bytes.length
      isByLines &&= bytes[end - 1] === NEWLINE
      pieces.push(await this.#session.keep(bytes.subarray(0, end), options))
      held = [bytes.subarray(end)]
      heldBytes = bytes.length - end
    }
    if (heldBytes > 0) pieces.push(await this.#session.keep(Buffer.concat(held), options))
    const fileId = randomUUID()
    this.#copies.set(fileId, pieces)
    const blocks = pieces.flatMap(piece => piece.blocks)
    const holders = pieces.flatMap(piece => piece.holders ?? [])
    const cut = isByLines && blocks.length === pieces.length ? 'lines' : 'binary'
    return { path, fileId, blocks, holders, cut, packed: pieces[0]?.packed ?? false }
  }

  /** Probes the format of an object larger than `bytesMin`. Readers of a whole file detect compression themselves. */
  async #inspected(file: FoundFile, bytesMin: number, options: AbortOptions): Promise<FoundFile> {
    if (!isRemoteFile(file) || sizeOf(file.blocks) <= bytesMin) return file
    const head = await buffer(this.read(file, 0, REMOTE.probeBytes, options))
    const isText = !head.includes(0) && head.toString('latin1', 0, 4) !== 'PAR1'
    return { ...file, packed: isUnsplittable(head), cut: isText ? 'lines' : 'binary' }
  }

  /** The first line start at or after `at`. */
  async #lineEnd(file: FoundFile, at: number, options: AbortOptions): Promise<number | undefined> {
    for (const bytes of [REMOTE.probeBytes, REMOTE.lineBytesMax]) {
      const newline = (await buffer(this.read(file, at - 1, at - 1 + bytes, options))).indexOf(NEWLINE)
      if (newline >= 0) return at + newline
    }
    return undefined
  }
}

/** Its offset marks the block as a part of something larger, which DuckDB cannot link to. */
function wholeFile({ path, sizeBytes }: RemoteObject, blockId: string): FoundFile {
  const blocks = sizeBytes === 0 ? [] : [{ blockId, bytes: sizeBytes, offset: 0 }]
  return { path, fileId: hash('sha256', blockId).slice(0, 32), blocks, cut: 'binary', packed: false }
}

function divided(file: FoundFile, ends: readonly number[]): FoundFile {
  if (ends.length === 0) return file
  const { blockId, bytes: sizeBytes } = file.blocks[0]!
  const blocks = [...new Set([...ends, sizeBytes])].map((end, index, all) => {
    const offset = all[index - 1] ?? 0
    return { blockId, bytes: end - offset, offset }
  })
  return { ...file, blocks }
}

function notDetached(path: string, why: string): ShoalError {
  const reason = `a detached job cannot read ${path}: ${why}`
  return new ShoalError(
    'PLAN_INVALID',
    { reason },
    `${reason}; store it in the mesh first, with shoal fs put`,
  )
}
