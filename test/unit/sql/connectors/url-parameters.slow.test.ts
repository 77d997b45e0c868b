import { afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { localMesh } from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

describe.runIf(testsPostgres)('parameters of a URL that have no effect', () => {
  const postgres = usePostgres()
  beforeAll(() =>
    postgres().client.query(`create schema shop;
      create table public.items as select 'public' as place; create table shop.items as select 'shop' as place`),
  )
  afterEach(() => void vi.unstubAllEnvs())

  const warningsOf = async (query: string): Promise<string[]> => {
    const mesh = localMesh()
    await mesh.read.postgres(`${postgres().url}?${query}`, 'items').columns()
    return mesh.warnings.splice(0)
  }

  test('each call warns once of schema, and uses the search path as before', async () => {
    const mesh = localMesh()
    const url = `${postgres().url}?schema=shop`
    const items = mesh.read.postgres(url, 'items')
    expect([await items.count(), await items.first()]).toEqual([1, { place: 'public' }])
    await items.saveToPostgres(url, 'items', { mode: 'overwrite' })
    await mesh.mirrorPostgres(url, 'items', { into: 'items' })
    expect(await mesh.table('items').collect()).toEqual([{ place: 'public' }])
    expect(mesh.warnings.splice(0)).toEqual(
      ['read.postgres', 'saveToPostgres', 'mirrorPostgres'].map(
        method =>
          `${method}(): the URL's parameter schema is ignored: name the table as 'schema.table', or write options=-c%20search_path=NAME`,
      ),
    )
  })

  test('the remedies work', async () => {
    const mesh = localMesh()
    const { url } = postgres()
    expect(await mesh.read.postgres(url, 'shop.items').first()).toEqual({ place: 'shop' })
    expect(await mesh.read.postgres(`${url}?options=-c%20search_path=shop`, 'items').first()).toEqual({
      place: 'shop',
    })
    const query = `select current_setting('lock_timeout') as lock, current_setting('application_name') as name`
    expect(
      await mesh.read
        .postgres(`${url}?options=-c%20lock_timeout=7s&application_name=a%26b`, { query })
        .first(),
    ).toEqual({ lock: '7s', name: 'a&b' })
  })

  test('one warning names all of them, without their values', async () => {
    const names =
      'service hostaddr channel_binding sslcrl ssl keepalives pgbouncer constructor sslpassword'.split(' ')
    const [warning, other] = await warningsOf(names.map(name => `${name}=hush`).join('&'))
    expect(Array.from(warning!.matchAll(/parameter (\w+) is ignored/g), ([, name]) => name)).toEqual(names)
    expect(warning).not.toContain('hush')
    expect(other).toBeUndefined()
  })

  test.each(['sslpassword=a&hush', 'token=a&hush=b', 'hush%20hush=b'])(
    'no part of the secret in %s is shown',
    async query => {
      const [warning] = await warningsOf(query)
      expect(warning).toContain('write & in a value as %26')
      expect(warning).not.toContain('hush')
    },
  )

  test('a variable of libpq that would choose another server warns too', async () => {
    vi.stubEnv('PGSERVICE', 'hush')
    expect(await warningsOf('')).toEqual([
      'read.postgres(): the variable PGSERVICE is ignored: put the settings of the service in the URL',
    ])
  })

  test('parameters with an effect do not warn', async () => {
    expect(await warningsOf('ssl=true&sslmode=disable&connect_timeout=9&dbname=postgres&options=&')).toEqual(
      [],
    )
  })
})
