import { expect, test, vi } from 'vitest'
import { connect } from '../../../src/index.ts'
import { environmentOf } from '../../../src/rdd/dataset/context.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import { run, UP, useReleases } from '../../support/releases/use-releases.ts'

const released = useReleases(['0.6.0', '0.7.0'])

test('a client of 0.6.0 reads a table with vectors, and refuses to change it', async () => {
  const old = released['0.6.0']
  await using peers = new CliMesh('deletion-vectors')
  await run(PROGRAM, peers, ...UP, '--peers', '1')
  await using mesh = await connect({ from: peers.cwd })
  await mesh.execute(`create table t tblproperties (delta.enableDeletionVectors = true) as from range(6) r(id);
    delete from t where id in (0, 2)`)
  expect(await mesh.fs.glob('/tables/t/**/*.bin')).toHaveLength(1)
  const rows = await run(old, peers, 'sql', 'vacuum t retain 0 hours; from t order by id', '--format', 'csv')
  expect(rows).toContain('id\n1\n3\n4\n5\n')
  const refused = await shoal(['sql', 'delete from t where id = 3'], { cwd: peers.cwd, program: old })
  expect(refused.stderr).toContain('deletionVectors')
  expect(await mesh.table('t').count()).toBe(4)
}, 600_000)

test('0.7.0 and this version share a table, and VACUUM of each keeps exactly the live vectors of both', async () => {
  const old = released['0.7.0']
  await using peers = new CliMesh('vector-folders')
  await run(old, peers, ...UP, '--peers', '1')
  await using mesh = await connect({ from: peers.cwd })
  const oldSql = (sql: string) => run(old, peers, 'sql', sql, '--format', 'csv')
  /** The folder of each vector, below the table. */
  const folders = async () =>
    (await mesh.fs.glob('/tables/t/**/*.bin').catch(() => []))
      .map(({ path }) => /\/(data-)|$/.exec(path)?.[1] ?? 'root')
      .sort()
  await mesh.execute(`create table t tblproperties (delta.enableDeletionVectors = true) as from range(10) r(id);
    insert into t from range(10, 20)`)

  for (const [round, vacuum] of [oldSql, (sql: string) => mesh.execute(sql)].entries()) {
    // Each release replaces a vector of the other. The workers are those of 0.7.0.
    await mesh.execute(`delete from t where id = ${2 * round}`)
    await oldSql(`delete from t where id = ${2 * round + 1}; delete from t where id = ${2 * round + 10}`)
    await mesh.execute(`delete from t where id = ${2 * round + 11}`)
    await vacuum('vacuum t retain 0 hours')
    expect(await folders()).toEqual(['data-', 'root'])
    expect(await oldSql('select count(*) as n from t')).toContain(`n\n${16 - 4 * round}\n`)
    expect(await mesh.table('t').count()).toBe(16 - 4 * round)
  }

  // The vector of a write that has yet to commit is in the root already.
  await mesh.execute('insert into t from range(20, 30)')
  const { store } = environmentOf(mesh).files
  const rename = store.rename.bind(store)
  using spy = vi.spyOn(store, 'rename').mockImplementation(async (from, to, options) => {
    if (/_delta_log\/\d+\.json$/.test(to)) await oldSql('vacuum t retain 0 hours')
    await rename(from, to, options)
  })
  await mesh.execute('delete from t where id = 20')
  spy.mockRestore()
  expect(await folders()).toEqual(['data-', 'root', 'root'])

  await mesh.execute('reorg table t apply (purge)')
  await oldSql('vacuum t retain 0 hours')
  expect(await folders()).toEqual([])
  expect(await mesh.table('t').count()).toBe(21)
}, 600_000)
