import { expect, test, vi } from 'vitest'
import { changesBetween, declareTables } from '../../../src/cli/sql/run-types.ts'
import { createLocal } from '../../../src/index.ts'
import { Database } from '../../../src/sql/duckdb/database.ts'

const { signal } = new AbortController()

test('declarations are sorted by table, and a view that cannot be read is reported', async () => {
  await using mesh = createLocal({ files: { '/gone.csv': 'a\n1\n' } })
  await mesh.execute(`
    create table Shops (id bigint not null, "it's ""a""" struct("b c" date)[]);
    create view broken as from '/gone.csv';
    create view "all shops" as select id, [1, 2]::int[2] as pair from shops`)
  await mesh.fs.rm('/gone.csv')
  const { text, problems } = await declareTables(mesh, signal)
  expect(text.split('\n').slice(5, -2)).toEqual([
    '    "all shops": {',
    '      id: "BIGINT"',
    '      pair: "INTEGER[]"',
    '    }',
    '    shops: {',
    '      id: "BIGINT NOT NULL"',
    String.raw`      "it's \"a\"": "STRUCT(\"b c\" DATE)[]"`,
    '    }',
  ])
  expect(problems).toEqual([expect.stringMatching(/^cannot read the view broken: .*gone\.csv/)])
})

const DECLARED = String.raw`// Generated: "x"
declare module 'shoal' {
  interface StoredTables {
    shops: {
      id: "BIGINT NOT NULL"
      "größe": "DOUBLE"
      "it's // a: \"b\"": "STRUCT(\"b c\" DATE)"
    }
  }
}`

test("a formatter's quotes, semicolons and line breaks are no change", () => {
  const formatted = String.raw`declare module "shoal" { interface StoredTables {
    'shops': { id: 'BIGINT NOT NULL'; größe: 'DOUBLE'; 'it\'s // a: "b"':
      'STRUCT("b c" DATE)'; }; } }`
  expect(changesBetween(formatted.replaceAll('\n', '\r\n'), DECLARED)).toEqual([])
})

test('added, dropped and changed columns are named', () => {
  expect(changesBetween(DECLARED, DECLARED.replace(' NOT NULL', '').replace('größe', 'size'))).toEqual([
    'shops.id was BIGINT NOT NULL, and is now BIGINT',
    'shops.größe was DOUBLE, and is now absent',
    'shops.size was absent, and is now DOUBLE',
  ])
})

test('tables are declared without a query for each', async () => {
  await using mesh = createLocal()
  await mesh.execute('create table a (id int not null); create table b (id int); create table c (id int)')
  using open = vi.spyOn(Database, 'open')
  const { text } = await declareTables(mesh, signal)
  expect(text.match(/INTEGER.*"/g)).toEqual(['INTEGER NOT NULL"', 'INTEGER"', 'INTEGER"'])
  expect(open).toHaveBeenCalledOnce()
})
