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
