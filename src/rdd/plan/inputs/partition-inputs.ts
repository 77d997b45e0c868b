import { pushAll } from '../../../base/arrays.ts'
import { narrowAncestry } from '../graph/plan-graph.ts'
import { blocksRead, blocksWithin } from './file-layout.ts'
import { ofPart } from '../fragment.ts'
import type { NodeId, Plan, StoredFile } from '../plan.ts'
import { isRemoteBlock } from '../remote-access.ts'
import { blockIdsOf } from '../slices.ts'
import { piecesOf } from './text-splits.ts'

export interface PartitionInputs {
  /** Ids of the blocks of the mesh that are read, in order. */
  blocks: string[]
  /** For SQL: the bytes read from each block. The task prefers the peer that holds most of them. */
  share?: { blockId: string; bytes: number }[]
  /** The peer that the SQL planner has chosen for it. */
  planned?: string
  /** Partitions that need not be computed where they are cached, outermost first. */
  cached: { fingerprint: string; partition: number }[]
}

/** The inputs of one partition of `root`, back to the nearest shuffles. The leader places its task near them. */
export function partitionInputs(plan: Plan, root: NodeId, partition: number): PartitionInputs {
  const inputs: PartitionInputs = { blocks: [], cached: [] }
  for (const { node: id, partition: index } of narrowAncestry(plan, { node: root, partition })) {
    const node = plan.nodes[id]!
    if (node.cached) inputs.cached.push({ fingerprint: node.fingerprint, partition: index })
    if (node.op === 'parallelize') pushAll(inputs.blocks, blockIdsOf(node.slices[index]))
    if (node.op === 'textFile') {
      const split = node.splits[index]
      for (const { packed, blockId } of split === undefined ? [] : piecesOf(split))
        pushAll(inputs.blocks, packed?.map(block => block.blockId) ?? [blockId])
    }
    if (node.op === 'files') {
      for (const range of node.parts[index] ?? [])
        pushAll(inputs.blocks, blocksRead(node.files[range.file]!, range))
    }
    const planned = node.op === 'fragment' ? node.fragment.peers?.[index] : undefined
    if (planned !== undefined) inputs.planned ??= planned
    for (const { source } of node.op === 'fragment' ? node.fragment.inputs : []) {
      if (source.kind !== 'files') continue
      inputs.share ??= []
      for (const range of ofPart(source.ranges, index)) {
        const file = source.scan.files[range.file]!
        pushAll(inputs.share, blocksWithin(file, range))
        const footer = source.scan.format === 'parquet' ? file.blocks.slice(-1) : []
        pushAll(inputs.blocks, [...blocksRead(file, range), ...footer.map(({ blockId }) => blockId)])
      }
    }
  }
  inputs.blocks = inputs.blocks.filter(blockId => !isRemoteBlock(blockId))
  return inputs
}

/** At least one block of each file that a plan reads. */
export function* blocksOfPlan({ nodes }: Plan): Generator<{ path: string; blockId: string }, void> {
  const firstBlocks = (files: readonly StoredFile[]): { path: string; blockId: string }[] =>
    files.flatMap(({ path, blocks: [first] }) =>
      first === undefined ? [] : { path, blockId: first.blockId },
    )
  for (const node of nodes) {
    if (node.op === 'textFile')
      for (const { path = node.path, blockId } of node.splits.flatMap(piecesOf)) yield { path, blockId }
    if (node.op === 'files') yield* firstBlocks(node.files)
    for (const { source } of node.op === 'fragment' ? node.fragment.inputs : [])
      if (source.kind === 'files') yield* firstBlocks(source.scan.files)
  }
}
