import { readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { withPlainLineEnds } from '../../../../src/sql/sources/files/clean-text.ts'
import { assignSplits } from '../../../../src/sql/planner/steps/scan-assignment.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const tuning = { wholeBytes: 0, parts: 3 }
const CSV = 'town,n\nKöln,1\nOslo,2\n'
const JSONL = '{"town":"Köln","n":1}\n{"town":"Oslo","n":2}\n'
const ROWS = [
  { town: 'Köln', n: 1 },
  { town: 'Oslo', n: 2 },
]

function read(contents, sql = `from '/t'`) {
  const files = Object.fromEntries(contents.map((content, index) => [`/t/${index}`, content]))
  return createLocal({ files, onWarning() {} })
    .sql(sql, { tuning, integers: 'number' })
    .collect()
}

async function parquetOf(sql, options = '') {
  await using duck = await Duck.open()
  const path = duck.newPath('.parquet')
  await duck.query(`copy (${sql}) to '${path}' ${options}`)
  return await readFile(path)
}

test.each([
  ['a byte-order mark and no final newline', [`\ufeff${CSV.trim()}`]],
  [
    'UTF-16 with tabs',
    [Buffer.from(`\ufeff${CSV.replaceAll(',', '\t').replaceAll('\n', '\r\n')}`, 'utf16le')],
  ],
  ['mixed line ends and empty lines', ['town,n\r\nKöln,1\n\nOslo,2\r\r\n']],
  ['concatenated gzip members', [Buffer.concat([gzipSync(CSV.slice(0, 9)), gzipSync(CSV.slice(9))])]],
  ['spaces at the end', [`${CSV}  \n `]],
  ["Excel's sep= line", [`sep=;\n${CSV.replaceAll(',', ';')}`]],
  ['leading comments', [`# towns, all, of them\n# 2024\n${CSV}`]],
  ['a title', [`Towns of 2024\n${CSV}`]],
  [
    'two dialects, a header-only file and an empty file',
    ['town,n\n', 'town,n\nKöln,1', '', 'n;town\n2;Oslo\n'],
  ],
  ['an explicit encoding', [Buffer.from(CSV, 'latin1')], `from read_csv('/t', encoding = 'windows-1252')`],
  [
    'explicit columns',
    ['Köln|1\n', 'Oslo|2\n'],
    `from read_csv('/t', header = false, delim := '|', columns = {town: 'text', n: 'int'})`,
  ],
  [
    'JSON lines in zstd and a byte-order mark',
    [zstdCompressSync(`\ufeff${JSONL.replaceAll('\n', '\r\n\r\n')}`)],
  ],
  ['a JSON array', [JSON.stringify(ROWS, null, 2)]],
  ['a JSON object in each file', ROWS.map(row => JSON.stringify(row, null, 2))],
])('input with %s returns the same rows as a clean file', async (_form, contents, sql) => {
  expect(await read(contents, sql)).toEqual(ROWS)
})

const LONG = `town,n\n${'Oslo,2\n'.repeat(6_000)}`
const SAMPLED = `select sum(n) as n, min(town) as town from read_csv('/t', sample_size = 100)`

test.each([
  ['Latin-1', [Buffer.from(CSV, 'latin1')], /^\/t\/0: .*encoding = /],
  ['xz', [Buffer.from('fd377a585a000000', 'hex')], /xz -dc/],
  ['a last record with too many fields', ['a,b\n1,2\n3,4,5\n'], /Line: 3/],
  ['a middle record with too many fields', ['a,b\n1,2\n3,4,5\n6,7\n'], /Line: 3/],
  ['a file that lacks a column', [CSV, 'town\nRome\n'], /^\/t\/1: .*"n".*union_by_name/],
  ['a text after the sample', [LONG, `${LONG}Rome,many\n`], /^\/t\/1: .*Line: 6002.*"many"/, SAMPLED],
  ['a fraction after the sample', [`${LONG}Rome,1.5\n`], /^\/t\/0: column "n" has 1.5/, SAMPLED],
  ['a line that is not JSON', [`${JSONL}{"town":\n`], /^\/t\/0: .*JSON/],
  ['a record that may be a comment', ['tag,n\na,1\n#b,2\n# c\nd,4\n'], /comment = '#'/],
  [
    'a key after the sample',
    [`${JSONL.repeat(2_000)}{"late":1}`],
    /key "late"/,
    `from read_json('/t', sample_size = 9)`,
  ],
  ['a pair of keys that differ only in case', ['{"id":1,"ID":2}\n'], /key "ID"/],
  [
    'a nested key after the sample',
    [`${'{"a":[{"b":1}]}\n'.repeat(4_000)}{"a":[{"c":1}]}`],
    /key "a.c"/,
    `from read_json('/t', sample_size = 9)`,
  ],
  ['a truncated Parquet file', ['PAR1 and no more'], /truncated/],
  ['an empty file', [''], /empty/],
])('%s is rejected with an error that explains why', async (_form, contents, message, sql) => {
  await expect(read(contents, sql)).rejects.toMatchObject({
    code: 'BAD_CONTENT',
    message: expect.stringMatching(message),
  })
})

test('the options that error messages suggest resolve the errors', async () => {
  expect(await read([`${LONG}Rome,1.5\n`], SAMPLED.replace('100', '-1'))).toMatchObject([{ n: 12_001.5 }])
  expect(
    await read([`${LONG}Rome,1.5\n`], SAMPLED.replace('100', `100, types = {'n': 'DOUBLE'}`)),
  ).toMatchObject([{ n: 12_001.5 }])
  expect(await read(['a,b\n1,2\n3\n'], `from read_csv('/t', null_padding = true)`)).toEqual([
    { a: 1, b: 2 },
    { a: 3, b: null },
  ])
  expect(await read([`${CSV}Rome,3,4\n`], `from read_csv('/t', ignore_errors = true)`)).toEqual(ROWS)
})

test('the first quote may come after the sample', async () => {
  expect(await read([`${LONG}"A, ""b""\r\nc",1\n`], SAMPLED)).toEqual([{ n: 12_001, town: 'A, "b"\r\nc' }])
})

test('dates in CSV and JSON are parsed with the detected format', async () => {
  const day = new Date('2024-03-13')
  expect(await read(['day,n\n13/03/2024,1\n'])).toEqual([{ day, n: 1 }])
  expect(await read(['{"a":"2024-03-13","b":"2024-03-13T00:00:00Z","c":"13-03-2024"}\n'])).toEqual([
    { a: day, b: day, c: day },
  ])
})

test('line endings are normalized the same way wherever chunks are split', async () => {
  const text = Buffer.from('a\r\n"b\r\n""\r",5" c\r\r\nd\r')
  for (let at = 0; at <= text.length; at++)
    expect(String(await buffer(withPlainLineEnds([text.subarray(0, at), text.subarray(at)])))).toBe(
      'a\n"b\r\n""\r",5" c\n\nd\n',
    )
})

test('the row groups of one Parquet file are split among tasks', async () => {
  const file = await parquetOf(
    `select {a: [range], b: 'x'} as nested, range as id, 'k' || range % 5 as k from range(10000)`,
    '(row_group_size 2048)',
  )
  const table = createLocal({ files: { '/t': file } }).sql(
    `select count(*) as n, max(nested.a[1]) as last from '/t' where k = 'k3'`,
    { tuning },
  )
  expect(await table.collect()).toEqual([{ n: 2_000n, last: 9_998n }])
  expect(await table.explain()).toMatch(/3 tasks/)
  expect(
    await read(
      [file],
      `select count(*) as n from read_parquet('/t', file_row_number = true) where id = file_row_number`,
    ),
  ).toEqual([{ n: 10_000 }])
})

test('row groups with overlapping key ranges are not partitioned by range', async () => {
  const file = await parquetOf(
    'select range % 2048 + range // 2048 as k from range(30000)',
    '(row_group_size 2048)',
  )
  const table = createLocal({ files: { '/t': file } }).sql(`select k from '/t' group by k`, {
    tuning: { ...tuning, parts: 2 },
  })
  expect(await table.explain()).toMatch(/^1. \[.*] in place/)
})

test('files with different types and columns are merged without losing values', async () => {
  const files = [await parquetOf('select 1 as n'), await parquetOf(`select 'x' as more, 1.5::double as N`)]
  expect(await read(files)).toEqual([
    { n: 1, more: null },
    { n: 1.5, more: 'x' },
  ])
  expect(await read(files, `from read_parquet('/t', union_by_name = true, filename = true)`)).toEqual([
    { n: 1, more: null, filename: '/t/0' },
    { n: 1.5, more: 'x', filename: '/t/1' },
  ])
})

test('partition folders become columns, and filters on them prune files', async () => {
  const mesh = createLocal({
    files: { "/t/year=2024/by=o'x/a.csv": CSV, '/t/year=2025/by=a%2Fb/a.csv': CSV },
  })
  expect(await mesh.sql(`select distinct year, "by" from '/t' order by 1`).collect()).toEqual([
    { year: 2024n, by: "o'x" },
    { year: 2025n, by: 'a/b' },
  ])
  const late = mesh.sql(`select year from read_csv('/t', hive_types = {year: INTEGER}) where year > 2024`, {
    tuning,
  })
  expect(await late.collect()).toEqual([{ year: 2025 }, { year: 2025 }])
  expect(await late.getNumPartitions()).toBe(1)
})

test.each([true, false])('the splits of each scan task are on one peer (in order: %s)', keepsOrder => {
  const peers = 'abcdef'.split('')
  const splits = Array.from({ length: 60 }, (_, at) => ({
    file: 0,
    start: at,
    end: at + 1,
    blockId: `${at}`,
    holders: [peers[at % 6], peers[(at + 1) % 6]],
  }))
  const { splits: shares } = assignSplits(splits, 12, new Map(peers.map(peer => [peer, 2])), keepsOrder)
  for (const share of shares)
    expect(peers.some(peer => share.every(({ holders }) => holders.includes(peer)))).toBe(true)
  expect(keepsOrder ? shares.flat() : shares.flat().sort((a, b) => a.start - b.start)).toEqual(splits)
  expect(shares).toHaveLength(keepsOrder ? 36 : 12)
})

test('a record of several megabytes fails with a short error, unless max_line_size allows it', async () => {
  const long = [`a,b\n1,${'x'.repeat(2_100_000)}\n`]
  await expect(read(long)).rejects.toThrow(/^.{100,400}max_line_size = 16_000_000\)$/)
  expect(await read(long, `select len(b) as n from read_csv('/t', max_line_size = 16_000_000)`)).toEqual([
    { n: 2_100_000 },
  ])
})
