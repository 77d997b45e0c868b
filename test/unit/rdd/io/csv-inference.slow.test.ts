import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { TextDecodingOptions } from '../../../../src/base/content/text-bytes.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** `csv()` and SQL share one inference, so they give the same rows for a file, however it was saved. */

const TYPED = { header: true, types: true } as const

/** What each reader gives: its rows, with numbers for bigints, and its warnings. Or else its error. */
async function readings(content: string | string[], options: object = {}) {
  const files = Object.fromEntries([content].flat().map((text, at) => [`/t/${at}.csv`, text]))
  const warnings: string[] = []
  await using mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  const outcomes = []
  for (const rows of [
    mesh.csv('/t', { ...TYPED, ...options }),
    mesh.read.csv('/t', { integers: 'number', ...options }),
  ])
    outcomes.push(await rows.collect().then(all => ({ rows: all, warnings: warnings.splice(0) }), String))
  return outcomes
}

const ofBoth = (outcome: unknown): unknown[] => [outcome, outcome]

async function expectRows(content: string | string[], rows: object[], options = {}): Promise<void> {
  expect(await readings(content, options)).toEqual(ofBoth({ rows, warnings: [] }))
}

async function expectRefusal(content: string, message: RegExp): Promise<void> {
  expect(await readings(content)).toEqual(ofBoth(expect.stringMatching(message)))
}

const HEADER = 'day,text,amount\n'
const RECORDS = '2026-01-15,coffee,-4.5\n2026-03-04,pay,1200.25\n'
const CLEAN = HEADER + RECORDS
const ROWS = [
  { day: new Date('2026-01-15'), text: 'coffee', amount: -4.5 },
  { day: new Date('2026-03-04'), text: 'pay', amount: 1200.25 },
]
const days = (first: string, second: string): string =>
  CLEAN.replace('2026-01-15', first).replace('2026-03-04', second)
const amounts = (first: string, second: string): string =>
  CLEAN.replaceAll(',', ';').replace('-4.5', first).replace('1200.25', second)
const column = (name: string, ...values: unknown[]): object[] => values.map(value => ({ [name]: value }))

test.each([
  ['a title', `Account\n${CLEAN}`],
  ['a title with another delimiter', `Account, June\n${CLEAN.replaceAll(',', ';')}`],
  ['a padded title', `Account,,\n,,\n${CLEAN}`],
  ['a title with quotes', `"Giro" account\n\n${CLEAN}`],
  ['a title of two lines', `"Giro\naccount",,\n${CLEAN}`],
  ['details above the header', `Account,0123\nBalance,"1,195.50"\n\n${CLEAN}`],
  ['comments', `# by day, text, amount\n# 2026\n${CLEAN}`],
  ['empty lines above the header', `\n\n${CLEAN}`],
  ['empty rows', `${HEADER},,\n${RECORDS},,\n, ,\n,`],
  ['a delimiter after each line', CLEAN.replaceAll('\n', ',,\r\n')],
  ['a delimiter after the header', `day,text,amount,\n${RECORDS}`],
  ['a delimiter after the records', HEADER + RECORDS.replaceAll('\n', ',\n')],
  ['spaces after delimiters', CLEAN.replaceAll(',', ', ').replace('pay', '"pay"')],
  ['aligned columns', CLEAN.replaceAll(',', '  | ')],
  ['decimal commas', amounts('-4,5', '1200,25')],
  ['points between thousands', amounts('-4,50', '1.200,25')],
  ['no-break spaces between thousands', amounts('-4,5', '1\u00a0200,25')],
  ['apostrophes between thousands', amounts('-4.5', "1'200.25")],
  ['commas between thousands', CLEAN.replace('1200.25', '"1,200.25"')],
  ['days first', days('15/01/2026', '04/03/2026')],
  ['months first', days('1/15/26', '3/4/26')],
  ['dates with dots', days('15.01.2026', '04.03.2026')],
  ['names of months', days('"January 15, 2026"', '"March 4, 2026"')],
  ['offsets without seconds', days('2026-01-15T02:00+02:00', '2026-03-03T19:00-05:00')],
  ['UTC without seconds', days('2026-01-15T00:00Z', '2026-03-04T00:00Z')],
  [
    'the order of its dates in another file',
    [`${HEADER}01/15/2026,coffee,-4.5\n`, 'day;text;amount\n03/04/2026;pay;1200,25\n'],
  ],
])('a file with %s gives the rows of the clean file', async (_what, content) => {
  await expectRows(content, ROWS)
})

test.each<[string, object[]]>([
  ['email\na@b.org\nc@d.org;e@f.org\n', column('email', 'a@b.org', 'c@d.org;e@f.org')],
  [
    'genres\nDrama|War\nAction|Crime\nComedy|Drama\n',
    column('genres', 'Drama|War', 'Action|Crime', 'Comedy|Drama'),
  ],
  ['price\n9,50\n7\n', column('price', 9.5, 7)],
  [
    "id,title\n1,'Round\n2,Heat\n3,Breakin'\n",
    [
      { id: 1, title: "'Round" },
      { id: 2, title: 'Heat' },
      { id: 3, title: "Breakin'" },
    ],
  ],
  ['#id,town\n1,Oslo\n', [{ '#id': 1, town: 'Oslo' }]],
  [
    'name,town\n\nAnn,Oslo\nBo,Rome\n',
    [
      { name: 'Ann', town: 'Oslo' },
      { name: 'Bo', town: 'Rome' },
    ],
  ],
  [
    'k,v\na,1.200\nb,9.500\n',
    [
      { k: 'a', v: 1.2 },
      { k: 'b', v: 9.5 },
    ],
  ],
  [
    'k,v\na,1.234\nb,950\n',
    [
      { k: 'a', v: 1.234 },
      { k: 'b', v: 950 },
    ],
  ],
  ['k;v\n0.5;1.200\n', [{ k: 0.5, v: 1.2 }]],
  [
    'firm,n\nBP,1\nEni,2\nTotal,4\n',
    [
      { firm: 'BP', n: 1 },
      { firm: 'Eni', n: 2 },
      { firm: 'Total', n: 4 },
    ],
  ],
  [
    'firm,n\nBP,4\nTotal,4\n',
    [
      { firm: 'BP', n: 4 },
      { firm: 'Total', n: 4 },
    ],
  ],
])('%j only resembles an untidy file', async (content, rows) => {
  await expectRows(content, rows)
})

test.each<[string, RegExp, object, number]>([
  [`${CLEAN}Total,,"1,195.75"\n`, /sums of the rows above.*skipFooter: 1/, { skipFooter: 1 }, 2],
  ['k;v\na;1,5\nb;2\nSubtotal;3,5\nc;1\nSumme;4,5\n', /skipFooter: 0/, { skipFooter: 0 }, 5],
  ['Staff\nname|town\nAnn|Oslo\n', /skip: 1/, { skip: 1 }, 1],
  ['tags\nred|round\nblue|flat\n', /delimiter: ','/, { delimiter: ',' }, 2],
  ['id\ttext\n1\t"Come in,\n2\tShe sat.\n3\tand stay."\n', /line 2: a quote.*quote: ''/, { quote: '' }, 3],
])('%j is refused with a remedy that works', async (content, message, remedy, length) => {
  await expectRefusal(content, message)
  expect(await readings(content, remedy)).toMatchObject(ofBoth({ rows: { length } }))
})

test.each([
  ['key,value\n\nname,demo\nwidth,3\nheight,4\n', 2, 3],
  ['#key,value\nname,demo\nwidth,3\n', 1, 2],
  ['id,,\nAnn,Lee,Rome\nBob,Ray,Oslo\n', 1, 2],
  ['id,name,,\n\nAnn,Lee,Rome,IT\nBob,Ray,Oslo,DK\n', 2, 2],
  ['sep=;\nid;;\nAnn;Lee;Rome\nBob;Ray;Oslo\n', 2, 2],
])('the header of %j is not dropped as a title', async (content, titleLines, length) => {
  const skip = content.startsWith('sep=') ? 1 : 0
  const message = new RegExp(`a title or the header.*skip: ${titleLines}.*skip: ${skip}`)
  await expectRefusal(content, message)
  const options = { header: true, delimiter: skip === 1 ? ';' : ',' }
  expect(await readings(content, options)).toEqual(ofBoth(expect.stringMatching(message)))
  expect(await readings(content, { skip })).toMatchObject(ofBoth({ rows: { length } }))
  expect(await readings(content, { skip: titleLines })).toMatchObject(
    ofBoth({ rows: { length: length - 1 } }),
  )
})

describe('a first line that is empty above all numbers', () => {
  const records = 'Ann,Oslo,1,2\nBo,Rome,3,4\n'

  test.each([
    ['name,city,,', {}, 2],
    ['name,city,,', { skip: 0 }, 2],
    ['Cy,Oslo,,', {}, 3],
    ['Cy,Bern,n/a,', {}, 3],
  ])('%j with %j leaves %i records', async (first, options, length) => {
    const [, frame] = await readings(`${first}\n${records}`, options)
    expect(frame).toMatchObject({ rows: { length } })
  })

  test.each(['Name,City,,', 'Cy,Bern,,'])('%j is refused until header decides', async first => {
    const read = async (options = {}) => (await readings(`${first}\n${records}`, options))[1]
    expect(await read()).toMatch(/a header that lacks names.*header: true.*header: false/)
    expect(await read({ header: true })).toMatchObject({ rows: { length: 2 } })
    expect(await read({ header: false })).toMatchObject({ rows: { length: 3 } })
  })
})

test('the name of a column tells versions from dates with dots', async () => {
  const row = { version: '10.11.12', appVersion: '2024.1.15', version_date: new Date('2012-11-10') }
  const content = 'version,appVersion,version_date\n10.11.12,2024.1.15,10.11.12\n'
  expect(await readings(content)).toMatchObject(ofBoth({ rows: [row] }))
  await expectRows('k,version\na,10.11.2012\n', [{ k: 'a', version: new Date('2012-11-10') }])
  await expectRows('k,version\na,10.11.12\n', [{ k: 'a', version: new Date('2012-11-10') }], {
    dateFormat: '%d.%m.%y',
  })
})

test.each(['Staff\n', 'Staff,,\n,,\n', '# staff\n'])(
  '%j is a title also above a table of only text',
  async title => {
    await expectRows(`${title}a,b,c\nAnn,Lee,Rome\n`, [{ a: 'Ann', b: 'Lee', c: 'Rome' }])
  },
)

describe('a column with commas or spaces between digits', () => {
  const fileOf = (delimiter: string, values: string[]): string =>
    `k${delimiter}v\n${values.map(value => `a${delimiter}"${value}"\n`).join('')}`
  const rowsOf = (values: unknown[]): object[] => values.map(v => ({ k: 'a', v }))

  test.each([
    [',', ['1,10', '1,1'], ',', [1.1, 1.1]],
    [',', ['1,10', '2,3'], ',', [1.1, 2.3]],
    [',', ['1,0', '1'], ',', [1, 1]],
    [';', ['2,2', '3,30', '3,3', '4,4'], ',', [2.2, 3.3, 3.3, 4.4]],
    [',', ['101,102,103', '104'], '.', [101_102_103, 104]],
    [',', ['1,2', '3,4'], ',', [1.2, 3.4]],
    [',', ['7,101,102', '8'], '.', [7_101_102, 8]],
    [',', ['5,17,230'], '.', [517_230]],
    [',', ['101 102', '103'], '.', [101_102, 103]],
  ])('stays text between %j if it may have lists: %j', async (delimiter, values, decimal, numbers) => {
    const content = fileOf(delimiter, values)
    const warnings = [expect.stringMatching(`may be a list or a number.*decimal: '[${decimal}]'`)]
    expect(await readings(content)).toEqual(ofBoth({ rows: rowsOf(values), warnings }))
    await expectRows(content, rowsOf(numbers), { decimal })
  })

  test.each([
    [',', ['9,50', '2,25', '7'], [9.5, 2.25, 7]],
    [',', ['9,5', '2,25', '7,0'], [9.5, 2.25, 7]],
    [',', ['1,10', '1,1', '1,05'], [1.1, 1.1, 1.05]],
    [';', ['1,2', '3,4'], [1.2, 3.4]],
    [',', ['1,234,567'], [1_234_567]],
    [';', ['9,50', '2,5'], [9.5, 2.5]],
    [',', ['331,449,281', '5,421,241'], [331_449_281, 5_421_241]],
    [',', ['250,000,000'], [250_000_000]],
  ])('has numbers between %j otherwise: %j', async (delimiter, values, numbers) => {
    await expectRows(fileOf(delimiter, values), rowsOf(numbers))
  })

  test('keeps its lists beside a column with decimal commas', async () => {
    const rows = [
      { price: 9.05, v: '1,10' },
      { price: 2.5, v: '1,1' },
    ]
    expect(await readings('price;v\n9,05;1,10\n2,50;1,1\n')).toMatchObject(ofBoth({ rows }))
  })
})

test.each([' b', '192.168.100.200'])('the lone value %j stays as it is', async v => {
  expect(await readings(`k;v\na;${v}\n`)).toMatchObject(ofBoth({ rows: [{ k: 'a', v }] }))
})

test('1.200 beside 950 stays text also between commas', async () => {
  const outcome = {
    rows: [{ v: '1.200' }, { v: '950' }],
    warnings: [expect.stringContaining('several readings')],
  }
  expect(await readings('k,v\na,1.200\nb,950\n')).toMatchObject(ofBoth(outcome))
})

test('options keep what inference leaves out', async () => {
  await expectRows(
    'k,v\n1,2\n,\n',
    [
      { k: 1, v: 2 },
      { k: null, v: null },
    ],
    { skipEmpty: false },
  )
  await expectRows('Sales,n\n\nk,v\n', [{ Sales: 'k', n: 'v' }], { skip: 0, header: true })
})

test.each([
  ['csv', 'name\nMüller\n'],
  ['jsonLines', '{"name":"Müller"}\n'],
] as const)('%s() refuses bytes that are not UTF-8, and both remedies work', async (reader, text) => {
  await using mesh = createLocal({ files: { '/t': Buffer.from(text, 'latin1') }, onWarning() {} })
  const read = (options: TextDecodingOptions) =>
    (reader === 'csv'
      ? mesh.csv('/t', { header: true, ...options })
      : mesh.jsonLines('/t', options)
    ).collect()
  await expect(read({})).rejects.toThrow(/encoding: 'windows-1252'.*strict: false/)
  expect(await read({ encoding: 'windows-1252' })).toEqual([{ name: 'Müller' }])
  expect(await read({ strict: false })).toEqual([{ name: 'M\ufffdller' }])
})

test('the only name of a saved header may have any delimiter', async () => {
  await using mesh = createLocal()
  for (const [at, name] of ['a,b', 'a;b', 'a|b', 'a\tb'].entries()) {
    const rows = [{ [name]: 'x' }]
    for (const [path, saved] of Object.entries({
      rdd: mesh.parallelize(rows, 1),
      df: mesh.parallelize(rows, 1).toDF(),
    })) {
      await saved.saveAsCsv(`/${path}${at}`, { header: true })
      expect(await mesh.csv(`/${path}${at}`, { header: true }).collect()).toEqual(rows)
      expect(await mesh.read.csv(`/${path}${at}`).collect()).toEqual(rows)
    }
  }
})

test.each([
  ['2026-01-15 10:00:00.000001', true, '2026-01-15T10:00:00.000001Z'],
  ['2026-01-15T12:00:00.123456789+02:00', true, '2026-01-15T10:00:00.123456789Z'],
  ['15.01.1960 10:00:00.1234', { at: 'date' }, '1960-01-15T10:00:00.123400Z'],
  ['15.01.2026', true, '2026-01-15T00:00:00.000Z'],
] as const)('csv() keeps all digits of %s for a save', async (text, types, saved) => {
  await using mesh = createLocal({ files: { '/t': `at\n${text}\n` } })
  await mesh.csv('/t', { header: true, types }).saveAsCsv('/saved')
  expect(await mesh.textFile('/saved').collect()).toEqual([saved])
})

describe('times with nanoseconds', () => {
  const [ZONED, PLAIN] = ['2026-01-05T10:00:00.123456389Z', '2026-01-05T10:00:00.123456389']

  test.each([
    [ZONED, 'TIMESTAMPTZ', /types = \{'?"?ts"?'?: 'TIMESTAMPTZ'\}\) accepts/],
    [PLAIN, 'TIMESTAMP', /has nanoseconds.*declare the column's type in the reader, or cast/],
  ])('such as %s are appended with the remedy of each error', async (text, type, message) => {
    await using mesh = createLocal({ files: { '/t.csv': `ts\n${text}\n` } })
    await mesh.execute(`create table t (ts ${type})`)
    await expect(mesh.execute(`insert into t from '/t.csv'`)).rejects.toThrow(message)
    await mesh.execute(`insert into t from read_csv('/t.csv', types = {ts: '${type}'})`)
    await expect(mesh.read.csv('/t.csv').saveAsTable('t', { mode: 'append' })).rejects.toThrow(/nanoseconds/)
    await mesh.read.csv('/t.csv', { types: { ts: type } }).saveAsTable('t', { mode: 'append' })
    const asText = `read_csv('/t.csv', types = {ts: 'VARCHAR'})`
    await expect(mesh.execute(`insert into t from ${asText}`)).rejects.toThrow(/has nanoseconds.*or cast/)
    await mesh.execute(`insert into t select ts::${type} from ${asText}`)
    const rdd = mesh.csv('/t.csv', TYPED)
    await expect(rdd.saveAsTable('t', { mode: 'append' })).rejects.toThrow(/dates: 'date'/)
    await mesh.csv('/t.csv', { ...TYPED, dates: 'date' }).saveAsTable('t', { mode: 'append' })
    const stored = mesh.sql('select microsecond(ts)::integer as us from t order by us')
    expect(await stored.collect()).toEqual(column('us', 123_000, 123_456, 123_456, 123_456))
  })

  test('are used as times with the remedy of each error', async () => {
    await using mesh = createLocal({ files: { '/t.csv': `ts\n${ZONED}\n` } })
    const year = (from: string, options = {}) => {
      const tables = { rdd: mesh.csv('/t.csv', { ...TYPED, ...options }) }
      return mesh.sql(`select year(ts)::integer as y from ${from}`, { tables }).collect()
    }
    expect(await mesh.read.csv('/t.csv').collect()).toEqual([{ ts: ZONED }])
    await expect(year(`'/t.csv'`)).rejects.toThrow(/nanoseconds.*'TIMESTAMPTZ'/)
    await expect(mesh.sql(`from '/t.csv' where ts < '2026-01-05 11:00'`).collect()).rejects.toThrow(
      /nanoseconds/,
    )
    expect(await year(`read_csv('/t.csv', types = {ts: 'TIMESTAMPTZ'})`)).toEqual([{ y: 2026 }])
    await expect(year('rdd')).rejects.toThrow(/dates: 'date'/)
    expect(await year('rdd', { dates: 'date' })).toEqual([{ y: 2026 }])
  })
})

test('csv() gives strings without types', async () => {
  await using mesh = createLocal({ files: { '/t': 'Sales\nk; v\n; 9,50\n' } })
  expect(await mesh.csv('/t', { header: true }).collect()).toEqual([{ k: '', v: '9,50' }])
})

test('SQL reads values in apostrophes, and a column with bare commas', async () => {
  await using mesh = createLocal({
    files: { '/a': "'k','v'\n'a,b','c'\n", '/b': 'note\nwell, yes\nno way\n' },
  })
  expect(await mesh.read.csv('/a').collect()).toEqual([{ k: 'a,b', v: 'c' }])
  expect(await mesh.read.csv('/b').collect()).toEqual(column('note', 'well, yes', 'no way'))
})

test.each([
  ['03/04/2026', { dateFormat: '%m/%d/%Y' }, new Date('2026-03-04')],
  ['1.200', { decimal: ',' }, 1200],
])('%s stays text, unless an option names its form', async (text, option, value) => {
  const content = `k;v\na;${text}\n`
  const warnings = [expect.stringContaining('several readings')]
  expect(await readings(content)).toEqual(ofBoth({ rows: [{ k: 'a', v: text }], warnings }))
  await expectRows(content, [{ k: 'a', v: value }], option)
})

describe('a saved table', () => {
  const unit = fc.constantFrom(
    'a',
    'é',
    ' ',
    ',',
    ';',
    '|',
    '\t',
    '"',
    "'",
    '\\',
    '#',
    '\n',
    '\r',
    '\r\n',
    'Total',
  )
  const text = fc.option(fc.string({ unit, minLength: 1, maxLength: 4 }), { freq: 4 })
  const tables = fc
    .integer({ min: 1, max: 3 })
    .chain(width =>
      fc.array(fc.array(text, { minLength: width, maxLength: width }), { minLength: 1, maxLength: 5 }),
    )
    .map(rows => rows.map(values => Object.fromEntries(values.map((value, at) => [`c${at}`, value]))))

  test.each(['an RDD', 'a DataFrame'])(
    'of %s is read back from CSV and JSON Lines by both readers',
    async writer => {
      await using mesh = createLocal({ onWarning() {} })
      let count = 0
      const readsBack = async (rows: Record<string, string | null>[]): Promise<void> => {
        const [csv, json] = [`/${count++}`, `/${count++}`]
        const rdd = mesh.parallelize(rows, 1)
        const saved = writer === 'an RDD' ? rdd : rdd.toDF()
        await saved.saveAsCsv(csv, { header: true })
        await saved.saveAsJsonLines(json)
        const withEmptyTexts = rows.map(row =>
          Object.fromEntries(Object.entries(row).map(([name, value]) => [name, value ?? ''])),
        )
        expect(await mesh.csv(csv, { header: true }).collect()).toEqual(withEmptyTexts)
        expect(await mesh.read.csv(csv).collect()).toEqual(rows)
        expect(await mesh.jsonLines(json).collect()).toEqual(rows)
        expect(await mesh.read.json(json).collect()).toEqual(rows)
      }
      await fc.assert(fc.asyncProperty(tables, readsBack), { seed: 7, numRuns: 40 })
    },
  )
})
