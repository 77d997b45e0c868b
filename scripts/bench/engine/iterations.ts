import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { nodeOf } from '../../../test/support/releases/own-node.ts'
import { BenchMesh, CHECKOUT, type Build } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { JOB_TIMEOUT_MS, treeSeconds } from '../peers/engine.ts'
import {
  onRelease,
  RELEASE_NAME,
  sidesOf,
  type BaselineOptions,
  type Side,
} from '../releases/previous-release.ts'
import type { Request } from './loop-client-main.ts'

/** Iterations before the late ones, and rounds that each measure one or more. */
const CACHED = { warmUp: 5, rounds: 7, iterations: 1 } as const
/** Early iterations are the 21st to the 50th, and late ones end with the 300th. Several are timed at once, being short. */
const LONG = { warmUp: 20, rounds: 3, iterations: 10, last: 300 } as const

interface Client extends AsyncDisposable {
  /** The seconds are the processor time of the client, the peers and their workers. */
  ask(request: Request): Promise<{ answers: unknown; seconds: number }>
}

type Clients = Record<Side, Client>

/** The processor time of an iteration of cached RDD loops, in this checkout and in the previous release. */
export async function iterations(figures: Figures, { baselineCommit }: BaselineOptions): Promise<void> {
  await onRelease(async release => {
    await using ours = await startClient(CHECKOUT)
    await using theirs = await startClient(release)
    for (const name of ['edges', 'vectors', 'objects'] as const) {
      await askBoth({ ours, theirs }, { load: name })
      await askBoth({ ours, theirs }, { iterations: CACHED.warmUp })
      const late = await medianSeconds({ ours, theirs }, CACHED)
      figures.add({
        name: `a late iteration of the loop over ${name}`,
        value: inMs(late.ours),
        against: `${RELEASE_NAME} ${inMs(late.theirs)}`,
        score: late.ours / late.theirs,
        target: { atMost: 0.8 },
      })
    }
    await longLoop(figures, { ours, theirs })
  }, baselineCommit)
}

async function longLoop(figures: Figures, clients: Clients): Promise<void> {
  await askBoth(clients, { load: 'long' })
  await askBoth(clients, { iterations: LONG.warmUp })
  const early = await medianSeconds(clients, LONG)
  await askBoth(clients, { iterations: LONG.last - LONG.warmUp - 2 * LONG.rounds * LONG.iterations })
  const late = await medianSeconds(clients, LONG)
  figures.add({
    name: `iteration ${LONG.last} of a loop over 1,000 rows`,
    value: inMs(late.ours),
    against: `an early one ${inMs(early.ours)}; ${RELEASE_NAME} ${inMs(late.theirs)} and ${inMs(early.theirs)}`,
    score: late.ours / early.ours,
    target: { atMost: 1.2 },
  })
}

async function medianSeconds(
  clients: Clients,
  { rounds, iterations: count }: { rounds: number; iterations: number },
): Promise<Record<Side, number>> {
  const all: Record<Side, number>[] = []
  for (let round = 0; round < rounds; round++) all.push(await askBoth(clients, { iterations: count }, round))
  const of = (side: Side): number => median(all.map(each => each[side])) / count
  return { ours: of('ours'), theirs: of('theirs') }
}

/** Both builds must give the same answers, bit for bit. */
async function askBoth(clients: Clients, request: Request, round = 0): Promise<Record<Side, number>> {
  const seconds = { ours: 0, theirs: 0 }
  const answers: unknown[] = []
  for (const side of sidesOf(round)) {
    const reply = await clients[side].ask(request)
    seconds[side] = reply.seconds
    answers.push(reply.answers)
  }
  assert.deepEqual(answers[0], answers[1])
  return seconds
}

async function startClient(build: Build): Promise<Client> {
  await using stack = new AsyncDisposableStack()
  const bench = stack.use(await BenchMesh.start({ peers: 3, workers: 1, memory: '1gb', http: false, build }))
  const client = fork(join(import.meta.dirname, 'loop-client-main.ts'), [build.program], {
    execPath: nodeOf(build.program),
    cwd: bench.directory,
  })
  stack.defer(() => void client.kill('SIGKILL'))
  const exit = new AbortController()
  client.once('exit', () => exit.abort(new Error('a client exited')))
  const reply = async (): Promise<unknown> => {
    const signal = AbortSignal.any([exit.signal, AbortSignal.timeout(JOB_TIMEOUT_MS)])
    const [answers] = await once(client, 'message', { signal })
    return answers
  }
  await reply()
  const pids = [client.pid!, ...bench.peers.map(({ pid }) => pid)]
  const spent = (): number => pids.reduce((sum, pid) => sum + treeSeconds(pid), 0)
  return Object.assign(stack.move(), {
    async ask(request: Request) {
      const before = spent()
      client.send(request)
      return { answers: await reply(), seconds: spent() - before }
    },
  })
}

function inMs(seconds: number): string {
  return `${Math.round(1_000 * seconds)} ms`
}
