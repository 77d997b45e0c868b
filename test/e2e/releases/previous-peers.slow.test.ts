import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PREVIOUS, run, UP, useReleases } from '../../support/releases/use-releases.ts'

/** The defaults of an upgraded program need no upgraded peer. */

const released = useReleases([PREVIOUS])

test(`a peer of ${PREVIOUS} leaves out the folder columns that a save does not declare`, async () => {
  await using mesh = new CliMesh('previous-peers')
  await run(released[PREVIOUS], mesh, ...UP)
  await using client = await connect({ from: mesh.cwd, onWarning: text => expect.unreachable(text) })
  await client.fs.put('/d/year=2025/a.jsonl', '{"id":1}\n', { parents: true })
  const rows = client.jsonLines<{ id: number; year: string }>('/d/year=2025')
  await rows.saveAsParquet('/plain', { columns: { id: 'INTEGER' } })
  await rows
    .map(row => ({ ...row, id: Number(row.year) }))
    .saveAsParquet('/computed', { columns: { id: 'INTEGER' } })
  expect(await client.parquet(['/plain', '/computed']).collect()).toEqual(
    expect.arrayContaining([{ id: 1 }, { id: 2025 }]),
  )
}, 120_000)

test(`commands over many files work while a peer of ${PREVIOUS} remains`, async () => {
  await using mesh = new CliMesh('previous-peers')
  await run(released[PREVIOUS], mesh, ...UP, '--peers', '2')
  const expectChanges = async (): Promise<void> => {
    for (const peer of ['p1', 'p2']) {
      const fs = <T>(...args: string[]): Promise<T> => mesh.json<T>('fs', ...args, '--peer', peer)
      await fs('mkdir', '/a', '/b')
      await fs('touch', '/a/1', '/a/2', '/a/3')
      expect(await fs('mv', '/a/*', '/b')).toHaveLength(3)
      expect(await fs('du', '/b')).toMatchObject({ entries: [{ files: 1 }, { files: 1 }, { files: 1 }] })
      expect(await fs('rm', '--force', '/b/*', '/missing', '/a', '/b')).toHaveLength(5)
    }
  }
  await expectChanges()
  await run(released[PREVIOUS], mesh, 'stop', 'p2')
  await mesh.up(...UP.slice(1))
  await expectChanges()
}, 240_000)
