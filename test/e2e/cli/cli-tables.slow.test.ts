import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'

describe('stored tables in the CLI', () => {
  let mesh: CliMesh

  beforeAll(async () => {
    mesh = new CliMesh('tables')
    await mesh.up('--peers', '3', '--workers', '1')
    const raw = join(mesh.cwd, 'raw')
    mkdirSync(join(raw, '2025'), { recursive: true })
    writeFileSync(join(raw, '2025/1.csv'), 'shop,amount\nOslo,1\nRome,2\n')
    writeFileSync(join(raw, '2025/2.csv'), 'shop,amount\nOslo,4\n')
    writeFileSync(join(raw, 'today.csv'), 'amount,shop\n8,Rome\n')
    await mesh.json('fs', 'put', 'raw', '/')
  })
  afterAll(() => mesh[Symbol.asyncDispose]())

  test('a script prints messages and earlier rows to stderr, and its last query to stdout', async () => {
    const script = 'create view v as select 7 as a; select a + 1 as b from v; from v; drop view v'
    expect(await mesh.run('sql', script, '--format', 'csv')).toMatchObject({
      code: 0,
      stdout: 'a\n7\n',
      stderr: expect.stringMatching(/created the view v\n[^]*b\n8\n[^]*dropped the view v/),
    })
    expect((await mesh.run('sql', script)).stdout).toBe('b\n8\na\n7\n')
    // DROP VIEW has left an empty directory.
    expect(await mesh.json('sql', 'create table v (a int); drop table v')).toMatchObject({ name: 'v' })
    expect((await mesh.run('sql', 'explain select 1')).stdout).toMatch(/^1\. \[.*] whole/)
    expect(await mesh.run('sql', 'create table t (a int)', '--out', '/o')).toMatchObject({ code: 2 })
    expect(await mesh.run('sql', 'create table t (a int)', '--explain')).toMatchObject({ code: 1 })
    expect(await mesh.json('sql', 'create table t (a int)')).toMatchObject({ path: '/tables/t', version: 0 })
    expect((await mesh.runWithInput('.sql insert into t values (1)\n.tables\n', 'repl')).stdout).toMatch(
      /t +\/tables\/t +a INTEGER/,
    )
  })

  test('shoal types prints declarations, and --check fails once a table has changed', async () => {
    const { stdout, code } = await mesh.run('types')
    expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringContaining('interface StoredTables') })
    // Windows PowerShell redirects output as UTF-16.
    writeFileSync(join(mesh.cwd, 'tables.d.ts'), `\uFEFF${stdout.replaceAll('\n', '\r\n')}`, 'utf16le')
    expect(await mesh.run('types', '--check', 'tables.d.ts')).toMatchObject({
      code: 0,
      stdout: '',
      stderr: '',
    })
    await mesh.json('sql', 'create table typed (id bigint not null)')
    expect(await mesh.run('types', '--check', 'tables.d.ts')).toMatchObject({
      code: 1,
      stderr: 'typed.id was absent, and is now BIGINT NOT NULL\n',
    })
    expect((await mesh.run('types', '--check', 'missing.d.ts')).stderr).toContain('LOCAL_FILE')
  })

  test('shoal types for some tables ignores the others, even a broken one', async () => {
    await mesh.json(
      'sql',
      'create table chosen (id int); create table other (id int); create view broken as from other',
    )
    writeFileSync(join(mesh.cwd, 'all.d.ts'), (await mesh.run('types')).stdout)
    await mesh.json('sql', 'drop table other')
    const { stdout, code } = await mesh.run('types', 'Chosen')
    expect({ code, tables: stdout.match(/\w+(?=: \{)/g) }).toEqual({ code: 0, tables: ['chosen'] })
    writeFileSync(join(mesh.cwd, 'some.d.ts'), stdout.replaceAll('\n', '\r\n'))
    expect(await mesh.run('types', '--check', 'some.d.ts')).toMatchObject({ code: 0, stderr: '' })
    expect(await mesh.run('types', 'chosen', '--check', 'all.d.ts')).toMatchObject({ code: 0, stderr: '' })
    await mesh.json('sql', 'alter table chosen add column n int')
    expect(await mesh.run('types', '--check', 'some.d.ts')).toMatchObject({
      code: 1,
      stderr: 'chosen.n was absent, and is now INTEGER\n',
    })
    await mesh.json('sql', 'drop table chosen; drop view broken')
    expect(await mesh.run('types', '--check', 'some.d.ts')).toMatchObject({
      code: 1,
      stderr: 'there is no table or view chosen\n',
    })
  })

  test('a table survives the death of a peer, and a dropped table can be restored from the trash', async () => {
    const sums = () =>
      mesh.json('sql', 'select shop, sum(amount) as total from sales group by all order by all')
    const today = `insert into sales by name from '/raw/today.csv'`
    await mesh.json('sql', `create table sales as from '/raw/2025/*.csv'`)
    await mesh.json('sql', today)
    mesh.kill([...mesh.pids().keys()].sort()[0]!)
    expect(await sums()).toEqual([
      { shop: 'Oslo', total: 5 },
      { shop: 'Rome', total: 10 },
    ])
    expect(await mesh.json('sql', today)).toMatchObject({ rowCount: 1, version: 2 })
    await mesh.json('sql', 'drop table sales')
    await expect(sums()).rejects.toThrow(/ended with 1/)
    await mesh.json('fs', 'undelete', '/tables/sales')
    expect(await sums()).toMatchObject([{ total: 5 }, { total: 18 }])
  }, 120_000)
})
