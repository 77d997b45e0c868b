import { ShoalError } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { humanBytes } from '../../../base/units.ts'
import { sizeOf } from '../../plan/inputs/file-layout.ts'
import type { FileResolver } from '../../plan/ports/job-runner.ts'
import type { FileRange, Pruning, StoredFile } from '../../plan/plan.ts'
import type { TaskInput, TaskMetrics, TaskPorts } from '../../plan/task.ts'
import type { RangeDrops } from '../../shared/drop-report.ts'
import { memoryAdvice } from '../../task/borrowed-memory.ts'
import type { MemoryReservation } from '../../task/task-memory.ts'

/** The input of a format reader: one range of one version of a file. */
export interface FileInput {
  path: string
  /** The size of the whole file. */
  sizeBytes: number
  start: number
  end: number
  /** Reads bytes [start, end) of the file, with their checksums verified. */
  bytes(start: number, end: number): AsyncGenerator<Uint8Array, void, undefined>
  /** Reads bytes [start, end) in one piece, and charges them to the task. */
  gather(start: number, end: number): Promise<Uint8Array<ArrayBuffer>>
  /** Another file that the plan names. */
  open(file: StoredFile): FileInput
  /** Charges the task for what the reader has in memory now. @throws TASK_MEMORY */
  hold(bytes: number): void
  /**
   * Raises the charge to at least this, waiting for other tasks and borrowing the peer's idle memory if necessary.
   * @throws TASK_MEMORY
   */
  reserve: (bytes: number, explain: () => MemoryNeed) => Promise<void>
  /** Reports lines that are invalid in the encoding. */
  noticeMalformed(lines: number): void
  /** Warns the program, once for each topic. */
  warn(topic: string, text: string): void
  /** Counts dropped records and files, if the source tolerates errors. */
  drops?: RangeDrops | undefined
  /** What the reader may leave out. */
  pruning?: Pruning | undefined
  /** `bytes` yields the decompressible prefix of a truncated file, which may end mid-record. */
  isTruncated?: boolean
}

/** Why a reader needs more memory than it can get. */
export interface MemoryNeed {
  /** What would be enough to finish. */
  bytes: number
  what: string
  /** An alternative to more memory. */
  remedy: string
}

/** The parts of a task that a file reader needs. */
export interface ReadingTask {
  input: Pick<TaskInput, 'holders'>
  ports: Pick<TaskPorts, 'readBlock'>
  metrics: Pick<TaskMetrics, 'bytesRead'>
  reservation(operator: string): MemoryReservation
  checkCancelled(): void
  noticeMalformed(path: string, lines: number): void
  warn(topic: string, text: string): void
}

/** A function over a range of a file, as a builtin. */
export type FileReader = (input: FileInput, signal: AbortSignal) => AsyncIterable<readonly unknown[]>

export function fileInput(
  task: ReadingTask,
  { path, blocks }: StoredFile,
  { start, end }: Omit<FileRange, 'file'>,
  operator: string,
): FileInput {
  const sizeBytes = blocks.reduce((sum, block) => sum + block.bytes, 0)
  const memory = task.reservation(operator)
  async function* bytes(from: number, to: number): AsyncGenerator<Uint8Array, void, undefined> {
    let at = 0
    for (const block of blocks) {
      const first = Math.max(from - at, 0)
      const last = Math.min(to - at, block.bytes)
      at += block.bytes
      if (first >= last) continue
      const { blockId, offset = 0 } = block
      const holders = task.input.holders[blockId] ?? []
      for await (const chunk of task.ports.readBlock(blockId, offset + first, offset + last, holders)) {
        // A reader may need many chunks before it yields a row.
        task.checkCancelled()
        task.metrics.bytesRead += chunk.length
        yield chunk
      }
    }
  }
  return {
    path,
    sizeBytes,
    start,
    end,
    bytes,
    async gather(from, to) {
      const length = Math.max(0, Math.min(to, sizeBytes) - from)
      if (length > memory.bytes) memory.resize(length)
      const whole = new Uint8Array(length)
      let at = 0
      for await (const chunk of bytes(from, to)) {
        whole.set(chunk, at)
        at += chunk.length
      }
      return whole
    },
    open: other => fileInput(task, other, { start: 0, end: 0 }, operator),
    hold: held => memory.resize(held),
    async reserve(needed, explain) {
      if (needed <= memory.bytes) return
      const isGranted = await memory.borrow(needed - memory.bytes)
      if (isGranted) return
      if (needed > memory.limitBytes) throw tooLarge(path, explain(), memory)
      // Later operators have taken the memory, and spill when they next grow.
      memory.forceGrow(needed - memory.bytes)
    },
    noticeMalformed: lines => task.noticeMalformed(path, lines),
    warn: (topic, text) => task.warn(topic, `${path}: ${text}`),
  }
}

/** The error of a reader that cannot get its memory. */
export function tooLarge(
  path: string,
  need: MemoryNeed,
  { operator, limitBytes }: Pick<MemoryReservation, 'operator' | 'limitBytes'>,
): ShoalError<'TASK_MEMORY'> {
  const { bytes, what, remedy } = need
  return new ShoalError(
    'TASK_MEMORY',
    { operator, bytes, limitBytes },
    `${operator} needs about ${humanBytes(bytes)} for ${what} in ${path}: ${remedy}, or ${memoryAdvice(bytes)}`,
  )
}

/** The whole file, read by the requester. */
export function requesterInput(
  file: StoredFile,
  resolver: Pick<FileResolver, 'readStored'>,
  options: AbortOptions,
): FileInput {
  const sizeBytes = sizeOf(file.blocks)
  async function* bytes(start: number, end: number): AsyncGenerator<Uint8Array, void, undefined> {
    yield* resolver.readStored(file, start, Math.min(end, sizeBytes), options)
  }
  return {
    path: file.path,
    sizeBytes,
    start: 0,
    end: sizeBytes,
    bytes,
    async gather(start, end) {
      const chunks: Uint8Array[] = []
      for await (const chunk of bytes(start, end)) chunks.push(chunk)
      return new Uint8Array(Buffer.concat(chunks))
    },
    open: other => requesterInput(other, resolver, options),
    hold() {},
    async reserve() {},
    noticeMalformed() {},
    warn() {},
  }
}
