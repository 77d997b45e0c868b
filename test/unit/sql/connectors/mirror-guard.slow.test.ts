import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import type { PostgresMirrorOptions, PostgresSource } from '../../../../src/index.ts'
import { MIRROR_ORIGIN } from '../../../../src/sql/delta/log/properties.ts'
import { failureOf, localMesh, roleWith, session } from '../../../support/connectors/database.ts'
import { freePort } from '../../../support/net/free-port.ts'
import { startPostgres, testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

type Options = Partial<PostgresMirrorOptions> & { url?: string; source?: PostgresSource }

const FIRST_COMMIT = `/tables/copy/_delta_log/${'0'.repeat(20)}.json`
/** A server does this when it recovers from a crash, so a mirror takes it for a restart. */
const RESTART = `select pg_stat_reset_shared('bgwriter')`

/** One address that leads to the server whose URL `current` returns. @returns a URL with that server's login */
async function forwarded(current: () => string): Promise<() => string> {
  const proxy = createServer(client => {
    const server = connect(Number(new URL(current()).port), '127.0.0.1')
    for (const socket of [client, server]) socket.on('error', () => {})
    client.pipe(server).pipe(client)
  })
  const port = await freePort()
  await once(proxy.listen(port, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  return () => Object.assign(new URL(current()), { port }).href
}

describe.runIf(testsPostgres)('a refresh that would lose the rows of a mirror', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)
  let roles = 0
  const newRole = async (...grants: string[]) => {
    const name = `role_${roles++}`
    return { name, url: await roleWith(postgres(), name, ...grants) }
  }

  function useMirror(defaults: Options = {}) {
    const mesh = localMesh()
    const mirror = (given: Options = {}) => {
      const { url = postgres().url, source = 'orders', ...options } = { ...defaults, ...given }
      return mesh.mirrorPostgres(url, source, { into: 'copy', ...options })
    }
    const ids = async () => (await mesh.sql('from copy order by id').collect()).map(row => row['id'])
    /** @returns the ids in the mirror */
    const refresh = (options?: Options) => mirror(options).then(ids)
    /** @returns the message, after a check that nothing has changed */
    const refusal = async (options?: Options) => {
      const before = await mesh.fs.ls('/tables/copy/_delta_log')
      const { message, details } = await failureOf(mirror(options))
      expect(details).toMatchObject({ transient: false })
      expect(message).toContain('pass replace: true in one call')
      expect(await mesh.fs.ls('/tables/copy/_delta_log')).toEqual(before)
      return message
    }
    return { mesh, mirror, refresh, refusal }
  }

  beforeEach(async () => {
    await run(`drop schema public cascade; create schema public; grant usage on schema public to public;
      create table orders (id int primary key); insert into orders values (1), (2);
      create table refunds (like orders including all); insert into refunds values (7)`)
  })

  test.for<PostgresSource>([
    'orders',
    'visible',
    { query: 'select id from orders' },
    { query: 'select * from all_orders()' },
  ])('row security that begins to apply to %o, changes or hides all rows needs replace', async source => {
    await run(`create view visible with (security_invoker) as table orders;
        create function all_orders() returns setof orders language plpgsql as 'begin return query table orders; end'`)
    const { url } = await newRole('select on orders, visible')
    const { refresh, refusal } = useMirror({ url, source })
    await refresh()
    await run('alter table orders enable row level security; create policy few on orders using (id = 1)')
    expect(await refusal()).toContain('row security has begun to hide in public.orders')
    expect(await refresh({ replace: true })).toEqual([1])
    await run('alter policy few on orders using (id = 2)')
    expect(await refusal()).toContain('row security now hides in public.orders')
    expect([await refresh({ replace: true }), await refresh()]).toEqual([[2], [2]])

    await run('drop policy few on orders')
    expect(await refusal()).toContain('row security now hides in public.orders')
    expect([await refresh({ replace: true }), await refresh()]).toEqual([[], []])
  })

  test('another role or tenant needs replace, unlike policies for other roles and for writes', async () => {
    const [own, other] = [await newRole('select on orders'), await newRole('select on orders')]
    await run(`alter table orders enable row level security;
      create policy tenant on orders using (id = current_setting('app.tenant')::int)`)
    const asTenant = (url: string, id: number) => ({ url: `${url}?options=-c%20app.tenant%3D${id}` })
    const { refresh, refusal } = useMirror(asTenant(own.url, 1))
    await refresh()
    for (const options of [asTenant(own.url, 2), asTenant(other.url, 1)])
      expect(await refusal(options)).toContain('the role, a policy or a setting that it reads has changed')
    const login = await newRole(own.name)
    expect(await refresh({ url: `${asTenant(login.url, 1).url}%20-c%20role%3D${own.name}` })).toEqual([1])
    await run(`create policy of_other on orders to ${other.name} using (true);
      create policy of_writes on orders for delete using (false)`)
    expect(await refresh()).toEqual([1])
    await run(`grant ${other.name} to ${own.name}`)
    await refusal()
    expect(await refresh({ replace: true })).toEqual([1, 2])
  })

  test('BYPASSRLS is a remedy, and a source that is really empty empties the mirror', async () => {
    const { name, url } = await newRole('select on orders')
    const { refresh, refusal } = useMirror({ url })
    await refresh()
    await run('alter table orders enable row level security')
    await refusal()
    await run(`alter role ${name} bypassrls`)
    expect(await refresh()).toEqual([1, 2])
    await run('truncate orders')
    expect(await refresh()).toEqual([])
  })

  test("below a view, the policies for the view's owner count", async () => {
    const owner = await newRole('select on orders')
    await run(`create view of_admin as table orders; create view of_tenant as table orders;
      alter view of_tenant owner to ${owner.name}`)
    const bypassing = useMirror({ source: 'of_admin', url: (await newRole('select on of_admin')).url })
    const obeying = useMirror({ source: 'of_tenant' })
    for (const { refresh } of [bypassing, obeying]) await refresh()
    await run('alter table orders enable row level security; create policy few on orders using (id = 1)')
    expect(await bypassing.refresh()).toEqual([1, 2])
    expect(await obeying.refusal()).toMatch(/row security has begun.*the owner of a view/)
    await obeying.refresh({ replace: true })
    await run(`alter policy few on orders to ${owner.name} using (id = 2)`)
    expect(await obeying.refusal()).toContain('a policy or a setting that it reads has changed')
    await run(`alter role ${owner.name} bypassrls`)
    expect(await obeying.refresh()).toEqual([1, 2])
  })

  test('another table needs replace, also after another write, and RESTORE brings back the origin', async () => {
    const { mesh, refresh, refusal } = useMirror()
    const { host, password } = new URL(postgres().url)
    await refresh()
    expect(await text(mesh.fs.get(FIRST_COMMIT))).not.toContain(password)
    await mesh.execute('delete from copy where id = 1')
    expect(await refusal({ source: 'refunds' })).toContain(
      `/tables/copy is a mirror of public.orders in postgres://${host}/postgres, whose rows those of public.refunds in`,
    )
    expect(await refresh({ source: 'refunds', replace: true })).toEqual([7])
    expect(await refresh({ source: 'refunds' })).toEqual([7])
    await refusal()
    await mesh.execute('restore copy version as of 0')
    await refusal({ source: { query: 'table refunds' } })
    expect(await refresh()).toEqual([1, 2])
  })

  test('another schema, database or server needs replace, even at the same address', async () => {
    await using resources = new AsyncDisposableStack()
    const other = await startPostgres(resources)
    await run('create database staging')
    await run('create schema trial; create table trial.orders (id int)')
    const staging = new URL('staging', postgres().url).href
    for (const client of [other.client, await session(staging)])
      await client.query('create table orders (id int)')
    let current = postgres().url
    const address = await forwarded(() => current)
    const { refresh, refusal } = useMirror()
    await refresh({ url: address() })
    for (const url of [`${current}?schema=trial`, staging, other.url])
      expect(await refusal({ url })).toContain('is a mirror of')
    current = other.url
    expect(await refusal({ url: address() })).toContain('another database at that address')
    expect(await refresh({ url: address(), replace: true })).toEqual([])
  })

  test('another spelling, role, condition or name of the host is no other source, also after a restart', async () => {
    const { url } = await newRole('select on orders')
    const { refresh } = useMirror()
    await refresh()
    await run(RESTART)
    expect(await refresh({ source: 'public.orders', url: url.replace('127.0.0.1', 'localhost') })).toEqual([
      1, 2,
    ])
    const pooled = await forwarded(() => url)
    for (const id of [1, 2]) {
      expect(
        await refresh({ url: pooled(), source: { query: `select id from orders where id = ${id}` } }),
      ).toEqual([id])
      await run(RESTART)
    }
  })

  test('a standby and a failover are no other source, but a copy at a new address is', async () => {
    await using resources = new AsyncDisposableStack()
    const standby = await startPostgres(resources, postgres())
    let current = postgres().url
    const address = await forwarded(() => current)
    const [stable, direct, unaware] = [useMirror({ url: address() }), useMirror(), useMirror()]
    for (const { refresh } of [stable, direct, unaware]) await refresh()
    for (const url of [standby.url, postgres().url]) expect(await direct.refresh({ url })).toEqual([1, 2])

    await standby.client.query('select pg_promote()')
    await standby.client.query('insert into orders values (3)')
    current = standby.url
    expect([await stable.refresh(), await direct.refresh({ url: standby.url })]).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ])
    expect(await unaware.refusal({ url: standby.url })).toContain('is a mirror of')
  })

  describe.each(['0.7.0', '0.8.0'])('a mirror of release %s', release => {
    /** Creates a mirror, and gives its commit the form of that release. */
    async function formerMirror() {
      const used = useMirror({ url: (await newRole('select on orders, refunds')).url })
      await used.refresh()
      const actions = (await text(used.mesh.fs.get(FIRST_COMMIT)))
        .trim()
        .split('\n')
        .map(line => JSON.parse(line))
      const { configuration } = actions.find(action => action.metaData).metaData
      const { addresses, run: started, database, tables } = JSON.parse(configuration[MIRROR_ORIGIN])
      delete configuration[MIRROR_ORIGIN]
      if (release === '0.8.0')
        actions[0].commitInfo.mirrorPosition.origin = {
          address: addresses[0],
          run: started,
          database,
          tables,
        }
      await used.mesh.fs.put(FIRST_COMMIT, actions.map(each => JSON.stringify(each)).join('\n'), {
        overwrite: true,
      })
      return used
    }

    test('takes the present state of row security, but not the loss of all rows', async () => {
      const { refresh, refusal } = await formerMirror()
      await run('alter table orders enable row level security')
      expect(await refusal()).toContain('would lose all its rows')
      await run('create policy few on orders using (id = 1)')
      expect(await refresh()).toEqual([1])
    })

    test('is guarded after a refresh that finds no change', async () => {
      const { mirror, refusal } = await formerMirror()
      if (release === '0.8.0') await refusal({ source: 'refunds' })
      expect([await mirror(), await mirror()]).toMatchObject([
        { fetchedRows: 0, isIncremental: true, version: 1 },
        { version: 1 },
      ])
      await run('alter table orders enable row level security; create policy few on orders using (id = 1)')
      await refusal()
    })
  })

  test('replace does not take a table that is no mirror', async () => {
    const { mesh, mirror } = useMirror()
    await mesh.execute('create table copy as select 5 as id')
    await expect(mirror({ replace: true })).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
  })

  test('a server that refuses the functions for its log and control file is mirrored incrementally', async () => {
    const functions = 'function pg_current_wal_lsn, pg_control_checkpoint, pg_control_system'
    await run(`revoke execute on ${functions} from public`)
    onTestFinished(async () => void (await run(`grant execute on ${functions} to public`)))
    const { mirror, refresh } = useMirror({ url: (await newRole('select on orders')).url })
    await mirror()
    await run('insert into orders values (3)')
    expect(await mirror()).toMatchObject({ fetchedRows: 1, isIncremental: true })
    await run(RESTART)
    expect(await refresh()).toEqual([1, 2, 3])
  })
})
