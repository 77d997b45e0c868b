import { spawnSync } from 'node:child_process'
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { copyDeclarations } from '../../../scripts/package/copy-declarations.ts'
import { declareTables } from '../../../src/cli/sql/run-types.ts'
import { createLocal } from '../../../src/index.ts'
import { tempFolder } from '../../support/temp-folder.ts'

/** Compiles programs against the package's declarations, with and without the file that `shoal types` prints. */

const ROOT = join(import.meta.dirname, '../../..')
const STORED = `
  true as bool, 1::tinyint as tiny, 1::smallint as small, 1 as int, 1::bigint as big, 1::float as float,
  1::double as double, 1.5 as decimal, 'a' as text, 'a'::blob as bytes, current_date as day,
  '2025-01-02'::timestamp as local, now() - to_microseconds(microsecond(now())) as instant, [[1::bigint]] as lists,
  {'a, "b" (c': [1.5], 'Order': {'at': current_date}} as struct, [map {1: 1::bigint}] as maps, 1 as "it's\n*/ ""\`odd"""`
const UNSTORED = `
  1::utinyint as utiny, 1::uinteger as uint, 1::ubigint as ubig, 1::hugeint as huge, 1::bignum as bignum,
  '1'::json as json, uuid() as uuid, 'a'::enum('a', 'b), c') as choice, '10:00'::time as time, interval 1 day as span,
  '10:00:00+01'::timetz as zoned, '01'::bit as bits, '2025-01-02'::timestamp_ns as nanos, [1, 2]::int[2] as pair`

const PRELUDE = `
  import type { DataFrame, RDD, ShoalContext, StoredRow, Table, TableOptions } from 'shoal'
  declare const mesh: ShoalContext
  declare const [name, anyName, options]: [string, any, TableOptions]
  type Same<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false
  declare function rowsOf<Row extends object>(rows: Table<Row> | DataFrame<Row>): <Other>() => Same<Row, Other>
  const append = { mode: 'append' } as const
`

/** What compiles whether or not tables are declared. */
const UNCHANGED = `
  rowsOf(mesh.table(name))<Record<string, unknown>>() satisfies true
  rowsOf(mesh.table(anyName))<Record<string, unknown>>() satisfies true
  rowsOf(mesh.table<{ a: 1 }>('events'))<{ a: 1 }>() satisfies true
  rowsOf(mesh.read.table<{ a: 1 }>('events'))<{ a: 1 }>() satisfies true
  rowsOf(mesh.read.table('events', { schema: { id: 'TEXT' } }))<{ id: string | null }>() satisfies true
  rowsOf(mesh.read.table('events', { version: 0 }))<Record<string, any>>() satisfies true
  mesh.table('events', { columns: { id: 'string' } }).map(row => row.id.length)
  for (const rows of [
    mesh.table('events', options),
    mesh.table('events', { version: 0 }),
    mesh.table('events', { asText: true }),
    mesh.table('events', { dates: 'string' }),
    mesh.table('events', { decimals: 'string' }),
  ]) rowsOf(rows)<Record<string, unknown>>() satisfies true
  type Change = { _change_type: 'insert' | 'delete'; _commit_version: bigint }
  for await (const { rows } of mesh.tableChanges<{ a: 1 }>('events', { checkpoint: 'c' }))
    rowsOf(rows)<{ a: 1 } & Change>() satisfies true
  for await (const { rows } of mesh.tableChanges(name, { checkpoint: 'c' })) rows.select('any', '_change_type')
  const odd = mesh.parallelize([{ odd: 1 }])
  const objects: RDD<object> = odd
  const tables: Table<object> = mesh.sql<{ odd: 1 }>('')
  await (name === '' ? odd : mesh.sql<{ other: 1 }>('')).saveAsTable(name, append)
  await objects.saveAsTable('events', append)
  await mesh.sql('').saveAsTable('events', append)
  await mesh.read.csv('').saveAsTable('events', append)
  await odd.saveAsTable(name, append)
  await odd.saveAsTable('other', append)
  await odd.saveAsTable('events')
  await odd.saveAsTable('events', { mode: 'overwrite', partitionBy: ['odd'], types: { odd: 'INT' } })
  await odd.saveAsTable(name, name === '' ? { overwrite: true } : name === 'a' ? append : undefined)
  export const save = <T>(rows: RDD<T>, given: Parameters<RDD<T>['saveAsTable']>[1]) => rows.saveAsTable(name, given)
  // @ts-expect-error
  await odd.saveAsTable(name, { mode: 'append', mergeShema: true })
`

let folder: Awaited<ReturnType<typeof tempFolder>>
const realRows: string[] = []

function tsc(...args: string[]): string {
  const { stdout, stderr } = spawnSync(join(ROOT, 'node_modules/.bin/tsc'), args, {
    cwd: folder.path,
    timeout: 120_000,
  })
  return `${String(stdout)}${String(stderr)}`
}

/** The compiler's errors. The package imports itself by its name. */
function compiled(program: string, ...files: string[]): string {
  writeFileSync(join(folder.path, 'program.ts'), PRELUDE + program)
  const flags = '--noEmit --strict --exactOptionalPropertyTypes --skipLibCheck --module nodenext --types node'
  return tsc(...flags.split(' '), 'program.ts', ...files)
}

beforeAll(async () => {
  folder = await tempFolder('declared-tables')
  cpSync(join(ROOT, 'package.json'), join(folder.path, 'package.json'))
  symlinkSync(join(ROOT, 'node_modules'), join(folder.path, 'node_modules'))
  await copyDeclarations(join(folder.path, 'dist'))
  await using mesh = createLocal()
  await mesh.execute(`
    create table events (id bigint not null, kind text, day date, tags text[], place struct(zip int));
    create table stored as select ${STORED};
    create view "a view" as select ${UNSTORED};
    create view unnamed as select (1, 2) as pair, [(1, 2)] as pairs`)
  const { text, problems } = await declareTables(mesh, new AbortController().signal)
  expect(problems).toEqual([])
  writeFileSync(join(folder.path, 'tables.d.ts'), text)
  for (const name of ['stored', 'a view', 'unnamed'])
    for (const integers of ['bigint', 'number'] as const) {
      const row = inspect(await mesh.table(name, { integers }).first(), { depth: null })
        .replaceAll(/\d{4}-\S+Z/g, 'new Date()')
        .replaceAll(/Uint8Array\(1\) \[ 97 \]/g, 'bytes')
        .replaceAll(/\{ '1': (1n?) \}/g, 'map($1)')
      realRows.push(`matches(mesh.table('${name}', { integers: '${integers}' }), ${row}) satisfies never`)
    }
})
afterAll(() => folder[Symbol.asyncDispose]())

test('without declarations, tables are untyped and any rows can be appended', () => {
  const program = `
    rowsOf(mesh.table('events'))<Record<string, unknown>>() satisfies true
    await odd.saveAsTable('events', append)
    export const named = <Name extends string>(name: Name) => [odd.saveAsTable(name, append), mesh.table(name)]`
  expect(compiled(UNCHANGED + program)).toBe('')
})

test('declared rows have the types of real rows, and appends that fit compile', () => {
  const program = `
    declare const bytes: Uint8Array
    declare function map<T>(value: T): Record<string, T>
    type Nullable<T> = null | (T extends Date | Uint8Array ? T : { [Key in keyof T]: Nullable<T[Key]> })
    declare function matches<Row extends object, Real>(rows: Table<Row>, real: Real): {
      [Key in keyof Row | keyof Real]: Same<Row[Key & keyof Row], Nullable<Real[Key & keyof Real]>> extends true ? never : Key
    }[keyof Row | keyof Real]
    ${realRows.join('\n')}

    rowsOf(mesh.table('events').toDF().select('id', 'kind'))<{ id: bigint; kind: string | null }>() satisfies true
    rowsOf(mesh.read.table('events', { timeZone: 'UTC' }))<StoredRow<'events'>>() satisfies true
    for await (const { rows, txn } of mesh.tableChanges('events', { checkpoint: 'c' })) {
      rowsOf(rows)<StoredRow<'events'> & Change>() satisfies true
      await rows.drop('_change_type', '_commit_version').saveAsTable('events', { mode: 'append', ...txn })
      await mesh.execute('', { tables: { changes: rows }, ...txn })
      // @ts-expect-error
      await rows.saveAsTable('events', { mode: 'append', ...txn })
    }
    await mesh.table('stored').saveAsTable('stored', append)
    await mesh.read.table('events').drop('kind').saveAsTable('events', append)
    await mesh.parallelize([{ id: 1, day: '2025-01-02', kind: { as: 'JSON' }, place: {} }]).saveAsTable('events', append)
    await mesh.parallelize<{ id: unknown; kind?: any }>([]).saveAsTable('events', append)
    await mesh.parallelize([{ id: 1, more: 1 }]).saveAsTable('events', { mode: 'append', mergeSchema: true })`
  expect(compiled(UNCHANGED + program, 'tables.d.ts')).toBe('')
})

test('an append that does not fit fails to compile, with the reason', () => {
  const program = `
    await mesh.parallelize([{ id: 1, knid: '' }]).saveAsTable('events', { mode: 'append' })
    await mesh.sql<{ id: string }>('').saveAsTable('events', { mode: 'overwritePartitions' })
    await mesh.read.table('events').drop('id').saveAsTable('events', { mode: 'append', mergeSchema: true })
    await mesh.parallelize([{ id: 1, kind: new Date() }]).saveAsTable('events', append)
    await mesh.parallelize([{ id: 1, tags: [1] }]).saveAsTable('events', { overwrite: true, replaceWhere: 'id = 1' })
    await mesh.parallelize<{ id: number | null }>([]).saveAsTable('events', append)`
  const errors = compiled(program, 'tables.d.ts').trim().split('\n')
  expect(errors.map(line => line.replace(/.* parameter of type '"(.*)"'\.$/, '$1'))).toEqual([
    'the table has no column knid',
    'the column id needs a value that fits BIGINT NOT NULL',
    'the column id needs a value that fits BIGINT NOT NULL',
    'the column kind needs a value that fits VARCHAR',
    'the column tags needs a value that fits VARCHAR[]',
    'the column id needs a value that fits BIGINT NOT NULL',
  ])
})
