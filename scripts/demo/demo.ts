import { parseArgs } from 'node:util'
import { sleep } from '../../src/base/index.ts'
import { reportError } from '../../src/cli/terminal/error-report.ts'
import { interruptible } from '../../src/cli/terminal/interrupt.ts'
import { memberTable } from '../../src/cli/mesh/mesh-status.ts'
import { browse } from '../../src/cli/mesh/web-access.ts'
import { colors, quietOnBrokenPipe } from '../../src/cli/terminal/terminal.ts'
import { humanMs } from '../../src/base/units.ts'
import { readMeshKeyFile } from '../../src/node/index.ts'
import { DemoMesh } from './demo-mesh.ts'
import { storeFiles } from './files-scene.ts'
import { readInputs } from './inputs.ts'
import { runExampleJobs, delayByAirport } from './example-jobs.ts'
import { Screen } from './screen.ts'
import { runFailoverScene } from './failover-scene.ts'
import { runTemporaryScene } from './temporary-scene.ts'
import { watchedJob } from './watched-job.ts'

/**
 * `npm run demo`: starts five peer processes, stores real files, runs jobs, adds and kills a temporary peer, and kills
 * two of the five mid-job. Each result is compared with a plain loop's, and a mismatch exits with 1. `--keep` leaves the mesh running. `--watch` shows one slow
 * job with the two failures in the browser instead.
 */

const PEERS = 5
/** Time for a browser to start before the job does. */
const BROWSER_MS = 4_000

async function demo(screen: Screen, local: DemoMesh, keep: boolean, signal: AbortSignal): Promise<void> {
  const startMs = performance.now()
  const inputs = await readInputs()

  screen.title('Shoal: a mesh of five peers on this machine, from nothing to answers.')
  screen.scene(
    'Start five peers',
    'Each peer is a separate process of the same program, and there is no fixed master. They discover each other by',
    'gossip (SWIM) and elect a leader (Raft).',
  )
  screen.progress('starting five processes …')
  await local.up(PEERS, signal)
  const first = await local.connect(signal)
  const status = await first.status({ signal })
  screen.say(memberTable(status))
  const agree = `all agree: ${PEERS} members, a leader, ${PEERS} voters`
  const alive = status.members.filter(({ state, liveness }) => state === 'up' && liveness === 'alive')
  screen.check(
    agree,
    [alive.length, status.leader !== undefined, status.voters.length],
    [PEERS, true, PEERS],
    performance.now() - startMs,
  )

  // Attach to a follower, because the leader will be killed.
  const attachedTo = status.members.find(({ role }) => role !== 'leader')!.name
  const mesh = await local.connect(signal, attachedTo)

  screen.scene(
    'Store files',
    'Files are split into partitions at line boundaries. Consistent hashing assigns each partition to three peers,',
    'and a write is acknowledged once the replicas are on disk.',
  )
  await storeFiles(screen, mesh, inputs, signal)

  screen.scene(
    'Run jobs',
    `This program is a client of ${attachedTo}. Its closures are serialized and sent to the peers that hold the data.`,
  )
  await runExampleJobs({ screen, mesh, inputs, signal })

  screen.scene(
    'The execution plan',
    'The leader splits the last job into stages. Within a stage, each partition is pipelined through all operators;',
    'between stages, the peers shuffle rows.',
  )
  screen.quote(await delayByAirport(mesh).explain({ signal }))

  screen.scene(
    'A machine joins a running job, and vanishes',
    'A temporary peer only runs tasks. It stores no data and never votes, so its loss costs only the tasks that it ran.',
  )
  await runTemporaryScene(screen, { local, mesh, signal })

  screen.scene(
    'Two peers die in the middle of a job',
    'The leader first, then another. The new leader collects the task state of the surviving peers and resumes the job.',
  )
  await runFailoverScene(screen, { local, mesh, attachedTo, inputs, signal })

  screen.say()
  if (keep) {
    local.keepRunning = true
    const [{ addresses } = { addresses: [] }] = alive.filter(({ name }) => name === attachedTo)
    screen.say(`The mesh stays up with three running peers: ${local.folder}`)
    screen.say(`npm run repl -- --peer ${addresses[0] ?? ''} --key ${local.keyFile}`)
    screen.say(`npm run mesh -- --dir ${local.folder}        restarts the other two`)
    screen.say(`npm run shoal -- down --dir ${local.folder}   stops them all`)
  }
  const { checks, differences } = screen
  const took = colors.dim(`(${humanMs(performance.now() - startMs)})`)
  if (differences === 0) screen.title(`${colors.green('✓')} ${checks} of ${checks} checks passed ${took}`)
  else screen.title(`${colors.red('✗')} ${differences} of ${checks} checks failed ${took}`)
}

async function watch(screen: Screen, local: DemoMesh, keep: boolean, signal: AbortSignal): Promise<void> {
  screen.title('Shoal: a mesh of five peers on this machine, to be watched in the browser.')
  const open = async (url: string): Promise<void> => {
    await browse(`${url}how`, await readMeshKeyFile(local.keyFile))
    await sleep(BROWSER_MS, { signal })
  }
  await watchedJob(screen, local, open, signal)
  local.keepRunning = keep
  screen.say()
  screen.title(
    `The web UI replays the job step by step. ${keep ? `\`npm run shoal -- down --dir ${local.folder}\`` : 'Ctrl-C'} stops the mesh.`,
  )
  if (!keep) await sleep(Infinity, { signal }).catch(() => undefined)
}

quietOnBrokenPipe()
const { values } = parseArgs({
  options: { keep: { type: 'boolean', default: false }, watch: { type: 'boolean', default: false } },
})
using screen = new Screen()
try {
  await interruptible(async signal => {
    await using local = DemoMesh.prepare()
    await (values.watch ? watch : demo)(screen, local, values.keep, signal)
    screen.progress('stopping the peers …')
  })
  if (screen.differences > 0) process.exitCode = 1
} catch (error) {
  screen[Symbol.dispose]()
  process.exitCode = reportError(error)
}
