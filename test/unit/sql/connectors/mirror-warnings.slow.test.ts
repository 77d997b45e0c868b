import { text } from 'node:stream/consumers'
import { beforeEach, describe, expect, test } from 'vitest'
import type { PostgresMirrorOptions, PostgresSource, ShoalContext } from '../../../../src/index.ts'
import { localMesh, roleWith } from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

type Options = Partial<PostgresMirrorOptions> & { url?: string }

const FIRST_COMMIT = `/tables/copy/_delta_log/${'0'.repeat(20)}.json`
const firstCommit = (mesh: ShoalContext) => text(mesh.fs.get(FIRST_COMMIT))

describe.runIf(testsPostgres)('the warnings of mirrorPostgres', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)

  /** `refresh` returns the warnings of one call. */
  function useMirror() {
    const mesh = localMesh()
    const refresh = async (
      source: PostgresSource = 'orders',
      { url = postgres().url, ...options }: Options = {},
    ) => {
      await mesh.mirrorPostgres(url, source, { into: 'copy', ...options })
      return mesh.warnings.splice(0)
    }
    return { mesh, refresh }
  }

  beforeEach(async () => {
    await run(`drop schema public cascade; create schema public; grant usage on schema public to public;
      create table orders (id int primary key, note text); insert into orders values (1, 'a'), (2, 'b');
      create table refunds (like orders including all); insert into refunds values (7, 'c')`)
  })

  test('it names the columns that the option types turns into text, for a new table and after a change of the columns', async () => {
    const { refresh } = useMirror()
    await run(`create type status as enum ('new');
      alter table orders add code char(4), add states status[], add tags varchar(9)[], add price numeric, add raw jsonb`)
    const options = { types: { raw: 'VARCHAR', price: 'VARCHAR' } }
    const priceWarning = expect.stringContaining(
      `the option types stores 'price' (numeric) of /tables/copy as text`,
    )
    expect(await refresh('orders', options)).toEqual([priceWarning])
    for (const sql of [
      'select',
      'update orders set note = null',
      `alter type status add value 'paid'`,
      'alter type status rename to stage; truncate orders',
    ]) {
      await run(sql)
      expect(await refresh('orders', options), sql).toEqual([])
    }
    // The stored type stays VARCHAR.
    await run('alter table orders alter note type uuid using null')
    expect(await refresh('orders', options)).toEqual([priceWarning])
  })

  test('a view, which is copied each time, warns once', async () => {
    const { refresh } = useMirror()
    await run(`create view prices as select 1.5 as price`)
    const options = { types: { price: 'VARCHAR' } }
    expect(await refresh('prices', options)).toEqual([expect.stringContaining(`'price' (numeric)`)])
    expect(await refresh('prices', options)).toEqual([])
  })

  test('it warns if row security leaves a new mirror empty', async () => {
    const { mesh, refresh } = useMirror()
    const url = await roleWith(postgres(), 'tenant', 'select on orders')
    await run('alter table orders enable row level security')
    expect(await refresh('orders', { url })).toEqual([
      expect.stringContaining('/tables/copy is empty, and row security may hide the rows of public.orders'),
    ])
    expect(await refresh('orders', { url })).toEqual([])
    await run('alter role tenant bypassrls')
    expect(await refresh('orders', { url })).toEqual([])
    expect(await mesh.table('copy').count()).toBe(2)
  })

  test('a position of release 0.7.0 stays valid, and causes no warning', async () => {
    const { mesh, refresh } = useMirror()
    await run('alter table orders add code char(4), add seen timestamptz, add days date[], add price numeric')
    for (const [sql, isIncremental] of [
      ['update orders set note = null', true],
      ['truncate orders', false],
    ] as const) {
      await mesh.execute('drop table if exists copy')
      await refresh()
      const [first, ...rest] = (await firstCommit(mesh)).split('\n')
      const { commitInfo } = JSON.parse(first!)
      const { shape, oldest, next } = commitInfo.mirrorPosition
      const earlier = JSON.stringify({
        commitInfo: { ...commitInfo, mirrorPosition: { shape, oldest, next } },
      })
      await mesh.fs.put(FIRST_COMMIT, [earlier, ...rest].join('\n'), { overwrite: true })
      await run(sql)
      expect(await mesh.mirrorPostgres(postgres().url, 'orders', { into: 'copy' })).toMatchObject({
        isIncremental,
      })
      expect(mesh.warnings).toEqual([])
    }
  })
})
