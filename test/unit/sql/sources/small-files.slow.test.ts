import { readFile } from 'node:fs/promises'
import { gzipSync } from 'node:zlib'
import { expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { JOINED } from '../../../../src/sql/sources/files/joined-files.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { runs } from '../../../support/seeds.ts'
import { createLocal } from '../../../../src/sql/index.ts'

type Content = string | Uint8Array
type Files = Content[] | Record<string, Content>

/** The result and warnings of a query, and how many inputs and CSV readers DuckDB had in its tasks. */
async function outcomeOf(given: Files, sql: string, tuning = {}) {
  const files = Array.isArray(given)
    ? Object.fromEntries(given.map((content, index) => [`/t/${String(index).padStart(4, '0')}`, content]))
    : given
  const warnings: string[] = []
  using run = vi.spyOn(Database.prototype, 'runLater')
  const result = await createLocal({ files, onWarning: text => warnings.push(text) })
    .sql(sql, { tuning, asText: true })
    .collect()
    .catch((error: Error) => error.message)
  const views = run.mock.calls.map(([text]) => text).filter(text => text.includes('TEMP VIEW'))
  const count = (text: string): number => views.join().split(text).length - 1
  return { result, warnings: warnings.sort(), inputs: count(`.data'`), readers: count('read_csv(') }
}

/** The outcome of a query when small files are not concatenated. */
async function outcomeApart(...query: Parameters<typeof outcomeOf>) {
  using _none = vi.spyOn(JOINED, 'fileBytes', 'get').mockReturnValue(-1)
  const { result, warnings } = await outcomeOf(...query)
  return { result, warnings }
}

async function compared(files: Files, sql = `from '/t'`, tuning = {}) {
  const joined = await outcomeOf(files, sql, tuning)
  expect(joined, sql).toEqual({ ...joined, ...(await outcomeApart(files, sql, tuning)) })
  return joined
}

const CSV = 'town,n\nOslo,2\n'
const JSONL = '{"town":"Oslo","n":2}\n'
/** More files than are sampled. */
const among = (usual: string, odd: Content): Content[] =>
  Array.from({ length: 40 }, (_, index) => (index === 34 ? odd : usual))
const SAMPLED = `read_csv('/t', sample_size = 2)`

test.each<[string, Files, number, number, string?]>([
  ['no final newline', [CSV.trim(), CSV.trim(), 'town,n\nRome,'], 3, 1],
  [
    'byte-order marks, CRLF and gzip',
    [`\ufeff${CSV}`, CSV.replaceAll('\n', '\r\n'), gzipSync(CSV), `${CSV}  \n`],
    4,
    1,
  ],
  ['UTF-16', [CSV, Buffer.from(`\ufeff${CSV}`, 'utf16le')], 2, 1],
  ['only a header', [CSV, 'town,n\n', CSV, 'town,n', '', CSV], 3, 3],
  ['different headers and dialects', [CSV, CSV, 'n;town\n3;Rome\n', 'n;town\n4;Bern\n', CSV], 5, 3],
  ['different types', [CSV, 'town,n\nRome,1.5\n', 'town,n\nBern,007\n'], 3, 1],
  ['a title', [`Towns\n${CSV}`, `Towns\n${CSV}`], 2, 1],
  ['no header', ['1,2\n3,4', '5,6\n'], 3, 1],
  ['quoted line ends', ['town,n\n"a\n""b"",",1\n', 'town,n\n"c",2'], 2, 1],
  ['a header of two lines', ['n,"to\nwn"\n2,Oslo\n', 'n,"to\nwn"\n3,Rome\n'], 2, 2],
  ['footers', [`${CSV}Total,2\n`, `${CSV}Total,2`], 2, 1, `from read_csv('/t', skip_footer = 1)`],
  [
    'a long text in gzip',
    [CSV, gzipSync(CSV + 'Rome,3\n'.repeat(160_000)), CSV],
    2,
    3,
    `select distinct * from '/t' order by 1`,
  ],
  ['JSON lines', [JSONL.trim(), `\ufeff${JSONL}`, `${JSONL}\n`], 3, 1],
  [
    'a truncated JSON record',
    [JSONL, `${JSONL}{"town":`, JSONL, JSONL],
    4,
    3,
    `from read_json('/t', ignore_errors = true) where n = 2`,
  ],
  ['JSON arrays', [`[\n${JSONL}]`, `[\n${JSONL}]`], 2, 2],
  ['a filename column', [CSV, CSV], 2, 2, `from read_csv('/t', filename = true)`],
  ['an unused filename column', [CSV, CSV], 2, 1, `select n from read_csv('/t', filename = true)`],
  ['partition folders', { '/t/y=1/a': CSV, '/t/y=1/b': CSV, '/t/y=2/a': CSV, '/t/y=2/b': CSV }, 4, 2],
  [
    'two references in one query',
    [CSV, CSV],
    4,
    3,
    `select a.n, b.filename from '/t' a, read_csv('/t', filename = true) b order by 2`,
  ],
])(
  'small files with %s return the same rows whether or not they are concatenated',
  async (_what, files, rows, inputs, sql) => {
    const outcome = await compared(files, sql)
    expect(outcome.result).toHaveLength(rows)
    expect(outcome.inputs).toBe(inputs)
  },
)

test.each<[string, Files, string, RegExp]>([
  [
    'a record with too many fields',
    among(CSV, `${CSV}Rome,3,4\n`),
    `select count(*) from ${SAMPLED}`,
    /Line: 3/,
  ],
  ['a text among numbers', among(CSV, `${CSV}Rome,many\n`), `from ${SAMPLED}`, /Line: 3.*"many"/],
  ['a fraction', among(CSV, `${CSV}Rome,1.5\n`), `select sum(n) from ${SAMPLED}`, /1.5 in line 3/],
  ['an open quote', among(CSV, `${CSV}"Rome,3\n`).with(36, `${CSV}Bern",4\n`), `from ${SAMPLED}`, /quote/],
  [
    'a record that contains the text of another error',
    among(CSV, `${CSV}a value does not fit its column,3,4\n`),
    `select sum(n) from ${SAMPLED}`,
    /Line: 3/,
  ],
  ['totals', among(CSV, `${CSV}Rome,3\nTotal,5`), `from ${SAMPLED}`, /skip_footer = 1/],
  ['Latin-1', among(CSV, Buffer.from(`${CSV}Köln,3\n`, 'latin1')), `from ${SAMPLED}`, /UTF-8/],
  ['broken JSON', among(JSONL, `${JSONL}{"town":}`), `select sum(n) from '/t'`, /Malformed JSON/],
  ['broken JSON with all columns selected', among(JSONL, `${JSONL}{"town":}`), `from '/t'`, /Malformed JSON/],
  ['a new key', among(JSONL, '{"town":"Rome","size":3}'), `from '/t'`, /key "size"/],
  ['a new field', among('{"a":{"b":1},"c":1}', '{"a":{"d":1},"c":1}'), `select a from '/t'`, /key "a.d"/],
  ['a number in an empty column', among('town,n\nOslo,\n', CSV), `from ${SAMPLED}`, /is empty in the first/],
  ['a boolean among fractions', among('{"n":1.5}', '{"n":true}'), `from '/t'`, /has true/],
])('the error for %s names the right file among concatenated files', async (_what, files, sql, error) => {
  const { result } = await compared(files, sql)
  expect(result).toMatch(/^\/t\/0034: /)
  expect(result).toMatch(error)
})

test('a warning names the right file among concatenated files', async () => {
  const { warnings } = await compared(among('{"a":null,"c":1}', '{"a":[1],"c":1}'), `from '/t'`)
  expect(warnings).toContainEqual(expect.stringMatching(/^\/t\/0034: /))
})

test.each([
  ['"Rome,3\nBern,4\n', 0],
  ['Rome, "3""\n', 0],
  [`"Rome,3\n${'Bern,4\n'.repeat(10_000)}`, 10_000],
])('an unterminated quote fails the query also when there are many inputs (%#)', async (end, records) => {
  const usual = CSV + 'Oslo,2\n'.repeat(records + 2_000)
  const { result } = await compared([usual, usual, usual + end, usual], `select count(*) from ${SAMPLED}`)
  expect(result).toMatch(/^\/t\/0002: .*unterminated quote/)
})

test('the first column name in a header may span two lines', async () => {
  const { result } = await compared(['"to\nwn",n\nOslo,2\n', '"to\nwn",n\nRome,3\n'])
  expect(result).toEqual([
    { 'to\nwn': 'Oslo', n: '2' },
    { 'to\nwn': 'Rome', n: '3' },
  ])
})

test('an unterminated quote is reported after one in a filtered-out file, and with parallel = false', async () => {
  const usual = CSV + 'Oslo,2\n'.repeat(2_000)
  const open = `${usual}"Rome,3\nBern,4\n`
  const filtered = await outcomeOf(
    [usual, open, usual, open, usual, usual],
    `select count(*) from read_csv('/t', sample_size = 2, filename = true) where filename <> '/t/0001'`,
  )
  expect(filtered.result).toMatch(/^\/t\/0003: .*unterminated quote/)
  const sequential = `select count(*)::int n from read_csv('/t', sample_size = 2, parallel = false, null_padding = true)`
  expect((await outcomeOf([usual, open], sequential)).result).toMatch(/^\/t\/0001: .*unterminated quote/)
  expect((await outcomeOf([usual, `${usual}"Rome\n",3\nBern\n`], sequential)).result).toEqual([{ n: '4004' }])
})

test('standalone and concatenated files share one reader', async () => {
  const content = CSV + 'Oslo,2\n'.repeat(30)
  const paths = [1, 2, 3, 4, 5, 6].flatMap(day =>
    day % 2 === 0 ? [`/t/day=${day}/a`] : [`/t/day=${day}/a`, `/t/day=${day}/b`],
  )
  const files = Object.fromEntries(paths.map(path => [path, content]))
  expect(await compared(files, `select sum(day * n) from '/t'`)).toMatchObject({ inputs: 6, readers: 1 })
})

test('concatenated Parquet files keep their statistics, Bloom filters and nested columns', async () => {
  await using duck = await Duck.open()
  const files: Content[] = []
  for (const [first, rows, type] of [
    [0, 50, 'int'],
    [50, 0, 'int'],
    [50, 5_000, 'int'],
    [6_000, 70, 'int'],
    [7_000, 9, 'bigint'],
  ] as const) {
    const path = duck.newPath('.parquet')
    await duck.query(
      `copy (select (${first} + i // 9)::${type} n, 'town ${first} ' || i % 3 town, [{a: i % 2}] l from range(${rows}) t(i)) to '${path}' (row_group_size 2048)`,
    )
    files.push(await readFile(path))
  }
  expect(await compared(files)).toMatchObject({ result: { length: 5_129 }, inputs: 2 })
  expect((await compared(files, `from '/t' where town = 'town 6000 1' and n > 6003`)).result).toHaveLength(11)
  await compared(files, `from read_parquet('/t', file_row_number = true) where file_row_number = 3`)
  // The row groups of one file go to several tasks.
  await compared(files, `select town, sum(n) from '/t' group by 1 order by 1`, { wholeBytes: 0, parts: 4 })
})

const CELLS = ['1', '22', '', 'x', '1.5', '"q"', '"a,b"', '"a\nb"', '"a""b"', '""', ' ']
const ODD_CELLS = [
  '"',
  ' "a',
  'a"',
  '5" pipe',
  '"a\r\nb"',
  '"a\\"b"',
  '"a" ',
  '#',
  '\ufeff',
  '\n',
  '1,2',
  'Total',
]
const OPTIONS = [
  '',
  'ignore_errors = true',
  'null_padding = true',
  'header = false',
  'all_varchar = true',
  `escape = '\\'`,
  `comment = '#'`,
  `quote = ''`,
  'skip = 1',
  'skip_footer = 1',
  'strict_mode = false',
]

test(
  'random CSV files give the same result whether or not they are concatenated',
  { timeout: 170_000 },
  async () => {
    for (let seed = 0; seed < runs(3, 300); seed++) {
      const dice = new Dice(seed)
      const width = dice.one(1, 2, 3)
      const head =
        dice.one('', '', '', 'Title\n', '\n', 'Title\n\n') +
        dice.one(
          `${['a', 'b', 'c'].slice(0, width).join()}\n`,
          `${['"a"', 'b', 'c'].slice(0, width).join()}\n`,
          '',
        )
      const cell = (): string => dice.one(...(dice.chance(0.04) ? ODD_CELLS : CELLS))
      const record = (): string => Array.from({ length: width }, cell).join()
      const file = (): string =>
        head +
        Array.from({ length: dice.one(0, 1, 2, 3) }, record).join('\n') +
        dice.one('\n', '\n', '', '\n\n', '\r\n')
      const first = head + `${['x', '1', '"q"'].slice(0, width).join()}\n`.repeat(5)
      // The sample leaves out every second file.
      const files = Array.from({ length: 40 }, (_, index) =>
        index % 2 === 0 && index > 0 && dice.chance(0.4) ? file() : first,
      )
      const options = [
        `'/t'`,
        'sample_size = 2',
        dice.one(...OPTIONS),
        dice.chance(0.6) && `auto_type_candidates = ['VARCHAR']`,
      ]
      const sql = `from read_csv(${options.filter(Boolean).join()})`
      const { result, warnings } = await outcomeOf(files, sql)
      // If several files are malformed, the error may name any of them.
      const isBlamed = typeof result === 'string' && result.startsWith('/t/')
      expect(await outcomeApart(files, sql), `seed ${seed}: ${sql}`).toMatchObject(
        isBlamed ? { result: expect.stringMatching(/^\/t\//) } : { result, warnings },
      )
    }
  },
)
