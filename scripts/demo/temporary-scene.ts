import { sleep } from '../../src/base/index.ts'
import { checkOf } from '../../src/cli/mesh/mesh-check.ts'
import type { Mesh } from '../../src/index.ts'
import type { DemoMesh } from './demo-mesh.ts'
import { showProgress } from './example-jobs.ts'
import type { Screen } from './screen.ts'

/** Each task waits as if for a service, so that the job lasts about as long on every machine. */
const TASKS = 150
const TASK_MS = 250
/** The temporary peer is killed when it has worked this long. */
const WORK_MS = 2_000
const POLL_MS = 100
const WAIT_MS = 60_000

interface SceneParts {
  local: DemoMesh
  mesh: Mesh
  signal: AbortSignal
}

/** Adds a temporary peer to a running job, kills it, and checks the result and the mesh. */
export async function runTemporaryScene(screen: Screen, parts: SceneParts): Promise<void> {
  const { mesh, signal } = parts
  const before = await mesh.status({ signal })
  const startMs = performance.now()
  const visit = { isOver: false }
  const sums = new Set<number>()
  const work = async (): Promise<void> => {
    using _ = showProgress(screen, mesh)
    // On an overloaded machine, the peer may take longer to start than one job.
    while (!visit.isOver) sums.add(await slowSum(mesh, signal))
  }
  const outcomes = await Promise.allSettled([
    work(),
    joinAndVanish(screen, parts).finally(() => (visit.isOver = true)),
  ])
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  screen.check(
    `the sum of all ${TASKS} tasks is right`,
    [...sums],
    [(TASKS * (TASKS - 1)) / 2],
    performance.now() - startMs,
  )

  const report = await waitFor(signal, async () => {
    const current = await mesh.report({ signal })
    return current.status.members.some(({ temporary, state }) => temporary && state !== 'left')
      ? undefined
      : current
  })
  const { voters, term, files } = report.status
  screen.check(
    'the mesh is well, with the same leader and voters, and no replica to repair',
    [checkOf(report).state, term, voters, files.underReplicated],
    ['well', before.term, before.voters, 0],
  )
}

function slowSum(mesh: Mesh, signal: AbortSignal): Promise<number> {
  return mesh
    .range(0, TASKS, 1, TASKS)
    .mapAsync(
      number => new Promise<[number, number]>(resolve => setTimeout(resolve, TASK_MS, [number % 5, number])),
    )
    .reduceByKey((a, b) => a + b, 5)
    .values()
    .sum({ signal, name: 'a slow sum' })
}

async function joinAndVanish(screen: Screen, { local, mesh, signal }: SceneParts): Promise<void> {
  screen.say(`A job of ${TASKS} tasks begins. Meanwhile: shoal up --temporary 1`)
  await local.addTemporary(signal)
  const { name } = await waitFor(signal, async () =>
    (await mesh.report({ signal })).peers.find(
      ({ temporary, vitals }) => temporary && (vitals?.runningTasks ?? 0) > 0,
    ),
  )
  screen.say(`${name} has joined, and runs tasks of that job`)
  await sleep(WORK_MS, { signal })
  const pid = await local.kill(name, signal)
  screen.say(`SIGKILL for ${name} (process ${pid}): the other peers repeat its tasks`)
}

async function waitFor<T>(
  signal: AbortSignal,
  find: () => Promise<T | undefined> | T | undefined,
): Promise<T> {
  const deadline = AbortSignal.any([signal, AbortSignal.timeout(WAIT_MS)])
  for (;;) {
    const found = await find()
    if (found !== undefined) return found
    await sleep(POLL_MS, { signal: deadline })
  }
}
