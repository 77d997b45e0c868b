import { hasCode, inParallel, ShoalError, type BlockId } from '../../base/index.ts'
import { appendWriteId, blockIdOf, newFileId } from '../block-id.ts'
import { CONCAT_SOURCES_MAX } from '../config.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import { fileConcat, fileTruncate, type SpliceReply } from '../messages/file-messages.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { CommandOf } from '../namespace/namespace-commands.ts'
import { BlockWriter } from '../transfer/block-writer.ts'
import { seamAfter } from './seams.ts'
import { abandonWrite, WriteLease } from './write-lease.ts'
import type { WriteContext } from './write-opening.ts'

/** Concurrent reads of the files' last blocks. */
const READS_AT_ONCE = 8
/** An attempt fails only if an append has merged the affected block, or the file was replaced. */
const TRUNCATE_TRIES = 5

type Truncation = Pick<CommandOf<'truncate'>, 'type' | 'path' | 'sizeBytes' | 'skipTrash' | 'session'>

/**
 * Serves `concat` and `truncate`. It does only the block I/O that their log entries need. Validation is left to the
 * state machine, so that a retried request gets its original result.
 */
export class FileSplicer {
  readonly #ports: FileServicePorts
  readonly #context: WriteContext

  constructor(context: WriteContext) {
    this.#ports = context.ports
    this.#context = context
  }

  register(): void {
    const { transport } = this.#ports
    transport.handle(fileConcat, async ({ head: { path, sources, session }, signal }) => {
      await this.#ports.readBarrier({ signal })
      const recordEnds = await this.#recordEnds(path, sources, signal)
      return this.#propose({ type: 'concat', path, sources, recordEnds, ...(session && { session }) }, signal)
    })
    transport.handle(fileTruncate, async ({ head: { session, ...head }, signal }) => {
      await this.#ports.readBarrier({ signal })
      for (let tries = 1; ; tries++) {
        try {
          return await this.#truncate({ type: 'truncate', ...head, ...(session && { session }) }, signal)
        } catch (error) {
          if (!hasCode(error, 'BUSY') || tries === TRUNCATE_TRIES) throw error
        }
      }
    })
  }

  /** Finds the files that end on a record boundary, after which readers can start without a search. */
  async #recordEnds(
    path: string,
    sources: string[],
    signal: AbortSignal,
  ): Promise<CommandOf<'concat'>['recordEnds']> {
    const { format = 'binary' } = this.#fileAt(path) ?? {}
    const blockIds: BlockId[] = []
    const isWorthIt = format !== 'binary' && sources.length <= CONCAT_SOURCES_MAX
    const paths = isWorthIt ? [path, ...sources].slice(0, -1) : []
    await inParallel(paths, READS_AT_ONCE, signal, async each => {
      const last = this.#fileAt(each)?.blocks.at(-1)
      if (last === undefined) return
      const read = (start: number) => this.#context.readBlock(each, last, { start, signal })
      // An unreadable block does not prevent the concat; assume a seam.
      const seam = await seamAfter(format, last, read).catch(() => 'line')
      if (seam === undefined) blockIds.push(last.blockId)
    })
    return { format, blockIds }
  }

  /** Blocks are immutable, so the retained part of the last one is copied. */
  async #truncate(command: Truncation, signal: AbortSignal): Promise<SpliceReply> {
    const { ports, options, sink } = this.#context
    const { path, sizeBytes } = command
    const fileId = newFileId(ports.random)
    const file = this.#fileAt(path)
    const block = file?.blocks.find(
      each => each.offset < sizeBytes && sizeBytes < each.offset + each.sizeBytes,
    )
    if (file === undefined || block === undefined) return this.#propose({ ...command, fileId }, signal)

    const { leaseMs } = options
    const { replication } = file
    try {
      const begin = { type: 'begin-file', path, fileId, leaseMs, replication, overwrite: true } as const
      const { lease } = accepted(await ports.propose(begin, { signal, isStoring: true }))
      using held = new WriteLease(ports, { fileId, lease, leaseMs })
      const { index } = block
      const blockId = blockIdOf(fileId, index, appendWriteId(lease, ports.random))
      const plan = { path, fileId, index, blockId, leaseIndex: ports.appliedIndex(), replication }
      const writer = new BlockWriter(plan, options, ports, sink)
      const copied = await this.#copy(path, block, sizeBytes, writer, AbortSignal.any([signal, held.lost]))
      const cut = { of: file.fileId, lease, block: { index, blockId, ...copied } }
      return await this.#propose({ ...command, fileId, cut }, signal)
    } finally {
      if (ports.namespace().hasLease(fileId)) abandonWrite(ports, fileId)
    }
  }

  async #copy(path: string, block: BlockStatus, end: number, writer: BlockWriter, signal: AbortSignal) {
    try {
      for await (const chunk of this.#context.readBlock(path, block, { end: end - block.offset, signal }))
        await writer.write(chunk)
      const { sizeBytes, sha256, holders } = await writer.finish(signal)
      return { sizeBytes, sha256, holders }
    } catch (error) {
      writer.abort(new ShoalError('CANCELLED', { what: `the truncation of ${path}` }))
      throw error
    }
  }

  async #propose(command: CommandOf<'concat' | 'truncate'>, signal: AbortSignal): Promise<SpliceReply> {
    const { sizeBytes, partitions } = accepted(await this.#ports.propose(command, { signal }))
    return { sizeBytes, partitions }
  }

  #fileAt(path: string) {
    const namespace = this.#ports.namespace()
    if (!namespace.exists(path)) return undefined
    const { fileId, format, replication = 1 } = namespace.stat(path)
    return fileId === undefined
      ? undefined
      : { fileId, format, replication, blocks: namespace.blocksOf(path) }
  }
}
