import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { run } from '../../support/releases/use-releases.ts'

/** It sorts first, so the statistics in the log have it too. */
const NAME = 'Aaqzx-Wkjv'

async function filesWithName(directory: string): Promise<string[]> {
  const found: string[] = []
  for (const path of await readdir(directory, { recursive: true })) {
    const content = await readFile(join(directory, path)).catch(() => undefined)
    if (content?.includes(NAME)) found.push(path)
  }
  return found
}

test(`a backup keeps deletion vectors, and the guide's steps erase a row from the peer's disk`, async () => {
  await using peers = new CliMesh('erasure')
  await run(PROGRAM, peers, 'up', '--peers', '1', '--workers', '1', '--no-http')
  const directory = join(peers.cwd, '.shoal')
  {
    await using mesh = await connect({ from: peers.cwd })
    const rows = Array.from({ length: 100 }, (_, id) => ({ id, name: id === 17 ? NAME : `name ${id}` }))
    await mesh
      .parallelize(rows, 1)
      .saveAsTable('readings', { properties: { 'delta.enableDeletionVectors': true } })
    await mesh.execute('delete from readings where id = 17')
    await run(PROGRAM, peers, 'fs', 'sync', '/tables/readings', 'file:backup')
    await run(PROGRAM, peers, 'fs', 'sync', 'file:backup', '/backup')
    expect(await mesh.sql(`from '/backup'`).count()).toBe(99)
    await mesh.fs.rm('/backup', { recursive: true })
  }
  expect(await filesWithName(directory)).not.toEqual([])

  const guide = await readFile(new URL('../../../docs/guides/table-maintenance.md', import.meta.url), 'utf8')
  const [, statements] = /## Erase a person's data.*?```sql\n(.*?)```/s.exec(guide)
  await run(PROGRAM, peers, 'sql', statements)
  await run(PROGRAM, peers, 'fs', 'expunge')
  await expect.poll(() => filesWithName(directory), { timeout: 150_000, interval: 2_000 }).toEqual([])
  expect(await run(PROGRAM, peers, 'sql', 'select count(*) from readings', '--format', 'csv')).toContain('99')
}, 400_000)
