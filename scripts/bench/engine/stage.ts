import { capture, encodeClosure } from '../../../src/closure/index.ts'
import { encodeRows } from '../../../src/rows/index.ts'
import { TaskRunner } from '../../../src/rdd/engine/index.ts'
import { MemoryCache } from '../../../src/rdd/local/memory-cache.ts'
import type { Action, FunctionRef, Plan, PlanNode, Step } from '../../../src/rdd/plan/plan.ts'
import type { TaskInput, TaskOutcome, TaskPorts } from '../../../src/rdd/plan/task.ts'

/** A plan made by hand, with captured closures as jobs have them. */
export class Job {
  readonly closures: Uint8Array[] = []
  readonly nodes: PlanNode[] = []

  fn(fn: (...values: never[]) => unknown): FunctionRef {
    return { kind: 'closure', id: this.closures.push(encodeClosure(capture(fn))) - 1 }
  }

  add(node: Pick<PlanNode, 'op'> & Record<string, unknown>): number {
    const id = this.nodes.length
    this.nodes.push({
      partitions: 1,
      fingerprint: `node${id}`,
      cached: false,
      label: node.op,
      ...node,
    } as unknown as PlanNode)
    return id
  }

  range(count: number): number {
    return this.add({ op: 'range', start: 0, step: 1, count })
  }

  rows(rows: unknown[]): number {
    return this.add({ op: 'parallelize', slices: [encodeRows(rows)] })
  }

  steps(parent: number, steps: Step[]): number {
    return this.add({ op: 'steps', parent, steps })
  }

  plan(action: Action): Plan {
    return { version: 1, nodes: this.nodes, closures: this.closures, action }
  }
}

/** What `textFile` reads, by block id. */
export const blocks = new Map<string, Uint8Array>()
const ports: TaskPorts = {
  *readBlock(blockId, start, end) {
    const block = blocks.get(blockId)!
    for (let at = start; at < end; at += 1 << 20) yield block.subarray(at, Math.min(at + (1 << 20), end))
  },
  async *fetchBuckets() {},
  cache: new MemoryCache(),
  async writeOutput() {},
  cancelled: () => false,
  memoryLimitBytes: 2 ** 32,
  reserveMemory: () => true,
  openSpill() {
    throw new Error('nothing spills here')
  },
}

const runner = new TaskRunner()
let jobs = 0

function task(plan: Plan, job: string): Promise<TaskOutcome> {
  const sink: TaskInput['sink'] = plan.nodes.some(node => node.op === 'shuffle')
    ? { kind: 'shuffle', node: plan.nodes.length - 1 }
    : { kind: 'result' }
  const root = sink.kind === 'shuffle' ? plan.nodes.length - 2 : plan.nodes.length - 1
  const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
  return runner.runTask(job, plan, { id, root, sink, shuffles: [], holders: {} }, ports)
}

/** A stage with its own compiled loop; runs it once per call. */
export function stage(make: (job: Job) => Action): () => Promise<unknown> {
  const job = new Job()
  const plan = job.plan(make(job))
  const key = `bench${jobs++}`
  return async () => {
    const outcome = await task(plan, key)
    if (outcome.type === 'failed') throw new Error(outcome.error.message)
    return outcome
  }
}
