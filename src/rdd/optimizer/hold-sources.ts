import { inParallel } from '../../base/parallel.ts'
import type { TableRows } from '../io/formats/parquet/delta/table-rows.ts'
import { ownersByFingerprint } from '../lineage/assemble-plan.ts'
import type { DeletionVector } from '../plan/fragment.ts'
import { piecesOf } from '../plan/inputs/text-splits.ts'
import { parentIds } from '../plan/graph/plan-graph.ts'
import type { Plan, PlanNode, StoredFile } from '../plan/plan.ts'

const HOLDS_AT_ONCE = 16

/** See `FileResolver.hold`. */
export type Holder = (fileIds: readonly string[], owners: readonly object[]) => Promise<boolean>

/**
 * A later action may have to repeat a shuffle that the optimizer has changed, although the program has replaced its
 * input by then. This holds the files of such shuffles for as long as the program has the RDDs that read them.
 * @returns false if some file cannot be held
 */
export async function holdSources(plan: Plan, optimized: Plan, hold: Holder): Promise<boolean> {
  const repeated = new Set(
    plan.nodes.filter((node, id) => node.fingerprint !== optimized.nodes[id]!.fingerprint),
  )
  for (const node of repeated) for (const parent of parentIds(node)) repeated.add(plan.nodes[parent]!)
  const owners = ownersByFingerprint(plan)
  let areHeld = true
  await inParallel(repeated, HOLDS_AT_ONCE, undefined, async node => {
    const fileIds = [...new Set(filesOf(node).map(({ fileId }) => fileId))]
    if (fileIds.length === 0 || !areHeld) return
    const isHeld = await hold(fileIds, owners.get(node.fingerprint) ?? [])
    areHeld &&= isHeld
  })
  return areHeld
}

function filesOf(node: PlanNode): readonly { fileId: string }[] {
  if (node.op === 'textFile') return node.splits.flatMap(piecesOf)
  if (node.op === 'files') {
    const args = node.read.kind === 'builtin' && node.read.name === 'readParquet' ? node.read.args : undefined
    const table: Partial<TableRows> = Object(args?.[1])
    return [...node.files, ...Object.values(table.vectors ?? {}).flatMap(vectorFiles)]
  }
  if (node.op !== 'fragment') return []
  const scanned = node.fragment.inputs.flatMap(({ source }) =>
    source.kind === 'files' ? source.scan.files : [],
  )
  return [
    ...scanned,
    ...scanned.flatMap(({ deletionVector, onlyRows }) => [deletionVector, onlyRows].flatMap(vectorFiles)),
  ]
}

/** A Delta table's deletion vector lies in a file of its own, or in the plan. */
function vectorFiles(vector: DeletionVector | undefined): StoredFile[] {
  return vector === undefined || vector.source instanceof Uint8Array ? [] : [vector.source]
}
