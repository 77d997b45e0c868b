import { JOBS } from '../config.ts'
import type { Plan, PlanNode, Slice } from './plan.ts'

/** The rows of `parallelize`: inline in the plan if small, else in blocks that the plan refers to. */

export type ParallelizeNode = PlanNode & { op: 'parallelize' }

/** A slice up to this size is no larger than the references to it in plan and task. */
const REFERENCE_BYTES = 256

/** Begins the id of a block that the requester serves from its memory. */
const PROGRAM_BLOCK = 'rows:'

export function sliceBytes(slice: Slice): number {
  return slice instanceof Uint8Array ? slice.byteLength : slice.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Whether a slice (the rows of one partition) is large enough to be moved out of an oversized plan. */
export function isMovable(slice: Slice): slice is Uint8Array {
  return slice instanceof Uint8Array && slice.byteLength > REFERENCE_BYTES
}

/** The nodes whose rows are to leave the plan: none while all rows together fit into a small plan. */
export function oversizedNodes({ nodes }: Plan, bytesMax: number = JOBS.inlinePlanBytes): ParallelizeNode[] {
  const sources = nodes.filter(
    (node): node is ParallelizeNode => node.op === 'parallelize' && node.slices.some(isMovable),
  )
  let bytes = 0
  for (const { slices } of sources) for (const slice of slices) bytes += sliceBytes(slice)
  return bytes > bytesMax ? sources : []
}

/** Names the rows of a node. Equal rows have one name within a session. */
export function programRowsId(session: string, fingerprint: string): string {
  return `${PROGRAM_BLOCK}${session}/${fingerprint}`
}

export function programBlockId(rowsId: string, partition: number, sizeBytes: number): string {
  return `${rowsId}/${partition}/${sizeBytes}`
}

/** Also true of the id of all rows of a node. */
export function isProgramBlock(blockId: string): boolean {
  return blockId.startsWith(PROGRAM_BLOCK)
}

export function parseProgramBlock(blockId: string): {
  session: string
  rowsId: string
  partition: number
  sizeBytes: number
} {
  const [head = '', fingerprint, partition, sizeBytes] = blockId.split('/')
  const session = head.slice(PROGRAM_BLOCK.length)
  return {
    session,
    rowsId: `${head}/${fingerprint}`,
    partition: Number(partition),
    sizeBytes: Number(sizeBytes),
  }
}

/** For each block that the program serves from its memory, the peers that earlier jobs sent it to. */
export function programBlockHolders({ nodes }: Plan): Map<string, string[]> {
  const byBlock = new Map<string, string[]>()
  for (const { slices, holders = {} } of nodes.filter(node => node.op === 'parallelize')) {
    for (const blockId of slices.flatMap(blockIdsOf).filter(isProgramBlock)) byBlock.set(blockId, [])
    for (const [peer, partitions] of Object.entries(holders))
      for (const partition of partitions)
        for (const blockId of blockIdsOf(slices[partition])) byBlock.get(blockId)?.push(peer)
  }
  return byBlock
}

export function blockIdsOf(slice: Slice | undefined): string[] {
  return Array.isArray(slice) ? slice.map(({ blockId }) => blockId) : []
}
