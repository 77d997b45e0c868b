import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import type { CsvOptions } from '../../../../src/rdd/io/formats/csv/csv-options.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** A value is read as written, or a message names the file, the column and the option that fixes it. */

function local(contents: readonly (string | Buffer)[]) {
  const warnings: string[] = []
  const files = Object.fromEntries(contents.map((text, i) => [`/t/${String(i).padStart(3, '0')}`, text]))
  return { mesh: createLocal({ files, onWarning: text => warnings.push(text) }), warnings }
}

async function read(contents: string | Buffer | string[], options: CsvOptions = {}) {
  const { mesh, warnings } = local(Array.isArray(contents) ? contents : [contents])
  const rows: Record<string, unknown>[] = await mesh
    .csv('/t', { types: true, ...options, header: true })
    .collect()
  return { rows, warnings }
}

/** The warnings, or the error. */
async function messagesOf(contents: string | string[], options?: CsvOptions): Promise<string> {
  return await read(contents, options).then(({ warnings }) => warnings.join('\n'), String)
}

const TABLE = [
  ['id', 'zip', 'day', 'amount', 'pieces', 'paid', 'note'],
  ['1', '01067', '2025-03-25', '1234.5', '1200', 'true', 'first'],
  ['2', '10115', '2025-04-01', '-9.25', '950', 'false', ''],
  ['3', '80331', '', '', '3', 'true', 'gift'],
  ['4', '20095', '2024-12-31', '0.5', '15000', 'false', 'late'],
]
const ROWS = [
  {
    id: 1,
    zip: '01067',
    day: new Date('2025-03-25'),
    amount: 1234.5,
    pieces: 1200,
    paid: true,
    note: 'first',
  },
  { id: 2, zip: '10115', day: new Date('2025-04-01'), amount: -9.25, pieces: 950, paid: false, note: '' },
  { id: 3, zip: '80331', day: null, amount: null, pieces: 3, paid: true, note: 'gift' },
  {
    id: 4,
    zip: '20095',
    day: new Date('2024-12-31'),
    amount: 0.5,
    pieces: 15_000,
    paid: false,
    note: 'late',
  },
]

/** The table with other values in some columns. */
function csv(delimiter = ',', columns: Record<string, string[]> = {}): string {
  const cell = (text: string): string => (text.includes(delimiter) ? `"${text}"` : text)
  const lines = TABLE.map((values, row) =>
    values.map((value, i) => cell(columns[TABLE[0]![i]!]?.[row - 1] ?? value)),
  )
  return lines.map(values => `${values.join(delimiter)}\n`).join('')
}

const CLEAN = csv()
const many = (line: string): string => `${line}\n`.repeat(300_000 / line.length)
const days = (...day: string[]): string => csv(',', { day: day.toSpliced(2, 0, '') })
const amounts = (...amount: string[]): string => csv(',', { amount: amount.toSpliced(2, 0, '') })

describe('real-world CSV files', () => {
  test.for([
    ['the clean file', CLEAN],
    ['tabs', csv('\t')],
    ['semicolons', csv(';')],
    ['a line that names the delimiter', `\ufeffsep=|\r\n${csv('|')}`],
    ['empty lines, and lines of spaces', CLEAN.replace('\n2', '\n\n  \n2')],
    ['carriage returns', CLEAN.replaceAll('\n', '\r')],
    ['a title with a quote', `# "Sales\n\n${CLEAN}`],
    ['a title below sep=', `sep=;\nSales;;;;;;\n${csv(';')}`],
    ['decimal commas', amounts('1234,5', '-9,25', '0,5')],
    [
      'dots as thousands separators',
      csv(';', { amount: ['1.234,5', '-9,25', '', '0,5'], pieces: ['1.200', '950', '3', '15.000'] }),
    ],
    ['short years', days('25.03.25', '01.04.25', '31.12.24')],
    ['names of months', days('25 Mar 2025', '1 April 2025', '31 Dec 2024')],
  ] as const)('%s: the rows are read without a warning', async ([, text]) => {
    expect(await read(text)).toEqual({ rows: ROWS, warnings: [] })
    expect(await read(gzipSync(text))).toEqual({ rows: ROWS, warnings: [] })
  })

  const asNumber = { types: { amount: 'number' }, infer: true } as const
  const AS_NUMBER = `"amount".*{ types: { amount: 'number' }, infer: true }`
  test.for<[string, string, string, CsvOptions]>([
    ['a total', `${CLEAN}Total,,,1225.75,17153,,\n`, 'skipFooter: 1', { skipFooter: 1 }],
    ['a footnote', `${CLEAN}Source: shop\n,,,,,,\n`, 'line 6.*skipFooter', { skipFooter: 1 }],
    ['a padded number', amounts('1234.5', ' -9.25', '0.5'), '"amount".*trim: true', { trim: true }],
    ['brackets and signs', amounts('+1234.5', '(9.25)', '.5'), AS_NUMBER, asNumber],
    ['other minus signs and digits', amounts('１２３４．５', '−9.25', '0.5'), AS_NUMBER, asNumber],
    [
      'n/a',
      csv(',', { amount: ['1234.5', '-9.25', 'n/a'] }),
      '"amount".*nullValues: \\["n/a"]',
      { nullValues: ['n/a'] },
    ],
    [
      'serial numbers',
      days('45741', '45748', '45657'),
      `"day".*dateFormat: 'excel'`,
      { types: { day: 'date' }, infer: true, dateFormat: 'excel' },
    ],
  ])(
    '%s: a warning or error names the option that reads the file correctly',
    async ([, text, message, options]) => {
      expect(await messagesOf(text)).toMatch(new RegExp(`/t/000: .*${message}`))
      expect(await read(text, options)).toEqual({ rows: ROWS, warnings: [] })
    },
  )

  test.for<[string, CsvOptions]>([
    [`${CLEAN}Total,,,1225.75,17153,,\n`, { skipFooter: 0 }],
    ['a;b\n1;1.200\n', { decimal: '.' }],
    [amounts('$1234.5', '$-9.25', '$0.5'), { types: { amount: 'string' }, infer: true }],
  ])('an explicit option silences the message about file %#', async ([text, options]) => {
    expect(await messagesOf(text)).toContain('/t/000: ')
    expect(await messagesOf(text, options)).toBe('')
  })

  test('the message for an ambiguous value names both interpretations', async () => {
    expect(await messagesOf('day\n01/02/2024\n')).toMatch(/'%d\/%m\/%Y' } or .*'%m\/%d\/%Y'/)
    expect(await messagesOf('n\n"1,200"\n')).toContain(`{ decimal: '.' } or { decimal: ',' }`)
    expect(await messagesOf('a;n\nx;1.200\n', { types: { n: 'number' } })).toMatch(
      /Error.*"n".*several readings/,
    )
  })

  test.for([
    ['country,2023,2024\nNO,5,6\nNO,7,8\n', { country: 'NO', 2023: 5, 2024: 6 }],
    ['sim\n89490200001234567801\n89490200001234567802\n', { sim: '89490200001234567801' }],
    [
      'phone,house,version\n+4930123456,1,1.2.10\n+4930123457,2,1.3.11\n+4930123458,3,2.0.12\n+4930123459,4a,2.1.13\n',
      { phone: '+4930123456', house: '1', version: '1.2.10' },
    ],
    [',name,age\n0,Ann,31\n1,Ben,4\n', { column_1: 0, name: 'Ann', age: 31 }],
    ['tags,w\na;b,1.250\nc;d,2.375\n', { tags: 'a;b', w: 1.25 }],
    ['x\n0.30000000000000004\n1.000000000000000056e-01\n0.10000000000000001\n', { x: 0.1 + 0.2 }],
    ['id\n1\n  \n3\n', { id: 1 }],
    ['part\n12E3\n4711\n', { part: '12E3' }],
    ['x\n25e3\n1.5\n', { x: 25_000 }],
  ] as const)('clean file %# gives no warning', async ([text, first]) => {
    const { rows, warnings } = await read(text)
    expect([rows[0], warnings]).toEqual([first, []])
  })

  test('dateFormat parses times, and rejects dates that do not exist', async () => {
    const options = { types: ['date'], dateFormat: '%m/%d/%Y %I:%M %p' } as const
    const { rows } = await read('at\n2/29/2024 12:05 AM\n2/1/2024 1:05 pm\n2025-01-02 17:30:00+09\n', options)
    expect(rows.map(row => row['at'])).toEqual(
      ['2024-02-29T00:05Z', '2024-02-01T13:05Z', '2025-01-02T08:30Z'].map(iso => new Date(iso)),
    )
    expect(await messagesOf('at\n2/29/2025 1:05 pm\n', options)).toContain('line 2: column "at" is a date')
  })

  test.for<CsvOptions>([
    { skip: -1 },
    { thousands: '.' },
    { dateFormat: 'dd.MM.yyyy' },
    { dateFormat: '%d %q' },
  ])('%j is refused', options => {
    expect(() => local([]).mesh.csv('/t', options)).toThrow(Object.keys(options)[0])
  })
})

describe('types across CSV files', () => {
  test('empty values do not affect inference, and a column that is text in one file is text in all', async () => {
    expect(await read(['zip,amount\n10115,9\n', 'amount,zip\n,01067\n'])).toEqual({
      rows: [
        { zip: '10115', amount: 9 },
        { zip: '01067', amount: null },
      ],
      warnings: [],
    })
  })

  test('a file outside the sample whose types differ is reported by path', async () => {
    const files = Array.from({ length: 200 }, (_, i) => (i === 1 ? 'zip\n01067\n' : 'zip\n10115\n'))
    expect(await messagesOf(files)).toMatch(/^\/t\/001: column "zip" is read as string here, but as number/)
  })

  test('the same problem in several files causes one warning', async () => {
    expect((await read(['d\n03/05/2025\n', 'd\n04/01/2025\n'])).warnings).toHaveLength(1)
  })
})

describe('values after the inference sample', () => {
  test.for([
    [`zip\n${many('10115')}01067\n`, `"zip" is a number, and "01067" is none.*zip: 'string'`],
    [`id,refund\n${many('1,')}2,9\n`, `"refund" is read as text.*"9".*refund: 'number'`],
    [`a;n\n${many('x;1000')}x;1.234\n`, `"n".*"1.234" has several readings.*decimal: ','`],
    [`a,n\n${many('x,950')}x,1.200\n`, `"n".*"1.200" has several readings`],
    [`id,n\n${many('1,1')}Total,9\n`, 'skipFooter: 1'],
    [`x\n${many('1.5')}1234567890123456.78\n`, `"x".*rounded to 1234567890123456.8.*x: 'string'`],
    [`x\n${many('1.5')}1e999\n`, `"x".*rounded to Infinity`],
  ] as const)(
    'a value that contradicts the inferred type causes a warning or error (%#)',
    async ([text, message]) => {
      expect(await messagesOf(text)).toMatch(new RegExp(`/t/000: .*${message}`))
    },
  )

  test('a point beside decimal commas separates thousands', async () => {
    expect((await read(`a;n\n${many('0,5;7')}0,5;1.200\n`)).rows.at(-1)).toEqual({ a: 0.5, n: 1200 })
  })

  test('a number in a column that was empty fails the job, but a text does not', async () => {
    await expect(read(`id,refund\n${many('1,')}2,9\n`)).rejects.toMatchObject({ code: 'BAD_CONTENT' })
    expect((await read(`id,note\n${many('1,')}2,late\n`)).rows.at(-1)).toEqual({ id: 2, note: 'late' })
  })

  test('a zone offset is applied', async () => {
    const { rows } = await read(`at\n${many('2025-01-02 10:00:00')}2025-01-02 17:30:00+09:00\n`)
    expect(rows.at(-1)).toEqual({ at: new Date('2025-01-02T08:30Z') })
  })
})

describe('JSON lines', () => {
  test('a number that loses precision causes a warning unless the decimals option is set', async () => {
    const { mesh, warnings } = local([
      '{"a":0.30000000000000004}\n',
      '{"item":{"price":1234567890123456.78}}\n',
    ])
    await mesh.jsonLines('/t').collect()
    expect(warnings.splice(0)).toEqual([expect.stringMatching(/^\/t\/001: key "price".*decimals: 'string'/)])
    await mesh.jsonLines('/t', { decimals: 'number' }).collect()
    expect(await mesh.jsonLines('/t/001', { decimals: 'string' }).first()).toEqual({
      item: { price: '1234567890123456.78' },
    })
    expect(warnings).toEqual([])
  })

  test('large integers stay exact, at the top level and in arrays', async () => {
    const { mesh } = local(['9007199254740993\n-9007199254740993\n[89490200001234567801,1700000000000]\n'])
    expect(await mesh.jsonLines('/t').collect()).toEqual([
      9007199254740993n,
      -9007199254740993n,
      [89490200001234567801n, 1700000000000],
    ])
  })

  test('a file that holds one JSON array fails with a hint to use wholeTextFiles()', async () => {
    await expect(local(['[\n{"a":1}\n]\n']).mesh.jsonLines('/t').count()).rejects.toThrow('wholeTextFiles()')
  })
})
