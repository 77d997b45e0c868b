import { parentIds, planStages, stageNodes, type Plan, type PlanNode } from '../../../rdd/client.ts'
import { shownPath } from '../../../rdd/plan/remote-access.ts'
import { counted } from '../../../base/units.ts'

/** A plan as it is drawn: operators in stages, and the dependencies between them. */
export interface Dag {
  stages: { id: number; tasks: number }[]
  boxes: Box[]
  arrows: { from: string; to: string; isShuffle: boolean }[]
}

export interface Box {
  key: string
  stage: number
  title: string
  details: string[]
  isCached: boolean
}

/** A run of at least this many equal operators is folded into one box. */
const FOLDED_MIN = 3
/** These paths contain random ids, which mean nothing to the user. */
const INTERNAL_PATH = /^\/\.(?:checkpoints|sessions)\//

/** A node is drawn in the first stage that computes it, so that branches show. Each stage also shows its last node. */
export function dagOf(plan: Plan): Dag {
  const stages = planStages(plan)
  const stagesOf = Map.groupBy(
    stages.flatMap(stage => stageNodes(plan, stage).map(id => ({ id, stage }))),
    ({ id }) => id,
  )
  const keyOf = (id: number, stage = stagesOf.get(id)?.[0]?.stage.id): string => `${stage}:${id}`
  const dag: Dag = {
    stages: stages.map(({ id, partitions }) => ({ id, tasks: partitions.length })),
    boxes: [],
    arrows: [],
  }
  const uncached = stages.map(stage => alwaysComputed(plan, stage.root))
  const readers = Map.groupBy(plan.nodes.flatMap(parentIds), id => id)
  /** Whether the node has the label and call site of the one before, and is its only reader. */
  const continues = (id: number): boolean => {
    const [before, node] = [plan.nodes[id - 1], plan.nodes[id]]
    if (node?.op !== 'steps' || before === undefined || node.parent !== id - 1) return false
    const isPlain = [before, node].every(({ cached, name }) => !cached && name === undefined)
    return (
      isPlain && node.label === before.label && node.at === before.at && readers.get(id - 1)?.length === 1
    )
  }

  for (let first = 0, id = 0; first < plan.nodes.length; first = ++id) {
    while (plan.nodes[id]!.op === 'steps' && continues(id + 1)) id++
    if (id - first + 1 < FOLDED_MIN) id = first
    const times = id > first ? ` ×${id - first + 1}` : ''
    // An operator that shuffles and then works on each partition, such as a sort, is one box.
    if (plan.nodes[id]!.op === 'shuffle' && continues(id + 1)) id++
    const node = plan.nodes[id]!
    const computing = (stagesOf.get(id) ?? []).map(({ stage }) => stage)
    for (const stage of computing.filter((each, at) => at === 0 || each.root === id)) {
      const to = keyOf(id, stage.id)
      const others = stages
        .filter(other => other !== stage && uncached[other.id]!.has(id))
        .map(other => other.id)
      dag.boxes.push({
        key: to,
        stage: stage.id,
        title: `${node.label}${partOf(plan, node)}${times}${node.name === undefined ? '' : ` "${node.name}"`}`,
        details: [
          [node.at, counted(node.partitions, 'partition')].filter(Boolean).join(' · '),
          ...('path' in node && !INTERNAL_PATH.test(node.path) ? [shownPath(node.path)] : []),
          ...(node.cached ? ['cached'] : []),
          ...(others.length > 0 ? [`also computed in stage ${others.join(', ')}`] : []),
        ],
        isCached: node.cached,
      })
      const writer = stages.find(({ sink }) => sink.kind === 'shuffle' && sink.node === first)
      for (const parent of new Set(parentIds(plan.nodes[first]!)))
        if (stagesOf.has(parent))
          dag.arrows.push({ from: keyOf(parent, writer?.id), to, isShuffle: writer !== undefined })
      for (const [at, title] of scannedBy(node).entries()) {
        dag.boxes.push({ key: `${to}:${at}`, stage: stage.id, title, details: [], isCached: false })
        dag.arrows.push({ from: `${to}:${at}`, to, isShuffle: false })
      }
    }
  }
  return dag
}

/** The nodes that a stage computes whatever is cached. */
function alwaysComputed({ nodes }: Plan, root: number): Set<number> {
  const reached = new Set([root])
  const computed = new Set<number>()
  for (const id of reached) {
    const node = nodes[id]!
    if (node.cached || node.op === 'shuffle') continue
    computed.add(id)
    for (const parent of parentIds(node)) reached.add(parent)
  }
  return computed
}

/** A suffix that distinguishes the nodes of a join, which share one label. */
function partOf({ nodes }: Plan, node: PlanNode): string {
  if (node.op === 'cogroup') return node.label === 'cogroup' ? '' : ': group by key'
  const feeds = (other: PlanNode): boolean =>
    other.op === 'cogroup' && other.label === node.label && other.parents.some(id => nodes[id] === node)
  return node.op === 'shuffle' && nodes.some(feeds) ? ': shuffled input' : ''
}

/** The stored tables that a step of a query reads. */
function scannedBy(node: PlanNode): string[] {
  if (node.op !== 'fragment') return []
  return node.fragment.inputs.flatMap(({ source }) => {
    if (source.kind !== 'files') return []
    const { table, paths, files } = source.scan
    const path = table?.path ?? paths?.[0] ?? files[0]?.path ?? 'no files'
    return [INTERNAL_PATH.test(path) ? 'stored result' : shownPath(path)]
  })
}
