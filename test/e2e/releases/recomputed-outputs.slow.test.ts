import { existsSync } from 'node:fs'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/index.ts'
import { partsDirectory } from '../../../src/rdd/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, startShoal } from '../../support/cli/cli-process.ts'
import { HELD_SHUFFLE_PROGRAM } from '../../support/releases/client-programs.ts'
import { RollingUpgrade, UPGRADE_TEST_MS } from '../../support/releases/rolling-upgrade.ts'
import { upTo } from '../../support/releases/stored-mesh.ts'
import { PREVIOUS, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import { waitFor } from '../../support/wait-for.ts'

/** The two releases write other bytes for the same rows of a SQL shuffle, which fails no job with TASK_NONDETERMINISTIC. */

const released = useReleases([PREVIOUS])

/** As in the program. */
const ROWS = 36_000

interface Loss {
  query: 'ordered' | 'grouped'
  /** The peer of the program. */
  attached: string
  killed: string
}

/** Kills a peer while the last tasks of a released client's query run. */
async function expectRecomputed(client: Mesh, mesh: CliMesh, { query, attached, killed }: Loss) {
  const folder = await mkdtemp(join(mesh.cwd, 'held-'))
  const command = startShoal(['run', '--peer', attached, HELD_SHUFFLE_PROGRAM, 'collect', query, folder], {
    cwd: mesh.cwd,
    program: released[PREVIOUS],
    timeoutMs: UPGRADE_TEST_MS / 3,
  })
  try {
    const hasBegun = () => existsSync(join(folder, 'begun'))
    await Promise.race([command.ended, waitFor('a task of the last step', hasBegun, 180_000)])
    mesh.kill(killed)
    await writeFile(join(folder, 'released'), '')
    const ran = await command.ended
    expect(ran, ran.stderr).toMatchObject({ code: 0 })
  } finally {
    command.kill('SIGKILL')
  }

  const job = (await client.jobs()).findLast(({ name }) => name === query)!
  const stages = new Set<number>()
  for await (const event of client.jobEvents(job.jobId, { follow: true }))
    if (event.type === 'task-ended' && event.outcome === 'done') stages.add(event.stage)
  expect(stages.size, 'the map stage has run again').toBeGreaterThan(1)
}

test(
  `the SQL of a client of ${PREVIOUS} survives the loss of map outputs, under a leader of either release`,
  async () => {
    await using mesh = new CliMesh('recomputed-outputs')
    const old = released[PREVIOUS]
    await run(old, mesh, ...UP, '--peers', '3')
    await run(old, mesh, 'run', HELD_SHUFFLE_PROGRAM, 'put')
    const upgrade = await RollingUpgrade.of(mesh, old)
    const [first, second, last] = upgrade.order

    // The peers that die do not lead, so the checksums are remembered.
    await upgrade.upgradeFirst()
    await using client = await connect({ from: mesh.cwd })
    await expectRecomputed(client, mesh, { query: 'ordered', attached: first, killed: second })

    await run(PROGRAM, mesh, ...UP)
    await upgrade.transferLeadership()
    const folder = await mkdtemp(join(mesh.cwd, 'detached-'))
    const jobId = await run(old, mesh, 'run', HELD_SHUFFLE_PROGRAM, 'detach', 'ordered', folder)
    const detached = client.detachedJob<number[]>(jobId.trim())
    await waitFor(
      'the parts that are not held',
      async () => (await detached.status()).parts.done === 11,
      180_000,
    )
    await expectRecomputed(client, mesh, { query: 'grouped', attached: first, killed: last })

    // The held task ends with its peer, and its input can then be recomputed only by DuckDB 2.0.
    await run(PROGRAM, mesh, 'down')
    await writeFile(join(folder, 'released'), '')
    await run(PROGRAM, mesh, ...UP)
    await using upgraded = await connect({ from: mesh.cwd })
    const ids = await upgraded.detachedJob<number[]>(detached.jobId).result({ keep: true })
    expect(ids.toSorted((a, b) => a - b)).toEqual(upTo(ROWS))
    const startedOver = partsDirectory({ jobId: detached.jobId, partsRun: 1 })
    expect(await upgraded.fs.ls(startedOver)).toHaveLength(12)
  },
  UPGRADE_TEST_MS,
)
