import { wholeBatches } from '../../../rows/index.ts'
import type { Slice, StoredBlock } from '../../plan/plan.ts'
import { rowBlocks, rowDecoder, type BlockSource } from '../../task/blocks/block-source.ts'
import type { TaskContext } from '../task-context.ts'

/** The rows of one partition of `parallelize`. Those outside the plan are decoded as they arrive. */
export function sliceSource(task: TaskContext, slice: Slice, operator: string): BlockSource {
  if (slice instanceof Uint8Array) return { kind: 'blocks', blocks: rowBlocks(slice) }
  const chunks = wholeBatches(bytesOf(task, slice))
  return { kind: 'chunks', chunks, decoder: rowDecoder, memory: task.reservation(operator) }
}

async function* bytesOf(
  { ports, input }: TaskContext,
  blocks: readonly StoredBlock[],
): AsyncGenerator<Uint8Array> {
  for (const { blockId, bytes, offset = 0 } of blocks)
    yield* ports.readBlock(blockId, offset, offset + bytes, input.holders[blockId] ?? [])
}
