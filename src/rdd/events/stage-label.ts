import { JOB_EVENTS } from '../config.ts'
import { describePruning } from '../plan/inputs/describe-pruning.ts'
import { piecesOf } from '../plan/inputs/text-splits.ts'
import { stageNodes } from '../plan/explain.ts'
import type { PlannedStage } from './job-event.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { cut } from '../plan/traces/query-trace.ts'
import type { JobSpec } from '../scheduler/scheduler-types.ts'

/** Longer lists of a stage's operators are elided in the middle. */
const OPERATORS_MAX = 6
const LINES_MAX = 12

/** Describes the stages of a job for its `job-started` event. */
export function plannedStages(plan: Plan, spec: Pick<JobSpec, 'stages' | 'cachedAt'>): PlannedStage[] {
  let readsLeft: number = JOB_EVENTS.readsMax
  return spec.stages.map(stage => {
    const nodes = stageNodes(plan, stage).map(id => plan.nodes[id]!)
    const labels = nodes.map(({ label, name }) => (name === undefined ? label : `${label} "${name}"`))
    const reads = filesRead(nodes, readsLeft)
    readsLeft -= reads.length
    const pruning = nodes.filter(describePruning).map(node => `${node.label}: ${describePruning(node)}`)
    const lines = linesOf(nodes)
    // `top`, `stats` and others all have the kind `partition`, which would read as an operator.
    if (stage.sink.kind === 'result' && plan.action.kind !== 'partition') labels.push(plan.action.kind)
    return {
      id: stage.id,
      label: shortened(labels).join(' → '),
      ...(lines.length > 0 && { lines }),
      tasks: stage.partitions.length,
      parents: stage.parents,
      sink: stage.sink.kind,
      kept: Object.keys(spec.cachedAt[stage.id] ?? {}).length,
      ...(reads.length > 0 && { reads }),
      ...(pruning.length > 0 && { pruning: shortened(pruning) }),
      ...(nodes.some(({ op }) => op === 'fragment') && { runsSql: true }),
    }
  })
}

/** What a query adds around its fragment has no line of its own. */
function linesOf(nodes: readonly PlanNode[]): string[] {
  const lines = nodes.flatMap(({ label, at }) =>
    at === undefined || label === 'exchange' || label === 'sql' ? [] : cut(`${label}() at ${at}`),
  )
  return shortened([...new Set(lines)], LINES_MAX)
}

function filesRead(nodes: readonly PlanNode[], filesMax: number): NonNullable<PlannedStage['reads']> {
  const counts = new Map<string, number>()
  for (const path of nodes.values().flatMap(pathsRead)) {
    if (counts.size === filesMax && !counts.has(path)) break
    counts.set(path, (counts.get(path) ?? 0) + 1)
  }
  return Array.from(counts, ([path, partitions]) => ({ path, partitions }))
}

/** Yields a path once for each partition that reads it. */
function* pathsRead(node: PlanNode): Generator<string, undefined> {
  if (node.op === 'textFile')
    for (const split of node.splits)
      for (const { path } of piecesOf(split)) if (path !== undefined) yield path
  if (node.op === 'files')
    for (const part of node.parts) yield* new Set(part.map(({ file }) => node.files[file]!.path))
}

function shortened(labels: string[], max = OPERATORS_MAX): string[] {
  if (labels.length <= max) return labels
  return [...labels.slice(0, 2), '…', ...labels.slice(3 - max)]
}
