import { expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { PREVIOUS, restart, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import { waitFor } from '../../support/wait-for.ts'

const released = useReleases([PREVIOUS])

test("a reader's timeout is refused until all peers can enforce it", async () => {
  await using mesh = new CliMesh('reader-timeout')
  const add = () => shoal(['reader', 'add', 'timed', '--tables', 'a', '--timeout', '2m'], { cwd: mesh.cwd })
  await run(released[PREVIOUS]!, mesh, ...UP, '--peers', '2')
  await run(PROGRAM, mesh, 'reader', 'add', 'plain', '--tables', 'a')
  for (const name of ['p1', 'p2']) {
    expect((await add()).stderr).toContain('upgrade all peers first')
    await restart(mesh, name, PROGRAM)
  }
  await waitFor('the new mesh version', async () => (await add()).code === 0)
  expect(JSON.parse(await run(PROGRAM, mesh, 'reader', 'list', '--json'))).toEqual([
    { name: 'plain', tables: ['a'] },
    { name: 'timed', tables: ['a'], timeoutMs: 120_000 },
  ])
})

test("a URL for PostgreSQL's dialect names no peer that lacks it", async () => {
  await using mesh = new CliMesh('dialect-url')
  const url = () => shoal(['postgres', 'url', '--dialect', 'postgres'], { cwd: mesh.cwd })
  await run(released[PREVIOUS]!, mesh, ...UP, '--peers', '1', '--postgres')
  expect((await url()).stderr).toContain('upgrade one that runs with --postgres')
  await run(PROGRAM, mesh, 'down')
  await run(PROGRAM, mesh, ...UP, '--peers', '1', '--postgres')
  expect((await url()).stdout).toContain('/shoal_pg')
})
