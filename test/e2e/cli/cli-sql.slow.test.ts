import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'csv-parse/sync'
import { parquetReadObjects } from 'hyparquet'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { JobListing } from '../../../src/node/control.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { startShoal } from '../../support/cli/cli-process.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { KEYS, TerminalSession } from '../../support/cli/terminal-session.ts'
import { waitFor } from '../../support/wait-for.ts'
import { workbook } from '../../support/sql/workbooks.ts'

/** `shoal sql`, and SQL in the REPL. The mesh has one worker, so a query that outlives its interrupt holds up the next. */

const mesh = new CliMesh('sql')
const { cwd } = mesh
const SUMS = `select city, sum(amount)::integer as total from '/sales.csv' group by city order by total desc`
const ROWS = [
  { city: 'Oslo', total: 120 },
  { city: `L'Aquila, "IT"`, total: 7 },
  { city: null, total: 1 },
]
const ENDLESS = 'select max(hash(range)) from range(1000000000000000)'

beforeAll(async () => {
  await mesh.up('--peers', '1', '--workers', '1')
  writeFileSync(join(cwd, 'sales.csv'), `city,amount\nOslo,100\n"L'Aquila, ""IT""",7\nOslo,20\n,1\n`)
  await mesh.json('fs', 'put', 'sales.csv', '/sales.csv')
})
afterAll(() => mesh[Symbol.asyncDispose]())

async function sql(...args: string[]): Promise<string> {
  const ran = await mesh.run('sql', ...args)
  expect(ran.code, ran.stderr).toBe(0)
  return ran.stdout
}

async function isRunning(): Promise<boolean> {
  return (await mesh.json<JobListing[]>('jobs')).some(({ status }) => status === 'running')
}

test('CSV values beyond the type inference sample are checked in every block, and problems are reported', async () => {
  const usual = '1,10115,\n'.repeat(150_000)
  writeFileSync(join(cwd, 'late.csv'), `id,zip,refund\n${usual}${usual},,\n2,01067,9\nEnd of report\n`)
  await mesh.json('fs', 'put', 'late.csv', '/late.csv', '--partition-bytes', '1000000')
  const from = `from read_csv('/late.csv', skip_footer = 1)`
  const refused = await mesh.run('sql', `select max(zip) ${from}`)
  expect(refused.code).toBe(1)
  expect(refused.stderr).toMatch(/\/late.csv: column "zip" has 01067 in line 300003.*'VARCHAR'/)
  const late = await mesh.run('sql', `select max(refund) ${from}`)
  expect(late.code).toBe(1)
  expect(late.stderr).toMatch(/column "refund" is empty in the first records/)
  const typed = `from read_csv('/late.csv', skip_footer = 1, types = {'refund': 'DOUBLE'})`
  const read = await mesh.run(
    'sql',
    `select count(*) as n, max(refund)::int as r ${typed}`,
    '--format',
    'csv',
  )
  expect(read.stdout).toBe('n,r\n300001,9\n')
  expect(read.stderr).not.toMatch(/empty rows/)
})

test('a workbook in the mesh can be joined with a local one, and a column of mixed types gives a warning', async () => {
  const sheets = [
    {
      rows: [
        ['city', 'code'],
        ['Oslo', '007'],
        ['Rome', 7],
      ],
    },
    {
      name: 'Tax',
      rows: [
        ['city', 'rate'],
        ['Oslo', 0.25],
      ],
    },
  ]
  writeFileSync(join(cwd, 'book.xlsx'), workbook(sheets))
  await mesh.json('fs', 'put', 'book.xlsx', '/book.xlsx')
  const query = `from '/book.xlsx' join read_xlsx('file:book.xlsx', sheet = 'Tax') using (city)`
  const { stdout, stderr } = await mesh.run('sql', '--format', 'csv', query)
  expect(stdout).toBe('city,code,rate\nOslo,007,0.25\n')
  expect(stderr).toContain('/book.xlsx: column "code" has text in B2 and a number in B3')
})

test('table output right-aligns numbers, prints NULL, and escapes control characters', async () => {
  expect((await sql(SUMS)).split('\n')).toEqual([
    'city            total',
    'Oslo              120',
    `L'Aquila, "IT"      7`,
    'NULL                1',
    '',
  ])
  expect(await sql(`select chr(27) || '[2J' || chr(10) as "a\tb"`)).toBe('a\\tb\n\\x1b[2J\\n\n')
})

test('piped output has all rows, and --max-rows reports that it truncated the result', async () => {
  expect((await sql('from range(2500)')).match(/\w+/g)).toEqual([
    'range',
    ...Array.from({ length: 2500 }, (_, at) => String(at)),
  ])
  const { stdout, stderr } = await mesh.run('sql', 'from range(250)', '--max-rows', '2')
  expect(stdout.match(/\d+/g)).toEqual(['0', '1'])
  expect(stderr).toContain('only the first 2 rows')
})

test('JSON, JSON Lines, CSV and Parquet output can be read by standard parsers', async () => {
  expect(await mesh.json('sql', SUMS)).toEqual(ROWS)
  expect(await mesh.json('sql', `${SUMS} limit 0`)).toEqual([])
  expect(await sql(SUMS, '--format', 'jsonl')).toBe(ROWS.map(row => `${JSON.stringify(row)}\n`).join(''))
  expect(parse(await sql(SUMS, '--format', 'csv'), { columns: true, cast: true })).toEqual(
    ROWS.with(2, { city: '', total: 1 }),
  )
  const { stdoutBytes } = await mesh.runWithInput(SUMS, 'sql', '--format', 'parquet')
  expect(await parquetReadObjects({ file: new Uint8Array(stdoutBytes).buffer })).toEqual(ROWS)
  expect(await sql(`select 9007199254740993 as n, 'nan'::double as x`, '--format', 'jsonl')).toBe(
    '{"n":9007199254740993,"x":"NaN"}\n',
  )
})

test('--escape-formulas escapes spreadsheet formulas in CSV and TSV, printed or saved', async () => {
  const query = `select '=1+1' as "@a", -5 as b`
  expect(await sql(query, '--format', 'csv', '--escape-formulas')).toBe(`'@a,b\n'=1+1,-5\n`)
  const out = uniquePath('escaped')
  await sql(query, '--format', 'tsv', '--escape-formulas', '--out', out)
  expect((await mesh.run('fs', 'cat', `${out}/part-00000.csv`)).stdout).toBe(`'@a\tb\n'=1+1\t-5\n`)
})

test.for(['parquet', 'csv', 'jsonl'])(
  '--out infers %s from the file extension, and replaces output only with --overwrite',
  async ending => {
    const out = `${uniquePath('sums')}.${ending}`
    await sql('select 1', '--out', out)
    expect((await mesh.run('sql', SUMS, '--out', out)).stderr).toContain('ALREADY_EXISTS')
    await sql(SUMS, '--out', out, '--overwrite')
    expect(await mesh.json('sql', `from '${out}/*.${ending}' order by total desc`)).toEqual(ROWS)
  },
)

test('a query from a file binds --table and --value, and values are not interpreted as SQL', async () => {
  writeFileSync(
    join(cwd, 'city.sql'),
    '-- one city\r\nselect amount from sales\r\nwhere city = $city and amount > $least;\r\n',
  )
  const ask = (city: string) =>
    mesh.json(
      'sql',
      '-f',
      'city.sql',
      '--table',
      'sales=/sales.csv',
      '--value',
      `city=${city}`,
      '--value',
      'least=5',
    )
  expect(await ask(`L'Aquila, "IT"`)).toEqual([{ amount: 7 }])
  expect(await ask(`' or ''='`)).toEqual([])
})

test('--explain prints the plan without running the query, and --analyze reports its steps', async () => {
  expect(await sql(ENDLESS, '--explain')).toContain('whole')
  expect(await mesh.json('sql', SUMS, '--analyze')).toMatchObject([{ how: 'whole', parts: 1 }])
})

test.for([
  [`select 'é',\n  1 from '/sales.csv' order city`, 'city'],
  [`select 'é',\n  amont from '/sales.csv'`, 'amont'],
] as const)('the error of %j points at %s', async ([query, word]) => {
  const { code, stdout, stderr } = await mesh.run('sql', query)
  expect([code, stdout]).toEqual([1, ''])
  const [, line = '', indent = ''] = /^(.*)\n( *)\^/m.exec(stderr) ?? []
  expect(line, stderr).toContain(`'/sales.csv'`)
  expect(line.indexOf(word), stderr).toBe(indent.length)
})

test.for([
  [[' '], 'there is none'],
  [['report.sql'], '--file report.sql'],
  [[SUMS, '--file', 'a.sql'], 'not both'],
  [[SUMS, '--out', 'sums.csv'], '> sums.csv'],
  [[SUMS, '--format', 'csv', '--max-rows', '1'], 'LIMIT'],
  [[SUMS, '--escape-formulas'], '--format csv'],
  [[SUMS, '--value', 'Oslo'], 'NAME=VALUE'],
] as const)('invalid usage %# exits with 2 and gives a hint', async ([args, advice]) => {
  expect(await mesh.run('sql', ...args)).toMatchObject({ code: 2, stderr: expect.stringContaining(advice) })
})

test('Ctrl-C ends the command and its query', async () => {
  const command = startShoal(['sql', ENDLESS], { cwd })
  await waitFor('the query to run', isRunning)
  command.kill('SIGINT')
  expect(await command.ended).toMatchObject({ code: 130, stderr: 'interrupted\n' })
  expect(await mesh.json('sql', SUMS)).toEqual(ROWS)
})

test('the REPL runs single-line and multi-line .sql, lists tables, and survives errors and Ctrl-C', async () => {
  await using session = new TerminalSession(['repl'], { cwd, env: { SHOAL_HISTORY: join(cwd, 'history') } })
  await session.expect(/shoal> $/)
  for (const [line, answer] of [
    [`mesh.registerTable('sales', '/sales.csv')`, /shoal> $/],
    ['.tables', /city VARCHAR, amount BIGINT\s+shoal> $/],
    ['.sql selec 1', /SQL_INVALID[^]*shoal> $/],
    ['.sql', /sql> $/],
    ['select sum(amount)', /\| $/],
    ['from sales;', /128\s+1 row[^]*shoal> $/],
    ['.sql from range(1000)', /99\s+only the first 100 rows[^]*shoal> $/],
  ] as const) {
    session.type(line)
    await session.expect(answer)
  }
  session.type(`.sql ${ENDLESS}`)
  await waitFor('the query to run', isRunning)
  session.press(KEYS.ctrlC)
  await session.expect(/interrupted[^]*shoal> /)
  session.type('.sql select 6 * 7')
  await session.expect(/42\s+1 row/)
})

test('a script piped into the REPL can use .sql and .tables', async () => {
  const script = `mesh.registerTable('t', mesh.range(4).map(n => ({ n })))\n.tables\n.sql select count(*) c from t\n.sql\nselect max(n)::int m\nfrom t;\n1 + 1\n`
  expect(await mesh.runWithInput(script, 'repl')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/n DOUBLE\nc\n4\nm\n3\n2\n$/),
  })
})

test('a query is followed, cancelled and shown by its id', async () => {
  const text = `${ENDLESS} where range <> 31`
  const running = mesh.runWithInput('', 'sql', text)
  const id = await waitFor('the query is listed', async () => {
    const jobs = await mesh.json<JobListing[]>('jobs')
    return jobs.find(({ query }) => query?.text === text)?.query?.id
  })
  const followed = mesh.runWithInput('', 'job', id, '--follow')
  expect((await mesh.run('cancel', id)).stdout).toBe(`query ${id} is cancelled\n`)
  expect((await running).code).toBe(1)
  expect((await followed).stdout).toContain(`query ${id}  cancelled in `)
  expect(await mesh.json('job', id)).toMatchObject({
    jobId: id,
    status: 'cancelled',
    text,
    steps: [{ tasks: 1 }],
  })
  expect((await mesh.run('job', id, '--events')).stdout).toContain('"type":"job-ended"')
  expect((await mesh.run('jobs')).stdout).toMatch(new RegExp(`^${id} +cancelled .* where range <> 31: `, 'm'))
})
