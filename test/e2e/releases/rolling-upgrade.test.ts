import { existsSync, statSync } from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connect, createPeer } from '../../../src/index.ts'
import { findMesh } from '../../../src/node/client/find-mesh.ts'
import type { MeshReport } from '../../../src/node/control.ts'
import { VERSION } from '../../../src/node/version.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { bytesOf } from '../../support/file-bytes.ts'
import { releasedBuild } from '../../support/releases/released-build.ts'
import { sparkFiles } from '../../support/sql/spark-tables.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Real peers of 0.3.0 are replaced one by one while clients of three releases use the mesh. Peers of 0.2.0 are refused. */

const PEERS = ['p1', 'p2', 'p3']
/** The detached job that spans the upgrade blocks a worker. */
const UP = ['up', '--workers', '2', '--no-http']
/** Eight starts of peers and three rounds of jobs, beside other test files. */
const TEST_MS = 900_000

const oldProgram = (name: string): string =>
  fileURLToPath(new URL(`../../fixtures/client-0.2/${name}`, import.meta.url))
const ROWS_PROGRAM = fileURLToPath(new URL('../../fixtures/client-0.4/rows.mjs', import.meta.url))

const folders = await Promise.all([tempFolder('release'), tempFolder('release')])
/** The commands of 0.3.0 and 0.2.0. */
let old: string
let older: string

beforeAll(async () => {
  old = await releasedBuild(folders[0].path, '4685dcb9')
  older = await releasedBuild(folders[1].path, '435fdb2')
})
afterAll(() => Promise.all(folders.map(folder => folder[Symbol.asyncDispose]())))

/** @returns what the command printed */
async function run(program: string, { cwd }: CliMesh, ...args: string[]): Promise<string> {
  const ran = await shoal(args, { cwd, program, timeoutMs: 180_000 })
  expect(ran, `shoal ${args.join(' ')}: ${ran.stderr}`).toMatchObject({ code: 0 })
  return ran.stdout
}

async function restart(mesh: CliMesh, name: string, program: string): Promise<void> {
  await run(program, mesh, 'stop', name)
  await run(program, mesh, ...UP)
}

async function leaderOf({ cwd }: CliMesh): Promise<string> {
  await using client = await connect({ from: cwd })
  return await waitFor('a leader', async () => {
    const { members } = await client.status()
    return members.find(({ role }) => role === 'leader')?.name
  })
}

/** The old clients go through a new peer and the new client through an old one, as far as there are both. */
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
    clientOf(old, upgraded[0]),
    clientOf(
      PROGRAM,
      PEERS.find(name => !upgraded.includes(name)),
    ),
    clientOf(older, upgraded[0]),
  ]
  await writeFile(join(mesh.cwd, 'line.txt'), `${round}\n`)
  for (const [at, client] of clients.entries()) {
    const path = `/${round}/file-${at}`
    await client('fs', 'put', 'line.txt', path, '--parents')
    await clients.at(at - 1)!('fs', 'append', 'line.txt', path)
    expect(await client('fs', 'cat', path, '/first/file-0')).toBe(`${round}\n${round}\nfirst\nfirst\n`)
    const { peers } = JSON.parse(await client('status', '--json')) as MeshReport
    const versions = PEERS.map(name => peers.find(peer => peer.name === name)?.vitals?.version)
    expect(versions).toEqual(PEERS.map(name => (upgraded.includes(name) ? VERSION : '0.3.0')))
  }
}

/** The folder of a round has small files, which a new client asks for in one batch. */
async function expectFolderDownload(mesh: CliMesh, round: string): Promise<void> {
  for (const peer of PEERS) {
    await run(PROGRAM, mesh, 'fs', 'get', `/${round}`, `${round}-${peer}`, '--peer', peer)
    for (const name of ['file-0', 'file-1'])
      expect(await readFile(join(mesh.cwd, `${round}-${peer}`, name), 'utf8')).toBe(`${round}\n${round}\n`)
  }
}

async function expectJobs(mesh: CliMesh, round: string, peer: string): Promise<void> {
  for (const [name, program] of Object.entries({ older, old, new: PROGRAM })) {
    const directory = `/${round}/${name}`
    expect(
      await run(program, mesh, 'run', '--peer', peer, oldProgram('jobs.mjs'), directory),
      directory,
    ).toBe('done\n')
  }
}

/** Inferred types and changes of tables work on every mesh. @param outdated How the refusals name the peers of 0.3.0. */
async function expectTypedRows(mesh: CliMesh, round: string, outdated?: string): Promise<void> {
  const printed = await run(PROGRAM, mesh, 'run', ROWS_PROGRAM, `/${round}/rows`)
  const vectors = ['deletion vectors in SQL', 'deletion vectors in parquet..']
  const refused = outdated === undefined ? [] : [...vectors, 'detached', 'types']
  const refusals = refused.map(job => expect.stringMatching(`^${job}: TOO_OLD: .* upgrade ${outdated}`))
  expect(printed.trimEnd().split('\n')).toEqual([...refusals, 'done'])
}

/** Renames, reads and shuffles until it is disposed of, which throws the first failure. */
function startLoad(client) {
  let isOver = false
  const running = (async () => {
    await client.fs.mkdir('/load/0', { parents: true })
    for (let turn = 1; ; turn++) {
      await client.fs.mv(`/load/${turn - 1}`, `/load/${turn}`)
      expect(await client.fs.ls('/load')).toMatchObject([{ name: String(turn) }])
      const pairs = client.textFile('/first/file-*').map(line => [line, turn])
      expect(await pairs.reduceByKey((a, b) => a + b, 6).collect()).toEqual([['first', 6 * turn]])
      if (isOver) return
      await setTimeout(500)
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

test(
  'a mesh of 0.3.0 is upgraded peer by peer, and clients of every version run jobs throughout',
  async () => {
    await using mesh = new CliMesh('rolling-upgrade')
    const { cwd } = mesh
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
    // A program of the new version that is there all the time.
    await using client = await connect({ from: cwd })
    const spanning = client.detachedJob<[number, number][]>(jobId)
    await waitFor('its other parts', async () => (await spanning.status()).parts.done === 3)
    await expectFilesAndStatus(mesh, 'first', [])
    for (const [path, content] of Object.entries(sparkFiles()))
      if (path.startsWith('/tables/vectors/')) await client.fs.put(path, bytesOf(content), { parents: true })
    await expectTypedRows(mesh, 'first', 'the older ones')
    await using load = startLoad(client)

    // A follower first, so that an old peer leads.
    const last = await leaderOf(mesh)
    const [first = '', second = ''] = PEERS.filter(name => name !== last)
    await restart(mesh, first, PROGRAM)
    await expectFilesAndStatus(mesh, 'old-leader', [first])
    await expectFolderDownload(mesh, 'old-leader')
    await expectJobs(mesh, 'old-leader', first)
    const profiled = ['run', '--peer', first, '--profile', 'profiles', oldProgram('jobs.mjs'), '/profiled']
    expect(await shoal(profiled, { cwd, timeoutMs: 180_000 })).toMatchObject({
      code: 0,
      stderr: expect.stringContaining(`profiles of ${last} are missing: it or the attached peer runs 0.3.0`),
    })

    await restart(mesh, second, PROGRAM)
    // A leader that stops hands over, so a new peer leads afterwards.
    if ((await leaderOf(mesh)) === last) await restart(mesh, last, old)
    await expectFilesAndStatus(mesh, 'new-leader', [first, second])
    await expectJobs(mesh, 'new-leader', last)
    await expectTypedRows(mesh, 'new-leader', last)

    await restart(mesh, last, PROGRAM)
    expect(
      await client
        .range(0, 10)
        .map(n => 2 * n)
        .sum(),
    ).toBe(90)
    await expectFilesAndStatus(mesh, 'upgraded', PEERS)
    await expectJobs(mesh, 'upgraded', last)
    await expectTypedRows(mesh, 'upgraded')
    await load[Symbol.asyncDispose]()
    await client.fs.concat('/first/file-0', ['/first/file-1'])
    await client.fs.truncate('/first/file-0', 15)
    await run(older, mesh, 'fs', 'append', 'line.txt', '/first/file-0')
    expect(await run(older, mesh, 'fs', 'cat', '/first/file-0')).toBe('first\nfirst\nfirupgraded\n')
    expect(await client.textFile('/first/file-0').collect()).toEqual(['first', 'first', 'firupgraded'])

    expect(await spanning.status()).toMatchObject({ status: 'running' })
    await writeFile(releaseFile, '')
    const sums = Array.from({ length: 40 }, (_, key) => [
      key,
      Array.from({ length: 25 }, (_, n) => (40 * n + key) ** 2).reduce((a, b) => a + b),
    ])
    expect((await spanning.result({ keep: true })).toSorted(([a], [b]) => a - b)).toEqual(sums)
    // By now the job is the oldest of a full history, which drops it as soon as its result is taken.
    for (const [program, ...options] of [[older, '--keep'], [old, '--keep'], [PROGRAM]]) {
      const { result } = JSON.parse(await run(program, mesh, 'job', 'result', jobId, '--json', ...options))
      expect(result.toSorted(([a], [b]) => a - b)).toEqual(sums)
    }
  },
  TEST_MS,
)

const ADVICE = 'upgrade through 0.3.0, or stop all peers first'

/** The time of the last change of the directory, and of everything in it. */
async function changeTimes(directory: string): Promise<Record<string, number>> {
  const names = ['.', ...(await readdir(directory, { recursive: true }))]
  return Object.fromEntries(names.map(name => [name, statSync(join(directory, name)).ctimeMs]))
}

test('a peer or client that meets a peer of 0.2.0 says how to upgrade, and changes nothing on disk', async () => {
  await using mesh = new CliMesh('rolling-upgrade')
  const { cwd } = mesh
  await run(older, mesh, ...UP, '--peers', '2')
  const refusal = { code: 'TOO_OLD', message: expect.stringContaining(ADVICE) }
  await expect(connect({ from: cwd })).rejects.toMatchObject(refusal)

  const { peers, meshKey } = await findMesh({ from: cwd })
  const dataDirectory = join(cwd, 'own')
  await expect(createPeer({ dataDirectory, join: peers, meshKey })).rejects.toMatchObject(refusal)
  expect(existsSync(dataDirectory)).toBe(false)

  await run(older, mesh, 'stop', 'p2')
  const before = await changeTimes(join(cwd, '.shoal/peers/p2'))
  for (const command of [['start', 'p2'], UP])
    expect(await shoal(command, { cwd })).toMatchObject({ code: 1, stderr: expect.stringContaining(ADVICE) })
  expect(await changeTimes(join(cwd, '.shoal/peers/p2'))).toEqual(before)

  // The advice works, with the command of the new release alone.
  await run(PROGRAM, mesh, 'down')
  await run(PROGRAM, mesh, ...UP)
})

test('a mesh that 0.2.0 stored runs a new job at once, and refuses a peer that returns with 0.2.0', async () => {
  await using mesh = new CliMesh('rolling-upgrade')
  await run(older, mesh, ...UP, '--peers', '3')
  for (const name of PEERS) mesh.kill(name)
  await waitFor('the peers to end', () => mesh.pids().size === 0)
  await Promise.all(['p1', 'p2'].map(name => run(PROGRAM, mesh, 'start', name, '--no-wait')))
  await using client = await waitFor('a peer', () => connect({ from: mesh.cwd }))
  await waitFor('a leader', async () => (await client.status()).leader)
  expect(await client.range(0, 10).sum()).toBe(45)

  await run(older, mesh, 'start', 'p3', '--no-wait')
  await waitFor('the refusal', async () =>
    (await readFile(join(mesh.cwd, '.shoal/log/p1.log'), 'utf8')).includes(ADVICE),
  )
  // It neither keeps an upgraded peer from restarting, nor gets tasks.
  await run(PROGRAM, mesh, 'stop', 'p2')
  await run(PROGRAM, mesh, 'start', 'p2')
  // There was no quorum without p2, and `start` does not wait for the election.
  await waitFor('a quorum', () => client.fs.ls('/'))
  expect(
    await client
      .range(0, 12, 1, 12)
      .mapAsync(n => setTimeout(50, n))
      .sum(),
  ).toBe(66)
})
