import { counted } from '../../../base/units.ts'
import { isPartitionCountNamed } from '../../lineage/assemble-plan.ts'
import { isCalling, operatorAt } from '../../plan/graph/calls.ts'
import type { JobRunner, RunOptions } from '../../plan/ports/job-runner.ts'
import { closureRefs, parentIds } from '../../plan/graph/plan-graph.ts'
import type { Plan, PlanNode } from '../../plan/plan.ts'
import { planStages } from '../../plan/planner.ts'
import type { Stage } from '../../plan/task.ts'

/** How long a stage runs before it is worth more tasks. */
const WARN_AFTER_MS = 30_000

export interface IdleWorkerPorts extends Pick<JobRunner, 'workerCount'> {
  /** Whether an earlier job has cached the node. */
  isCached(node: PlanNode): boolean
  warn(topic: string, text: string): void
}

interface Advice {
  operator: string
  remedy(workers: number): string
}

/**
 * Warns of a long stage that runs the program's functions in fewer tasks than the mesh has workers. Partitions are cut by
 * bytes, not by work.
 */
export function watchIdleWorkers(
  plan: Plan,
  ports: IdleWorkerPorts,
): Disposable & Required<Pick<RunOptions, 'onProgress'>> {
  const timers = new Map<number, NodeJS.Timeout>()
  const stop = new AbortController()
  const check = async (stageId: number): Promise<void> => {
    const stage = planStages(plan)[stageId]
    // Only some workers can run a stage that needs resources.
    if (stage === undefined || stage.resources !== undefined) return
    const advice = adviceFor(plan, stage, computedNodes(plan, stage, ports))
    if (advice === undefined) return
    const tasks = plan.nodes[stage.root]!.partitions
    const workers = (await ports.workerCount?.({ signal: stop.signal })) ?? 0
    if (tasks >= workers || stop.signal.aborted) return
    ports.warn(
      `idle ${advice.operator}`,
      `${advice.operator} has run for ${WARN_AFTER_MS / 1_000} s in ${counted(tasks, 'task')}, but the mesh has ${workers} workers: ` +
        `to use them all, ${advice.remedy(workers)}`,
    )
  }
  return {
    onProgress(stages) {
      for (const { id, tasks, done, running } of stages) {
        if (done === tasks) clearTimeout(timers.get(id))
        else if (running > 0 && !timers.has(id))
          // The advice is not worth failing the job for.
          timers.set(id, setTimeout(() => void check(id).catch(() => {}), WARN_AFTER_MS).unref())
      }
    },
    [Symbol.dispose]() {
      stop.abort()
      for (const timer of timers.values()) clearTimeout(timer)
    },
  }
}

/** The nodes that the tasks of a stage compute, parents first. */
function computedNodes({ nodes }: Plan, { root }: Stage, ports: IdleWorkerPorts): PlanNode[] {
  const ids = new Set([root])
  for (const id of ids) {
    const node = nodes[id]!
    if (node.op !== 'shuffle' && !ports.isCached(node)) for (const parent of parentIds(node)) ids.add(parent)
  }
  return nodes.filter((node, id) => ids.has(id) && !ports.isCached(node))
}

/** Names the stage's first function, because more partitions there spread all that follow. */
function adviceFor(plan: Plan, { root, sink }: Stage, computed: readonly PlanNode[]): Advice | undefined {
  const last = plan.nodes[root]!
  const calling = computed.findLast(isCalling)
  if (calling !== undefined) return repartitionFor(calling, last)
  if (isPartitionCountNamed(plan, last) || computed.some(needsItsPartitions)) return undefined
  const first = computed.find(runsOwnFunction)
  if (first?.op === 'shuffle')
    return {
      operator: operatorAt(first),
      remedy: workers => `pass it ${workers} as the number of partitions`,
    }
  if (first !== undefined) return sortAdvice(first, computed) ?? repartitionFor(first, last)
  const remedy = (workers: number): string => `call repartition(${workers}) before it`
  if (sink.kind === 'shuffle') {
    const shuffle = plan.nodes[sink.node]!
    return runsOwnFunction(shuffle) ? { operator: operatorAt(shuffle), remedy } : undefined
  }
  const operator = `the action on ${operatorAt(last)}`
  if (closureRefs(plan.action).length === 0) return undefined
  return { operator, remedy: workers => `call repartition(${workers}) before the action` }
}

function repartitionFor(node: PlanNode, last: PlanNode): Advice {
  const where = node.partitions > last.partitions ? 'in place of the coalesce() after it' : 'before it'
  return { operator: operatorAt(node), remedy: workers => `call repartition(${workers}) ${where}` }
}

/** After a sort, `repartition` would undo the order. */
function sortAdvice(first: PlanNode, computed: readonly PlanNode[]): Advice | undefined {
  const sort = computed.find(node => node.op === 'shuffle' && node.by.kind === 'range')
  if (sort === undefined) return undefined
  const remedy = (workers: number): string =>
    `pass ${workers} as the number of partitions to ${operatorAt(sort)}`
  return { operator: operatorAt(first), remedy }
}

/** The functions that a query calls are left to its own warnings. */
function runsOwnFunction(node: PlanNode): boolean {
  if (node.op === 'shuffle') return closureRefs(node.combine).length > 0
  return node.op === 'steps' && closureRefs(node.steps).length > 0
}

/** `zip` and `zipPartitions` would fail if one input got other partitions. A union of equal partitioners would not. */
function needsItsPartitions(node: PlanNode): boolean {
  return node.op === 'zip' && !(node.fn.kind === 'builtin' && node.fn.name === 'oneAfterOther')
}
