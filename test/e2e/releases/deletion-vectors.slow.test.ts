import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { restart, run, UP, useReleases } from '../../support/releases/use-releases.ts'

const released = useReleases(['0.6.0'])

test('vectors are written once all peers are upgraded, and a client of 0.6.0 reads them or refuses', async () => {
  const old = released['0.6.0']
  await using peers = new CliMesh('deletion-vectors')
  await run(old, peers, ...UP, '--peers', '3')
  await restart(peers, 'p1', PROGRAM)
  await using mesh = await connect({ from: peers.cwd })
  const vectors = () => mesh.fs.glob('/tables/t/**/*.bin')
  await mesh.execute(`create table t tblproperties (delta.enableDeletionVectors = true) as from range(6) r(id);
    delete from t where id = 0`)
  await expect(vectors()).rejects.toThrow('nothing matches')

  for (const name of ['p2', 'p3']) await restart(peers, name, PROGRAM)
  await mesh.execute('delete from t where id = 2')
  expect(await vectors()).toHaveLength(1)
  const rows = await run(old, peers, 'sql', 'vacuum t retain 0 hours; from t order by id', '--format', 'csv')
  expect(rows).toContain('id\n1\n3\n4\n5\n')
  const refused = await shoal(['sql', 'delete from t where id = 3'], { cwd: peers.cwd, program: old })
  expect(refused.stderr).toContain('deletionVectors')
  expect(await mesh.table('t').count()).toBe(4)
}, 600_000)
