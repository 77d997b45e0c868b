import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { endOf, isRunning, printed, runOf, SubmitProject } from '../../support/cli/submit-project.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(3, { workers: 1 })
afterEach(() => cluster().heal())

/** Each attempt writes its number again and again, until the file `stop` exists. */
const WRITER = `
  import { writeFile } from 'node:fs/promises'
  import { setTimeout as sleep } from 'node:timers/promises'
  import { currentRun } from 'shoal'
  export default async (mesh, [folder]) => {
    const { attempt } = currentRun()
    // With its first job, a client learns the addresses of the other peers.
    await mesh.range(1).count()
    console.log('attempt', attempt, 'pid', process.pid)
    for (; !(await mesh.fs.stat(folder + '/stop').catch(() => false)); await sleep(100)) {
      await mesh.fs.put(folder + '/attempt', String(attempt), { overwrite: true, parents: true }).catch(async error => {
        if (error.code === 'RUN_FENCED') await writeFile(process.env.EVIDENCE, error.message)
      })
    }
  }`

const pidOf = async (mesh, id, attempt) =>
  (await printed(mesh, id, new RegExp(`attempt ${attempt} pid (\\d+)`)))[1]

async function peerOf(mesh, id) {
  const { attempts } = await runOf(mesh, id)
  return cluster().peers.find(peer => peer.id === attempts.at(-1).peer)
}

test('a run survives a leader change, and restarts after a crash, a planned stop and a mesh restart', async () => {
  using folder = new SubmitProject(cluster(), { 'job.ts': WRITER })
  const id = await folder.submit('job.ts', '/a')
  folder[Symbol.dispose]()
  let mesh = await cluster().connect()
  const first = await pidOf(mesh, id, 1)

  const leader = await cluster().leader()
  expect(await peerOf(mesh, id)).not.toBe(leader)
  await leader.kill()
  await cluster().leader()
  await cluster().heal()
  expect([(await runOf(mesh, id)).attempts.length, isRunning(first)]).toEqual([1, true])

  await (await peerOf(mesh, id)).kill()
  const second = await pidOf(mesh, id, 2)
  await cluster().heal()
  expect(await (await peerOf(mesh, id)).stop()).toBe(0)
  const third = await pidOf(mesh, id, 3)
  await cluster().heal()

  await Promise.all(cluster().peers.map(peer => peer.kill()))
  await cluster().heal()
  mesh = await cluster().connect()
  await pidOf(mesh, id, 4)
  await mesh.fs.put('/a/stop', '', { parents: true })
  const { status, attempts } = await endOf(mesh, id)
  expect([status, ...attempts.map(({ end }) => end.outcome)]).toEqual([
    'done',
    'lost',
    'lost',
    'lost',
    'done',
  ])
  expect(new Set(attempts.slice(0, 3).map(({ peer }) => peer)).size).toBe(3)
  expect([first, second, third].filter(isRunning)).toEqual([])
})

test('a run whose peer hangs restarts on another peer, and the writes of the old attempt are fenced', async () => {
  using folder = new SubmitProject(cluster(), { 'job.ts': WRITER })
  const evidence = folder.write('evidence', '')
  const id = await folder.submit('job.ts', '/b', '--env', `EVIDENCE=${evidence}`)
  const mesh = await cluster().connect(await cluster().leader())
  const first = await pidOf(mesh, id, 1)
  const writer = async () => Buffer.concat(await Array.fromAsync(mesh.fs.get('/b/attempt'))).toString()
  await waitFor('the first write', writer)
  ;(await peerOf(mesh, id)).pause()
  await pidOf(mesh, id, 2)
  await waitFor(
    'a refused write',
    () => readFileSync(evidence, 'utf8').includes(`attempt 1 of run ${id} is over`),
    120_000,
  )
  await waitFor('the second attempt', async () => (await writer()) === '2')
  for (let reads = 0; reads < 20; reads++) expect(await sleep(50).then(writer)).toBe('2')
  expect(isRunning(first)).toBe(true)
  await cluster().heal()
  await expect.poll(() => isRunning(first)).toBe(false)
  await mesh.cancelJob(id)
})

test('each scheduled time starts one run or is counted as missed, across leader changes', async () => {
  using folder = new SubmitProject(cluster(), {
    'job.ts': `import { currentRun } from 'shoal'\nconsole.log(currentRun().scheduledAt.getTime())`,
  })
  await folder.submit('job.ts', '--name', 'often', '--schedule', '*/2 * * * * *')
  let mesh = await cluster().connect()
  const listed = async () => (await mesh.jobs()).filter(({ name }) => name === 'often')
  const twoMore = async () => {
    const { length } = await listed()
    await waitFor('two more runs', async () => (await listed()).length >= length + 2, 120_000)
  }
  await twoMore()
  await (await cluster().leader()).kill()
  await twoMore()
  await Promise.all(
    cluster()
      .running()
      .map(peer => peer.kill()),
  )
  await sleep(4_000)
  await cluster().heal()
  mesh = await cluster().connect()
  await twoMore()
  await mesh.changeSchedule('often', 'pause')
  await endOf(mesh, (await listed()).at(-1).jobId)

  const runs = await listed()
  const times = runs.map(({ submitted }) => submitted.scheduledMs)
  const [{ missed }] = await mesh.schedules()
  expect(missed).toBeGreaterThan(0)
  expect(runs.length + missed).toBeGreaterThanOrEqual((times.at(-1) - times[0]) / 2_000 + 1)
  for (const [at, { jobId, status, startedMs }] of runs.entries()) {
    expect(status).toBe('done')
    await printed(mesh, jobId, new RegExp(`${times[at]}\n`))
    expect(times[at]).toBeGreaterThan(times[at - 1] ?? 0)
    expect(startedMs).toBeGreaterThanOrEqual(runs[at - 1]?.endedMs ?? 0)
  }
})
