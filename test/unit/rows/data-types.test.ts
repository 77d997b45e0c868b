import { globSync, readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { parse } from 'acorn'
import { expect, test } from 'vitest'
import { containsKind, DOUBLE, INSTANT, JS_NUMBER, TIMESTAMP } from '../../../src/rows/types/data-type.ts'
import { declaredName, isDeclarable, parseDeclaredType } from '../../../src/rows/types/declared-types.ts'
import { deltaName, parseDeltaScalar } from '../../../src/rows/types/delta-types.ts'
import { castName, isSameType, parseSqlType } from '../../../src/rows/types/duckdb-types.ts'
import { Database } from '../../../src/sql/duckdb/database.ts'

test("each of DuckDB's types is parsed, and printed as DuckDB prints it", async () => {
  await using database = await Database.open({})
  const odd = [
    `{'name': 1, 'a b': [now()], 'x", y': 1.5, 'DOUBLE': {'WITH': 'a'}, 'ä[]': map {1: 'x'}, ' ': 1}`,
    `(1, now(), [2.5], {'a': (1, 'b')}, NULL::TIMETZ, {'a': 1, 'b': 2})`,
    `NULL::ENUM('a, b', 'it''s)', '[]', '')`,
    'NULL::VARIANT, NULL::JSON[]',
  ]
  const described = await database.rows(`DESCRIBE SELECT *, ${odd.join(', ')} FROM test_all_types()`)
  const names = described.map(([, type]) => type)
  expect(names.length).toBeGreaterThan(50)
  expect(names.map(name => castName(parseSqlType(name)))).toEqual(names)
  expect(names.filter(name => containsKind(parseSqlType(name), 'opaque'))).toEqual([
    'TIMESTAMPTZ_NS',
    'STRUCT',
    'GEOMETRY',
  ])
})

test('the name of a field is not taken for a type', () => {
  expect(containsKind(parseSqlType(`STRUCT("DOUBLE" ENUM('FLOAT'), DATE INTEGER)`), 'float', 'date')).toBe(
    false,
  )
})

test('types are the same to DuckDB whatever their meanings and quotes', () => {
  expect(isSameType(JS_NUMBER, DOUBLE)).toBe(true)
  expect(isSameType(INSTANT, TIMESTAMP)).toBe(true)
  expect(isSameType(parseSqlType('STRUCT(a DATE)'), parseSqlType('STRUCT("a" DATE)'))).toBe(true)
  expect(isSameType(parseSqlType('STRUCT(a DATE)'), parseSqlType('STRUCT(b DATE)'))).toBe(false)
  expect(isSameType(parseSqlType('DATE[2]'), parseSqlType('DATE[]'))).toBe(false)
})

test('a declared name keeps the meaning of a timestamp', () => {
  const name = 'STRUCT("a" TIMESTAMP, "b" TIMESTAMP_NTZ[], "c" MAP(DATE, TIMESTAMPTZ))'
  expect(declaredName(parseDeclaredType('x', name))).toBe(name)
  expect(declaredName(parseSqlType('TIMESTAMP'))).toBe('TIMESTAMP_NTZ')
  const others = ['UBIGINT', 'TIME[]', 'TIMESTAMP_NS', 'STRUCT(DATE, DATE)', 'MAP(DATE[], DATE)']
  expect(others.map(parseSqlType).filter(isDeclarable)).toEqual([])
})

test("Delta Lake's types are written under the names by which they are read", () => {
  const names =
    'boolean byte short integer long float double decimal(9,2) string binary date timestamp timestamp_ntz'
  for (const name of names.split(' ')) expect(deltaName(parseDeltaScalar(name))).toBe(name)
  for (const name of ['decimal(39,0)', 'decimal(2,3)', 'variant'])
    expect(parseDeltaScalar(name)).toBeUndefined()
})

test('no regular expression outside the modules of spellings has the name of a type', () => {
  const typeName =
    /VARCHAR|INT(?:EGER|\b|_)|DOUBLE|FLOAT|DECIMAL|STRUCT|TIMESTAMP|\bDATE|BLOB|ENUM|UTF8|timestamp_ntz|decimal/
  const root = join(import.meta.dirname, '../../../src')
  const found = []
  for (const file of globSync('**/*.ts', { cwd: root, exclude: ['rows/types', '**/parquet-types.ts'] })) {
    const source = readFileSync(join(root, file), 'utf8')
    if (!typeName.test(source)) continue
    const onToken = ({ type, value }) => {
      if (type.label === 'regexp' && typeName.test(value.pattern)) found.push(`${file}: ${value.pattern}`)
    }
    parse(stripTypeScriptTypes(source), { ecmaVersion: 'latest', sourceType: 'module', onToken })
  }
  expect(found).toEqual([])
})
