import { expect, test } from 'vitest'
import type { PeerStatus } from '../../../src/node/control.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { run, UP, useReleases } from '../../support/releases/use-releases.ts'

/** The last release without temporary peers. */
const OLD = '0.7.0'
const released = useReleases([OLD])

test('a temporary peer is refused until the last peer of 0.7.0 is upgraded, and admitted right after', async () => {
  await using mesh = new CliMesh('temporary-upgrade')
  const members = async () => (await mesh.json<PeerStatus>('status')).members
  const expectRefusal = async (advice: string): Promise<void> => {
    const ran = await shoal(['peer', '--temporary', '--name', 't1', '--workers', '1', '--no-http'], {
      cwd: mesh.cwd,
    })
    expect(ran).toMatchObject({ code: 1, stderr: expect.stringContaining('error TOO_OLD') })
    expect(ran.stderr).toContain(advice)
    expect((await members()).map(({ name }) => name)).toEqual(['p1', 'p2'])
  }
  const upgrade = async (name: string): Promise<void> => {
    await run(PROGRAM, mesh, 'stop', name)
    await run(PROGRAM, mesh, 'start', name)
  }
  // Of two peers only the first votes, so it always leads.
  await run(released[OLD], mesh, ...UP, '--peers', '2')
  await expectRefusal('`shoal report` shows their versions')
  await upgrade('p1')
  await expectRefusal('upgrade p2,')
  await upgrade('p2')
  await run(PROGRAM, mesh, ...UP, '--temporary', '1')
  expect((await members()).at(-1)).toMatchObject({ name: 't1', temporary: true, role: 'learner' })
}, 600_000)
