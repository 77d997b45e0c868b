import { JOBS } from '../config.ts'
import { narrowInputs } from './plan-graph.ts'
import type { NodeId, Plan, PlanNode, Slice } from './plan.ts'

/** The rows of `parallelize`: in the plan while they are few, else blocks that the plan refers to. */

export type ParallelizeNode = PlanNode & { op: 'parallelize' }

/** A slice up to this size is no larger than the references to it in plan and task. */
const REFERENCE_BYTES = 256

/** Begins the id of a block that the requester serves from its memory. */
const PROGRAM_BLOCK = 'rows:'

export function sliceBytes(slice: Slice): number {
  return slice instanceof Uint8Array ? slice.byteLength : slice.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Whether a slice of an oversized node leaves the plan. */
export function isMovable(slice: Slice): slice is Uint8Array {
  return slice instanceof Uint8Array && slice.byteLength > REFERENCE_BYTES
}

/** The nodes whose rows are to leave the plan: none while all rows together fit into a small plan. */
export function oversizedNodes({ nodes }: Plan): ParallelizeNode[] {
  const sources = nodes.filter(
    (node): node is ParallelizeNode => node.op === 'parallelize' && node.slices.some(isMovable),
  )
  let bytes = 0
  for (const { slices } of sources) for (const slice of slices) bytes += sliceBytes(slice)
  return bytes > JOBS.inlinePlanBytes ? sources : []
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

/** For the scheduler: the blocks of slices that tasks read, and the peers that earlier jobs sent them to. */
export class SliceInputs {
  readonly #plan: Plan
  readonly #hasBlocks: boolean
  readonly #holders = new Map<string, string[]>()

  constructor(plan: Plan) {
    this.#plan = plan
    const sources = plan.nodes.filter(node => node.op === 'parallelize')
    this.#hasBlocks = sources.some(({ slices }) => slices.some(slice => Array.isArray(slice)))
    for (const { slices, holders = {} } of sources)
      for (const [peer, partitions] of Object.entries(holders))
        for (const partition of partitions)
          for (const blockId of blockIdsOf(slices[partition])) this.#holders.set(blockId, [peer])
  }

  /** Down to the next shuffles. */
  blocksOf(id: NodeId, partition: number): string[] {
    if (!this.#hasBlocks) return []
    const node = this.#plan.nodes[id]!
    if (node.op === 'parallelize') return blockIdsOf(node.slices[partition])
    return narrowInputs(this.#plan, id, partition).flatMap(input =>
      this.blocksOf(input.node, input.partition),
    )
  }

  /** Undefined for a block of a file. */
  holdersOf(blockId: string): string[] | undefined {
    return isProgramBlock(blockId) ? (this.#holders.get(blockId) ?? []) : undefined
  }
}

function blockIdsOf(slice: Slice | undefined): string[] {
  return Array.isArray(slice) ? slice.map(({ blockId }) => blockId) : []
}
