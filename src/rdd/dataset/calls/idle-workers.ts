import { counted } from '../../../base/units.ts'
import { operatorAt } from '../../plan/calls.ts'
import type { JobRunner, RunOptions } from '../../plan/job-runner.ts'
import type { Plan } from '../../plan/plan.ts'
import { planStages } from '../../plan/planner.ts'
import type { NodeWork } from './pending-work.ts'

/** How long a stage with calls runs before it is worth more tasks. */
const WARN_AFTER_MS = 30_000

/** Warns of a long stage that makes calls in fewer tasks than the mesh has workers. Partitions are cut by bytes, not by work. */
export function watchIdleWorkers(
  plan: Plan,
  calling: readonly NodeWork[],
  runner: Pick<JobRunner, 'workerCount'>,
  warn: (topic: string, text: string) => void,
): Disposable & Required<Pick<RunOptions, 'onProgress'>> {
  const timers = new Map<number, NodeJS.Timeout>()
  const stop = new AbortController()
  const check = async (stageId: number): Promise<void> => {
    const stage = planStages(plan)[stageId]
    // Only some workers can run a stage that needs resources.
    if (stage === undefined || stage.resources !== undefined) return
    const work = calling.find(({ roots }) => roots.has(stage.root))
    if (work === undefined) return
    const tasks = plan.nodes[stage.root]!.partitions
    const workers = (await runner.workerCount?.({ signal: stop.signal })) ?? 0
    if (tasks >= workers || stop.signal.aborted) return
    const node = plan.nodes[work.id]!
    const where = node.partitions > tasks ? 'in place of the coalesce() after it' : 'before it'
    warn(
      `idle ${operatorAt(node)}`,
      `${operatorAt(node)} has run for ${WARN_AFTER_MS / 1_000} s in ${counted(tasks, 'task')}, but the mesh has ${workers} workers: ` +
        `to use them all, call repartition(${workers}) ${where}`,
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
