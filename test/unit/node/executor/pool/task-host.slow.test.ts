import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../../../src/base/index.ts'
import type { RunningTask, TaskHost, TaskHosts } from '../../../../../src/node/executor/pool/task-host.ts'
import { WorkerPool } from '../../../../../src/node/executor/pool/worker-pool.ts'
import { decodeRows } from '../../../../../src/rows/index.ts'
import { waitFor } from '../../../../support/wait-for.ts'
import { SimulatedWorkers } from '../../../../support/node/simulated-workers.ts'
import { planOf, processesOf, threadsOf } from '../../../../support/node/task-threads.ts'

/** The contract between the pool and every kind of worker, including the simulated ones of the pool's tests. */

interface Kind {
  name: string
  hosts: (onBegun: () => void) => TaskHosts & Partial<Disposable>
}

/** Simulated workers that make progress on a timer. */
function diligent(onBegun: () => void): TaskHosts & Disposable {
  const workers = new SimulatedWorkers({
    answerAtOnce: false,
    endsWhen: ({ jobId }) => (jobId === 'endless' ? 'stopped' : 'done'),
    onBegun,
  })
  const timer = setInterval(() => {
    for (const worker of workers.present) {
      worker.work()
      worker.hear(true)
    }
  }, 1)
  return {
    start: how => workers.start(how),
    close() {},
    usage: workers.usage,
    [Symbol.dispose]: () => clearInterval(timer),
  }
}

const KINDS: Kind[] = [
  { name: 'threads', hosts: onBegun => threadsOf({ services: { onPrinted: onBegun } }) },
  { name: 'processes', hosts: onBegun => processesOf({ services: { onPrinted: onBegun } }) },
  { name: 'simulated workers', hosts: diligent },
]

const plans = { short: new Uint8Array(), endless: new Uint8Array() }

beforeAll(async () => {
  plans.short = await planOf(context => context.range(0, 8, 1, 8).collect())
  plans.endless = await planOf(context =>
    context
      .range(0, 8e12, 1, 8)
      .map(n => {
        if (n % 1e12 === 0) console.log('begun')
        return n
      })
      .filter(n => n < 0)
      .collect(),
  )
})

describe.each(KINDS)('$name', ({ hosts: make }) => {
  let hosts: ReturnType<Kind['hosts']>
  let host: TaskHost
  let heard: string[]
  let answers: number[]
  let begun: number

  function start(): void {
    begun = 0
    hosts = make(() => {
      begun += 1
    })
    heard = []
    answers = []
    host = hosts.start({
      worker: 0,
      isLarge: false,
      events: {
        onReady: () => heard.push('ready'),
        onEnded: ({ type }) => heard.push(type),
        onRetiring: () => heard.push('retiring'),
        onTakenBack: count => answers.push(count),
        onExit: count => heard.push(`exit after ${count}`),
      },
    })
  }

  afterEach(async () => {
    hosts.close()
    await host.kill()
    hosts[Symbol.dispose]?.()
  })

  function run(jobId: keyof typeof plans, count: number): RunningTask[] {
    const tasks = Array.from({ length: count }, (_, partition): RunningTask => {
      const id = { stage: 0, partition, attempt: 0, term: 1 }
      const root = jobId === 'endless' ? 2 : 0
      return { jobId, input: { id, root, sink: { kind: 'result' }, shuffles: [], holders: {} } }
    })
    host.run({ tasks, plan: plans[jobId], broadcasts: [] })
    return tasks
  }

  const until = (what: string): Promise<unknown> => waitFor(what, () => heard.includes(what))

  test('reports that it is ready, and then each outcome', async () => {
    start()
    run('short', 3)
    await waitFor('three ends', () => heard.length === 4)
    run('short', 1)
    await waitFor('the fourth', () => heard.length === 5)
    expect(heard).toEqual(['ready', 'result', 'result', 'result', 'result'])
  })

  test('returns unstarted tasks on takeBack, and runs the next batch', async () => {
    start()
    run('short', 3)
    // The worker is not ready yet, so most kinds have started no task.
    host.takeBack()
    await waitFor('the answer', () => answers.length === 1)
    const ends = answers[0]! + 2
    await waitFor('what had begun', () => heard.filter(what => what === 'result').length === answers[0])
    run('short', 2)
    await waitFor('two more ends', () => heard.length === 1 + ends)
    expect(heard).toEqual(['ready', ...Array<string>(ends).fill('result')])
  })

  test('continues a started task after takeBack, and stops only the task that stop names', async () => {
    start()
    const [first, second] = run('endless', 3)
    await waitFor('the first to begin', () => begun === 1)
    host.takeBack()
    await waitFor('the answer', () => answers.length === 1)
    expect(answers).toEqual([1])
    host.stop(second!)
    host.stop(first!)
    await waitFor('its end', () => heard.length === 2)
    run('short', 1)
    await until('result')
  })

  test('emits one final exit event with the number of started tasks when killed', async () => {
    start()
    run('endless', 2)
    await waitFor('the first to begin', () => begun === 1)
    await host.kill()
    await until('exit after 1')
    await host.kill()
    expect(heard).toEqual(['ready', 'exit after 1'])
  })
})

test.each([
  { name: 'thread', make: threadsOf },
  { name: 'process', make: processesOf },
])("a $name enters its program's environment before the first task, and only once", async ({ make }) => {
  const plan = await planOf(context =>
    context
      .range(0, 1, 1, 1)
      .map(() => {
        const { env } = process.getBuiltinModule('node:process')
        const found = [env['SENT'], env['OF_THE_PEER']]
        env['SENT'] = 'changed by a task'
        return found
      })
      .collect(),
  )
  vi.stubEnv('OF_THE_PEER', 'inherited')
  onTestFinished(() => void vi.unstubAllEnvs())
  const pool = new WorkerPool({ workers: 1, hosts: make(), cached: () => [], log: silentLogger })
  onTestFinished(() => pool.close())
  const environment = { key: 'k', variables: { SENT: 'sent' }, absent: ['OF_THE_PEER'], program: undefined }
  const run = async (attempt: number): Promise<unknown> => {
    const id = { stage: 0, partition: 0, attempt, term: 1 }
    const input: RunningTask['input'] = { id, root: 1, sink: { kind: 'result' }, shuffles: [], holders: {} }
    const outcome = await pool.run({ jobId: 's/1', input, environment }, plan)
    return outcome.type === 'result' ? decodeRows(outcome.bytes) : outcome
  }
  expect(await run(0)).toEqual([['sent', undefined]])
  expect(await run(1)).toEqual([['changed by a task', undefined]])
})
