import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { connect, udf, type Mesh } from '../../../src/index.ts'
import type { MeshReport } from '../../../src/node/control.ts'
import { VERSION } from '../../../src/node/version.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal, startShoal } from '../../support/cli/cli-process.ts'
import { runOf } from '../../support/cli/submit-project.ts'
import { bytesOf } from '../../support/file-bytes.ts'
import {
  COMMITS,
  PEERS,
  PREVIOUS,
  restart,
  run,
  UP,
  useReleases,
} from '../../support/releases/use-releases.ts'
import { sparkFiles } from '../../support/sql/spark-tables.ts'
import { waitFor } from '../../support/wait-for.ts'
import { hasManySeeds, inRotation, runs } from '../../support/seeds.ts'

/** Runs real releases from the git history, and upgrades peers of 0.6.0 under load. */

/** Allows for seven peer starts and three rounds of jobs by six clients while other test files run. */
const TEST_MS = 1_500_000

const oldProgram = (name: string): string =>
  fileURLToPath(new URL(`../../fixtures/client-0.2/${name}`, import.meta.url))
const ROWS_PROGRAM = fileURLToPath(new URL('../../fixtures/client-0.4/rows.mjs', import.meta.url))
const HELD_SQL_PROGRAM = fileURLToPath(new URL('../../fixtures/client-0.5/held-sql.mjs', import.meta.url))

/** The lines under `/first`: two from each client, including the new one. */
const FIRST_LINES = 2 * (Object.keys(COMMITS).length + 1)

const released = useReleases(Object.keys(COMMITS))

/** Upgrades a peer while a released client is in the midst of a SQL shuffle and a MERGE. */
async function upgradeDuringSql(mesh: CliMesh, name: string, program: string): Promise<void> {
  const folder = join(mesh.cwd, `held-${name}`)
  await mkdir(folder)
  const otherPeer = name === 'p1' ? 'p2' : 'p1'
  const command = startShoal(['run', '--peer', otherPeer, HELD_SQL_PROGRAM, `/held-${name}`, folder], {
    cwd: mesh.cwd,
    program,
    timeoutMs: TEST_MS / 3,
  })
  try {
    const expectHeld = async () => {
      expect((await readdir(folder)).toSorted(), command.output()).toEqual(['join', 'merge'])
      return true
    }
    await waitFor('a task of the join and one of the MERGE', expectHeld, 180_000)
    await restart(mesh, name, PROGRAM)
    await writeFile(join(folder, 'released'), '')
    const ran = await command.ended
    expect(ran, ran.stderr).toMatchObject({ code: 0, stdout: 'done\n' })
  } finally {
    command.kill('SIGKILL')
  }
}

async function leaderOf({ cwd }: CliMesh): Promise<string> {
  await using client = await connect({ from: cwd })
  return await waitFor('a leader', async () => {
    const { members } = await client.status()
    return members.find(({ role }) => role === 'leader')?.name
  })
}

/** While the mesh has both versions, the released clients attach to a new peer and the new client to an old one. */
async function expectFilesAndStatus(
  mesh: CliMesh,
  round: string,
  upgraded: readonly string[],
): Promise<void> {
  const clientOf =
    (program: string, peer = 'p1') =>
    (...args: string[]) =>
      run(program, mesh, ...args, '--peer', peer)
  const clients = [
    ...Object.values(released).map(program => clientOf(program, upgraded[0])),
    clientOf(
      PROGRAM,
      PEERS.find(name => !upgraded.includes(name)),
    ),
  ]
  await writeFile(join(mesh.cwd, 'line.txt'), `${round}\n`)
  // The first round writes the files that the load reads.
  const turns = upgraded.length === 0 ? 1 : PEERS.length
  for (const [at, client] of inRotation([...clients.entries()], upgraded.length - 1 + turns, turns)) {
    const path = `/${round}/file-${at}`
    await client('fs', 'put', 'line.txt', path, '--parents')
    await clients.at(at - 1)!('fs', 'append', 'line.txt', path)
    expect(await client('fs', 'cat', path, '/first/file-0')).toBe(`${round}\n${round}\nfirst\nfirst\n`)
    const { peers } = JSON.parse(await client('status', '--json')) as MeshReport
    const versions = PEERS.map(name => peers.find(peer => peer.name === name)?.vitals?.version)
    expect(versions).toEqual(PEERS.map(name => (upgraded.includes(name) ? VERSION : PREVIOUS)))
  }
}

/** Downloads the round's folder through every peer. Its files are small, so the client requests them in one batch. */
async function expectFolderDownload(mesh: CliMesh, round: string): Promise<void> {
  // The rotation decides which clients have written a file.
  await using client = await connect({ from: mesh.cwd })
  const files = await client.fs.ls(`/${round}`)
  expect(files.length).toBeGreaterThan(1)
  for (const peer of PEERS) {
    await run(PROGRAM, mesh, 'fs', 'get', `/${round}`, `${round}-${peer}`, '--peer', peer)
    for (const { name } of files)
      expect(await readFile(join(mesh.cwd, `${round}-${peer}`, name), 'utf8')).toBe(`${round}\n${round}\n`)
  }
}

/** @param clients Those that run in this round by default. With `SHOAL_SEEDS=many`, all run in every round. */
async function expectJobs(mesh: CliMesh, round: string, peer: string, clients: string[]): Promise<void> {
  for (const [name, program] of Object.entries({ ...released, new: PROGRAM })) {
    if (!hasManySeeds && !clients.includes(name)) continue
    const directory = `/${round}/${name}`
    expect(
      await run(program, mesh, 'run', '--peer', peer, oldProgram('jobs.mjs'), directory),
      directory,
    ).toBe('done\n')
  }
}

/** Typed saves, table changes and deletion vectors, which clients have had since 0.4.0. */
async function expectTypedRows(mesh: CliMesh, round: string, turn: number): Promise<void> {
  for (const [name, program] of inRotation(Object.entries({ new: PROGRAM, old: released[PREVIOUS] }), turn))
    expect(await run(program, mesh, 'run', ROWS_PROGRAM, `/${round}/rows-${name}`)).toBe('done\n')
}

/** Peers of both releases must name part files alike, and write those of empty partitions. */
async function expectPlainSaves(client: Mesh, round: string): Promise<void> {
  const [text, json] = [`/${round}/text`, `/${round}/json`]
  const lines = client.parallelize(['a', '', 'b'.repeat(2_000_000)], 3).filter(line => line !== '')
  await Promise.all([
    lines.saveAsTextFile(text),
    lines
      .detached()
      .saveAsJsonLines(json)
      .then(job => job.wait()),
  ])
  const sizes = async (path: string) =>
    (await client.fs.ls(path)).map(file => `${file.name} ${file.sizeBytes}`)
  expect(await sizes(text)).toEqual(['_SUCCESS 0', 'part-00000 2', 'part-00001 0', 'part-00002 2000001'])
  expect((await sizes(json)).slice(1, 3)).toEqual(['part-00000.jsonl 4', 'part-00001.jsonl 0'])
}

const SALES = 'id,amount,note\n1,10,first\n2,20,second\n'

async function isPruned(client: Mesh, jobId: string): Promise<boolean> {
  for await (const event of client.jobEvents(jobId, { follow: true }))
    if (event.type === 'job-started') return event.stages.some(({ pruning }) => pruning !== undefined)
  throw new Error(`job ${jobId} has no job-started event`)
}

/** Runs a job that reads one field, attached and detached. @returns whether each was pruned */
async function runPrunable(client: Mesh): Promise<boolean[]> {
  const amounts = client.csv('/sales.csv', { header: true }).map(({ amount }) => amount)
  const name = randomUUID()
  expect(await amounts.collect({ name })).toEqual(['10', '20'])
  const detached = await amounts.detached().collect()
  expect(await detached.result({ keep: true })).toEqual(['10', '20'])
  const attached = await waitFor('the job to be listed', async () =>
    (await client.jobs()).find(job => job.name === name),
  )
  return await Promise.all([attached, detached].map(({ jobId }) => isPruned(client, jobId)))
}

/** A client decodes the stored plan when it resumes a job. */
async function expectPrunedSaveResumed(mesh: CliMesh, client: Mesh, program: string): Promise<void> {
  const flag = join(mesh.cwd, randomUUID())
  const amounts = client.csv('/sales.csv', { header: true }).map(({ amount }) => {
    if (!existsSync(flag)) throw new Error('not yet')
    return amount
  })
  const job = await amounts.detached().saveAsTextFile(flag)
  await expect(job.wait()).rejects.toThrow('not yet')
  expect(await isPruned(client, job.jobId)).toBe(true)
  await writeFile(flag, '')
  await run(program, mesh, 'job', 'resume', job.jobId)
  await job.wait()
  expect(await client.textFile(flag).collect()).toEqual(['10', '20'])
}

/** Renames, reads and shuffles in a loop. Disposal stops the loop, and throws its first failure. */
function startLoad(client) {
  let isOver = false
  const running = (async () => {
    await client.fs.mkdir('/load/0', { parents: true })
    for (let turn = 1; ; turn++) {
      await client.fs.mv(`/load/${turn - 1}`, `/load/${turn}`)
      expect(await client.fs.ls('/load')).toMatchObject([{ name: String(turn) }])
      const pairs = client.textFile('/first/file-*').map(line => [line, turn])
      expect(await pairs.reduceByKey((a, b) => a + b, 6).collect()).toEqual([['first', FIRST_LINES * turn]])
      if (isOver) return
      await setTimeout(runs(5_000, 500))
    }
  })()
  running.catch(() => {})
  return {
    async [Symbol.asyncDispose]() {
      isOver = true
      await running
    },
  }
}

const STREAM = `export default async mesh => {
  for await (const batch of mesh.newFiles('/inbox/*', { checkpoint: 'load', follow: true, maxFiles: 1 }))
    await mesh.jsonLines(batch.paths).saveAsTable('streamed', { mode: 'append', ...batch.txn })
}`

/** Adds a file for the stream, whose only row has the file's name. */
async function feedStream(client: Mesh, name: string): Promise<void> {
  await client.fs.put(`/inbox/${name}`, `${JSON.stringify({ name })}\n`, { parents: true })
}

/** Adds one more file, and expects that the run goes on and has loaded each file once. */
async function expectStreamed(client: Mesh, runId: string, round: string): Promise<void> {
  await feedStream(client, round)
  const hasSettled = async () => {
    const [stream] = await client.streams()
    return stream?.backlog?.count === 0 || (await runOf(client, runId)).status !== 'running'
  }
  await waitFor(`the stream to load ${round}`, hasSettled, 180_000)
  const { status, reason } = await runOf(client, runId)
  expect(status, reason).toBe('running')
  const rows = await client.sql('select name from streamed order by name').collect()
  expect(rows).toEqual((await client.fs.ls('/inbox')).map(({ name }) => ({ name })))
}

/** A released client submits an endless program, and the new client replaces it. */
async function expectReplaced(mesh: CliMesh, client: Mesh, program: string): Promise<void> {
  const submit = async (submitter: string, body: string, ...options: string[]) => {
    await writeFile(join(mesh.cwd, 'other.mjs'), `export default async mesh => { ${body} }`)
    return (await run(submitter, mesh, 'submit', 'other.mjs', ...options)).trim()
  }
  const endless = `await mesh.fs.mkdir('/began'); await new Promise(() => setInterval(() => {}, 1000))`
  const runId = await submit(program, endless)
  await waitFor('the program to begin', () => client.fs.stat('/began'), 180_000)
  await submit(PROGRAM, `await mesh.fs.mkdir('/replacement')`, '--replace')
  await waitFor('its replacement', () => client.fs.stat('/replacement'), 180_000)
  expect(await runOf(client, runId)).toMatchObject({ status: 'cancelled' })
}

test(
  'a rolling upgrade from 0.6.0 keeps serving clients of every release since 0.2.0',
  async () => {
    await using mesh = new CliMesh('rolling-upgrade')
    const { cwd } = mesh
    const [oldest, old] = [released['0.2.0'], released[PREVIOUS]]
    await run(old, mesh, ...UP, '--peers', '3')
    const releaseFile = join(cwd, 'released')
    const detached = await run(
      old,
      mesh,
      'run',
      '--detach',
      '--json',
      oldProgram('spanning.mjs'),
      releaseFile,
    )
    const { jobId } = JSON.parse(detached) as { jobId: string }
    // This client stays connected for the whole upgrade.
    await using client = await connect({ from: cwd })
    const spanning = client.detachedJob<[number, number][]>(jobId)
    await waitFor('the unblocked parts of the job', async () => (await spanning.status()).parts.done === 3)
    await expectFilesAndStatus(mesh, 'first', [])
    for (const [path, content] of Object.entries(sparkFiles()))
      if (path.startsWith('/tables/vectors/')) await client.fs.put(path, bytesOf(content), { parents: true })
    await expectTypedRows(mesh, 'first', 0)
    await expectPlainSaves(client, 'first')
    await client.fs.put('/sales.csv', bytesOf(SALES))
    await writeFile(join(cwd, 'stream.mjs'), STREAM)
    const streamId = (await run(old, mesh, 'submit', 'stream.mjs')).trim()
    await expectStreamed(client, streamId, 'first')
    await using load = startLoad(client)
    const calling = client.sql('select twice(4) as n', {
      functions: { twice: udf('INTEGER', (n: number) => 2 * n) },
    })
    expect(await calling.collect()).toEqual([{ n: 8 }])

    // Upgrade a follower first, so that an old peer remains the leader.
    const last = await leaderOf(mesh)
    const [first = '', second = ''] = PEERS.filter(name => name !== last)
    await feedStream(client, first)
    await upgradeDuringSql(mesh, first, old)
    await expectReplaced(mesh, client, released['0.5.0'])
    await expectStreamed(client, streamId, 'old-leader')
    await expectFilesAndStatus(mesh, 'old-leader', [first])
    await expectFolderDownload(mesh, 'old-leader')
    await expectJobs(mesh, 'old-leader', first, [PREVIOUS])
    expect(await runPrunable(client)).toEqual([true, true])
    const profiled = ['run', '--peer', first, '--profile', 'profiles', oldProgram('jobs.mjs'), '/profiled']
    expect(await shoal(profiled, { cwd, timeoutMs: 180_000 })).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('are missing'),
    })

    await feedStream(client, second)
    await restart(mesh, second, PROGRAM)
    // Restarting the old leader transfers leadership to an upgraded peer.
    if ((await leaderOf(mesh)) === last) await restart(mesh, last, old)
    await expectFilesAndStatus(mesh, 'new-leader', [first, second])
    await expectJobs(mesh, 'new-leader', last, ['new'])
    await expectTypedRows(mesh, 'new-leader', 1)
    await expectPlainSaves(client, 'new-leader')
    expect(await calling.collect()).toEqual([{ n: 8 }])
    expect(await runPrunable(client)).toEqual([true, true])
    await expectStreamed(client, streamId, 'new-leader')

    await feedStream(client, last)
    await upgradeDuringSql(mesh, last, released['0.5.0'])
    expect(
      await client
        .range(0, 10)
        .map(n => 2 * n)
        .sum(),
    ).toBe(90)
    await expectFilesAndStatus(mesh, 'upgraded', PEERS)
    await expectJobs(mesh, 'upgraded', last, ['0.2.0', '0.3.0', '0.4.0', '0.5.0'])
    await expectTypedRows(mesh, 'upgraded', 1)
    expect(await run(released['0.5.0'], mesh, 'run', ROWS_PROGRAM, '/upgraded/rows-0.5')).toBe('done\n')
    expect(await runPrunable(client)).toEqual([true, true])
    expect(await calling.collect()).toEqual([{ n: 8 }])
    await expectPlainSaves(client, 'upgraded')
    await Promise.all(
      ['0.3.0', '0.4.0', '0.5.0', PREVIOUS].map(version =>
        expectPrunedSaveResumed(mesh, client, released[version]),
      ),
    )
    await expectStreamed(client, streamId, 'upgraded')
    const replacement = await run(PROGRAM, mesh, 'submit', 'stream.mjs', '--replace')
    await expectStreamed(client, replacement.trim(), 'replaced')
    await load[Symbol.asyncDispose]()
    await client.fs.concat('/first/file-0', ['/first/file-1'])
    await client.fs.truncate('/first/file-0', 15)
    await run(oldest, mesh, 'fs', 'append', 'line.txt', '/first/file-0')
    expect(await run(oldest, mesh, 'fs', 'cat', '/first/file-0')).toBe('first\nfirst\nfirupgraded\n')
    expect(await client.textFile('/first/file-0').collect()).toEqual(['first', 'first', 'firupgraded'])

    expect(await spanning.status()).toMatchObject({ status: 'running' })
    await writeFile(releaseFile, '')
    const sums = Array.from({ length: 40 }, (_, key) => [
      key,
      Array.from({ length: 25 }, (_, n) => (40 * n + key) ** 2).reduce((a, b) => a + b),
    ])
    expect((await spanning.result({ keep: true })).toSorted(([a], [b]) => a - b)).toEqual(sums)
    // The job history is full by now, so the job may be dropped once its result is taken without --keep.
    for (const [program, ...options] of [
      ...Object.values(released).map(each => [each, '--keep']),
      [PROGRAM],
    ]) {
      const { result } = JSON.parse(await run(program, mesh, 'job', 'result', jobId, '--json', ...options))
      expect(result.toSorted(([a], [b]) => a - b)).toEqual(sums)
    }
  },
  TEST_MS,
)
