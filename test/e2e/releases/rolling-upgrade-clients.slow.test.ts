import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/index.ts'
import type { MeshReport } from '../../../src/node/control.ts'
import { VERSION } from '../../../src/node/version.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { runOf } from '../../support/cli/submit-project.ts'
import { expectJobs, upgradeDuringSql } from '../../support/releases/client-programs.ts'
import { RollingUpgrade, UPGRADE_TEST_MS } from '../../support/releases/rolling-upgrade.ts'
import { COMMITS, PEERS, PREVIOUS, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import { hasManySeeds, inRotation } from '../../support/seeds.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Runs the commands of every release since 0.2.0 in each phase of a rolling upgrade. */

const released = useReleases(Object.keys(COMMITS))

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
  // The first round writes the files that the later ones read.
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

/** By default, old-clients.slow.test.ts runs these on upgraded peers only. */
async function expectJobsOfAllClients(mesh: CliMesh, round: string, peer: string): Promise<void> {
  if (!hasManySeeds) return
  for (const [version, program] of Object.entries(released))
    await expectJobs(mesh, program, peer, `/${round}/${version}`)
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
  `a rolling upgrade from ${PREVIOUS} keeps serving clients of every release since 0.2.0`,
  async () => {
    await using mesh = new CliMesh('rolling-upgrade')
    const [oldest, old] = [released['0.2.0'], released[PREVIOUS]]
    await run(old, mesh, ...UP, '--peers', '3')
    // This client stays connected for the whole upgrade.
    await using client = await connect({ from: mesh.cwd })
    await expectFilesAndStatus(mesh, 'first', [])
    const upgrade = await RollingUpgrade.of(mesh, old)
    const [first, second, last] = upgrade.order

    await upgrade.upgradeFirst()
    await expectReplaced(mesh, client, released['0.5.0'])
    await expectFilesAndStatus(mesh, 'old-leader', [first])
    await expectFolderDownload(mesh, 'old-leader')
    await expectJobsOfAllClients(mesh, 'old-leader', first)

    await upgrade.upgradeSecond()
    await expectFilesAndStatus(mesh, 'new-leader', [first, second])
    await expectJobsOfAllClients(mesh, 'new-leader', last)

    await upgradeDuringSql(mesh, last, released['0.5.0'])
    await expectFilesAndStatus(mesh, 'upgraded', PEERS)
    await client.fs.concat('/first/file-0', ['/first/file-1'])
    await client.fs.truncate('/first/file-0', 15)
    await run(oldest, mesh, 'fs', 'append', 'line.txt', '/first/file-0')
    expect(await run(oldest, mesh, 'fs', 'cat', '/first/file-0')).toBe('first\nfirst\nfirupgraded\n')
    expect(await client.textFile('/first/file-0').collect()).toEqual(['first', 'first', 'firupgraded'])
  },
  UPGRADE_TEST_MS,
)
