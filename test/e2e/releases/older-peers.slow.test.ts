import { existsSync, statSync } from 'node:fs'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { connect, createPeer } from '../../../src/index.ts'
import { findMesh } from '../../../src/node/client/find-mesh.ts'
import { VERSION } from '../../../src/node/version.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { PEERS, PREVIOUS, restart, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import { inRotation } from '../../support/seeds.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Runs real releases from the git history, and checks that peers before the previous one are refused. */

/** Allows for eight peer starts for each release while other test files run. */
const TEST_MS = 1_500_000

const released = useReleases(['0.2.0', '0.6.0', PREVIOUS])

/** The change time of a directory and of everything in it. */
async function changeTimes(directory: string): Promise<Record<string, number>> {
  const names = ['.', ...(await readdir(directory, { recursive: true }))]
  return Object.fromEntries(names.map(name => [name, statSync(join(directory, name)).ctimeMs]))
}

/** Expects that the new release refuses to start the stopped peer p2, and leaves its data directory unchanged. */
async function expectStartRefused({ cwd }: CliMesh, advice: string): Promise<void> {
  const before = await changeTimes(join(cwd, '.shoal/peers/p2'))
  for (const command of [['start', 'p2'], UP])
    expect(await shoal(command, { cwd })).toMatchObject({ code: 1, stderr: expect.stringContaining(advice) })
  expect(await changeTimes(join(cwd, '.shoal/peers/p2'))).toEqual(before)
}

describe('peers of earlier releases', () => {
  const versions = ['0.2.0', '0.6.0']
  const advice = 'upgrade one release at a time, or stop all peers first'

  test('make new peers and clients fail with upgrade advice, before anything changes on disk', async () => {
    for (const version of inRotation(versions, 0)) await expectAdvice(version)
  })

  async function expectAdvice(version: string): Promise<void> {
    await using mesh = new CliMesh('older-peers')
    const { cwd } = mesh
    await run(released[version], mesh, ...UP, '--peers', '2')
    const refusal = { code: 'TOO_OLD', message: expect.stringContaining(advice) }
    await expect(connect({ from: cwd })).rejects.toMatchObject(refusal)

    const { peers, meshKey } = await findMesh({ from: cwd })
    const dataDirectory = join(cwd, 'own')
    await expect(createPeer({ dataDirectory, join: peers, meshKey })).rejects.toMatchObject(refusal)
    expect(existsSync(dataDirectory)).toBe(false)

    await run(released[version], mesh, 'stop', 'p2')
    await expectStartRefused(mesh, advice)

    // Stopping all peers needs only the command of the new release.
    await run(PROGRAM, mesh, 'down')
    await run(PROGRAM, mesh, ...UP)
  }

  test(
    'are refused after an upgrade with downtime, and rejoin once they are upgraded',
    async () => {
      for (const version of inRotation(versions, 1)) await expectRejoin(version)
    },
    TEST_MS,
  )

  async function expectRejoin(version: string): Promise<void> {
    await using mesh = new CliMesh('older-peers')
    await run(released[version], mesh, ...UP, '--peers', '3')
    await writeFile(join(mesh.cwd, 'line.txt'), 'stored\n')
    await run(released[version], mesh, 'fs', 'put', 'line.txt', '/line.txt')
    for (const name of PEERS) mesh.kill(name)
    await waitFor('the peers to exit', () => mesh.pids().size === 0)
    await Promise.all(['p1', 'p2'].map(name => run(PROGRAM, mesh, 'start', name, '--no-wait')))
    await using client = await waitFor('a peer', () => connect({ from: mesh.cwd }))
    await waitFor('a leader', async () => (await client.status()).leader)
    // The stored mesh version is older, but new jobs do not wait for p3.
    expect(await client.range(0, 10).sum()).toBe(45)

    await run(released[version], mesh, 'start', 'p3', '--no-wait')
    await waitFor('the refusal', async () =>
      (await readFile(join(mesh.cwd, '.shoal/log/p1.log'), 'utf8')).includes(advice),
    )
    // The old peer does not prevent an upgraded one from restarting, and it gets no tasks.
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

    // It would have exited if it had received the log entry that raises the mesh version.
    expect(mesh.pids().has('p3')).toBe(true)
    await restart(mesh, 'p3', PROGRAM)
    expect(await run(PROGRAM, mesh, 'fs', 'cat', '/line.txt', '--peer', 'p3')).toBe('stored\n')
    const { peers } = await client.report()
    expect(peers.find(({ name }) => name === 'p3')?.vitals).toMatchObject({
      version: VERSION,
      damagedLogs: 0,
      store: { blocks: 1, corrupt: 0, missing: 0 },
    })
  }
})

test('a peer of 0.7.0 cannot be upgraded while a peer of 0.6.0 runs, and starts again with 0.7.0', async () => {
  await using mesh = new CliMesh('older-peers')
  await run(released['0.6.0'], mesh, ...UP, '--peers', '2')
  await restart(mesh, 'p2', released[PREVIOUS])
  await run(released[PREVIOUS], mesh, 'stop', 'p2')
  await expectStartRefused(mesh, 'peer p1 runs Shoal 0.6.0')
  await run(released[PREVIOUS], mesh, ...UP)
})
