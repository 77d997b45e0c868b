import { readFileSync } from 'node:fs'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { formatted, raw, workbook, workbookParts, zip, type TestCell } from '../../support/sql/workbooks.ts'
import { createLocal } from '../../../src/sql/index.ts'

type Files = Buffer | Record<string, Buffer | string>

/** @param from What follows FROM, or else the options of read_xlsx. */
async function read(given: Files, from = '') {
  const warnings: string[] = []
  const files = Buffer.isBuffer(given) ? { '/t/a.xlsx': given } : given
  const source = from === '' ? `'/t'` : /^\w+ = /.test(from) ? `read_xlsx('/t', ${from})` : from
  const local = createLocal({ files, onWarning: text => warnings.push(text) })
  const table = local.sql(`from ${source}`, { asText: true })
  const rows = (await table.collect()).map(row => ({ ...row }))
  const columns = await table.columns()
  return {
    columns: columns.map(({ name, type }) => `${name} ${type}`).join(', '),
    rows: rows.map(row => columns.map(({ name }) => row[name])),
    warnings,
  }
}

const sheet = (...rows: TestCell[][]): Buffer => workbook([{ rows }])
const column = (...cells: TestCell[]): Buffer => sheet(['v', 'n'], ...cells.map(cell => [cell, 1]))
const number = (stored: string): TestCell => raw('n', `<v>${stored}</v>`)
const warning = (pattern: RegExp): unknown[] => [expect.stringMatching(pattern)]
const TOWNS = [
  ['town', 'n'],
  ['Köln', 1],
  ['Oslo', 2],
]
const CLEAN = {
  columns: 'town VARCHAR, n BIGINT',
  rows: [
    ['Köln', '1'],
    ['Oslo', '2'],
  ],
  warnings: [],
}

afterEach(() => vi.unstubAllEnvs())

describe('values', () => {
  test.each<[string, TestCell[], string, (string | null)[]]>([
    ['text that looks like something else', ['007', 'NO', ' 1.50 '], 'VARCHAR', ['007', 'NO', ' 1.50 ']],
    ['integers', [-3, null, number('1E3'), number('2.0')], 'BIGINT', ['-3', null, '1000', '2']],
    ['ids of 19 digits', [number('9007199254740993001'), 1], 'BIGINT', ['9007199254740993001', '1']],
    ['fractions', [1, number('0.10000000000000001'), 1e300], 'DOUBLE', ['1.0', '0.1', '1e+300']],
    ['whole hours', [formatted(5, '[h]')], 'INTERVAL', ['5 days']],
    [
      'timestamps formatted with microseconds',
      [formatted(45_351.5, 'yyyy-mm-dd hh:mm:ss.000000')],
      'TIMESTAMP',
      ['2024-02-29 12:00:00'],
    ],
    ['numbers shown as fractions', [formatted(5, '00/00')], 'BIGINT', ['5']],
    [
      'zeros that their format hides',
      [formatted(7, '00000;;'), formatted(0, '00000;;')],
      'VARCHAR',
      ['00007', '0'],
    ],
    ['booleans', [true, false], 'BOOLEAN', ['true', 'false']],
    ['empty cells', [null], 'VARCHAR', [null]],
    [
      'dates, also around 29 February 1900',
      [formatted(45_351, 14), formatted(59, 14), formatted(61, 'dd\\.mm\\.yyyy')],
      'DATE',
      ['2024-02-29', '1900-02-28', '1900-03-01'],
    ],
    [
      'times that a date format hides',
      [formatted(45_351, 14), formatted('45382.1041666667', 14), formatted('45351.999999999', 22)],
      'TIMESTAMP',
      ['2024-02-29 00:00:00', '2024-03-31 02:30:00', '2024-03-01 00:00:00'],
    ],
    ['times', [formatted(0, 21), formatted(0.5 + 0.25 / 86_400, 21)], 'TIME', ['00:00:00', '12:00:00.25']],
    [
      'durations',
      [formatted(0.5, 21), formatted(100.25, '[h]:mm')],
      'INTERVAL',
      ['12:00:00', '100 days 06:00:00'],
    ],
    [
      'dates in ISO 8601',
      [raw('d', '<v>2024-02-29</v>'), raw('d', '<v>2024-02-29T01:02:03.000004Z</v>')],
      'TIMESTAMP',
      ['2024-02-29 00:00:00', '2024-02-29 01:02:03.000004'],
    ],
    [
      'zeros that a format adds',
      [formatted(501, '00000'), formatted(10_115, '00000')],
      'VARCHAR',
      ['00501', '10115'],
    ],
    [
      'numbers with units in their format',
      [formatted(2, '0.00 &quot;days&quot;'), formatted(3, '0.00 USD')],
      'BIGINT',
      ['2', '3'],
    ],
    [
      'results of formulas',
      [raw('n', '<f>1+1</f><v>2</v>'), raw('str', '<f>""</f><v></v>'), raw('n', '<f>1-1</f><v>0</v>')],
      'BIGINT',
      ['2', null, '0'],
    ],
    [
      'rich text, entities and escapes',
      [
        raw('inlineStr', '<is><r><rPr><b/></rPr><t>a </t></r>\n<r><t>b</t></r><rPh><t>guide</t></rPh></is>'),
        '&lt;&#128512;<![CDATA[&]]>"\\',
        'a_x000D_\n_x005F_x0041_',
      ],
      'VARCHAR',
      ['a b', '<😀&"\\', 'a\r\n_x0041_'],
    ],
  ])('a column of %s gets the right type and values', async (_, cells, type, values) => {
    // In Berlin, 02:30 on 31 March 2024 does not exist.
    vi.stubEnv('TZ', 'Europe/Berlin')
    expect(await read(column(...cells))).toEqual({
      columns: `v ${type}, n BIGINT`,
      rows: values.map(value => [value, '1']),
      warnings: [],
    })
  })

  test('dates count from 1904 where the workbook says so', async () => {
    const rows = [['day'], [formatted(0, 14)], [formatted(43_889, 14)]]
    const file = workbook([{ rows }], { settings: '<workbookPr date1904="true"/>' })
    expect((await read(file)).rows).toEqual([['1904-01-01'], ['2024-02-29']])
  })

  test.each<[string, TestCell[], (string | null)[], RegExp, string]>([
    ['text and numbers', [1.5, 'n/a'], ['1.5', 'n/a'], /a number in A2 and text in A3/, 'all_varchar'],
    ['dates and numbers', [formatted(45_351, 14), 7], ['2024-02-29', '7'], /a date in A2/, 'all_varchar'],
    [
      'long ids and fractions',
      [number('9007199254740993'), 0.5],
      ['9007199254740993', '0.5'],
      /2\^53/,
      'all_varchar',
    ],
    [
      'ids of 20 digits',
      [number('12345678901234567891')],
      ['12345678901234567891'],
      /beyond BIGINT/,
      'all_varchar',
    ],
    ['a negative duration', [formatted(-1.25, '[h]:mm')], ['-30:00:00'], /negative/, 'all_varchar'],
    ['the nonexistent 29 February 1900', [formatted(60, 14)], ['60'], /not dates/, 'ignore_errors'],
  ])(
    '%s: a warning names the file, the column and the option that silences it',
    async (_, cells, values, cause, option) => {
      const found = await read(column(...cells))
      expect(found.rows.map(([value]) => value)).toEqual(values)
      expect(found.warnings).toEqual(
        warning(new RegExp(`^/t/a.xlsx.*column "v".*${cause.source}.*${option} = true`)),
      )
      expect(await read(column(...cells), `${option} = true`)).toMatchObject({
        rows: found.rows,
        warnings: [],
      })
    },
  )

  test.each<[string, TestCell, string | null, RegExp]>([
    ['an error', raw('e', '<f>1/0</f><v>#DIV/0!</v>'), null, /#DIV\/0!/],
    ['a formula without a result', raw('n', '<f>A2</f><v/>'), null, /without a stored result/],
    [
      'an id that the writer has rounded',
      number('1.234567890123457e+18'),
      '1.234567890123457e+18',
      /last digits/,
    ],
  ])('%s fails the read, unless ignore_errors accepts it', async (_, cell, value, cause) => {
    const file = column(0.5, cell)
    await expect(read(file)).rejects.toThrow(
      new RegExp(`^/t/a.xlsx.*'Sheet1', column "v".*${cause.source}.*A3.*ignore_errors = true`),
    )
    expect(await read(file, 'ignore_errors = true')).toMatchObject({
      rows: [
        ['0.5', '1'],
        [value, '1'],
      ],
      warnings: [],
    })
    expect((await read(file, `range = 'B:B'`)).rows).toEqual([['1'], ['1']])
  })

  test('all_varchar gives errors and dates as text', async () => {
    expect(await read(column(raw('e', '<v>#N/A</v>'), formatted(45_351, 14)), 'all_varchar = true')).toEqual({
      columns: 'v VARCHAR, n VARCHAR',
      rows: [
        ['#N/A', '1'],
        ['2024-02-29', '1'],
      ],
      warnings: [],
    })
  })

  test('a formula result of 0 is refused if the workbook asks for recalculation on load', async () => {
    const rows = [['v'], [raw('n', '<f>1+1</f><v>0</v>')]]
    const file = workbook([{ rows }], { settings: '<calcPr fullCalcOnLoad="1"/>' })
    await expect(read(file)).rejects.toThrow(/column "v".*placeholder.*recalculate/)
    expect((await read(file, 'ignore_errors = true')).rows).toEqual([['0']])
  })

  test.each(['openpyxl', 'xlsxwriter', 'libreoffice'])(
    'a workbook written by %s is read correctly',
    async writer => {
      const file = readFileSync(new URL(`../../fixtures/workbooks/${writer}.xlsx`, import.meta.url))
      expect(await read(file)).toEqual({
        columns:
          'code VARCHAR, zip VARCHAR, n BIGINT, price DOUBLE, paid BOOLEAN, day DATE, at TIMESTAMP, opens TIME',
        rows: [
          ['007', '00501', '1', '0.1', 'true', '2024-02-29', '2024-03-31 02:30:00', '08:15:00'],
          ['NO 😀', '10115', '-123456789012', '2.0', 'false', '1999-12-31', '1999-12-31 23:59:59', null],
        ],
        warnings: [],
      })
    },
  )
})

describe('the table in a sheet', () => {
  test('a table that starts away from A1 is read, with shared strings and XML namespace prefixes', async () => {
    const xml =
      '<x:row r="3"><x:c r="C3" t="s"><x:v>1</x:v></x:c><x:c r="F3" t="s"><x:v>0</x:v></x:c></x:row>' +
      '<x:row r="4"><x:c r="F4"><x:v>5</x:v></x:c></x:row><x:row r="1048576"><x:c r="XFD1048576" s="1"/></x:row>'
    const file = workbook([{ xml }], { strings: ['<t>b</t>', '<r><t>a</t></r><r><t>1</t></r>'] })
    expect(await read(file)).toEqual({ columns: 'a1 VARCHAR, b BIGINT', rows: [[null, '5']], warnings: [] })
  })

  test.each<[string, TestCell[], TestCell[], string, boolean]>([
    ['years', ['town', 2023, 2024], ['Oslo', 1, 2], 'town,2023,2024', false],
    ['only years', [2024, 2023], [1, 2], '2024,2023', false],
    ['dates', ['town', formatted(45_351, 14)], ['Oslo', 1], 'town,2024-02-29', false],
    ['duplicate or missing names', ['a', null, 'A', ' b '], [1, 2, 3, 4], 'a,B,A_1,b_1', false],
    ['no name for an index', [null, 'town'], ['x', 'Oslo'], 'A,town', false],
    ['no header', [1, 'Köln'], [2, 'Oslo'], 'A,B', false],
    ['one year', ['town', 2024], ['Oslo', 1], 'town,2024', true],
    ['years above years', ['Ann', 1990], ['Bob', 1985], 'A,B', true],
    ['text and numbers', ['size', 10, 20], ['S', 1, 2], 'A,B,C', true],
  ])('header detection handles a first row with %s', async (_, first, second, names, warns) => {
    const { columns, warnings } = await read(sheet(first, second))
    expect(columns.replaceAll(/ \w+(,|$) ?/g, '$1')).toBe(names)
    expect(warnings).toEqual(warns ? warning(/row 1 may be a header.*header = true/) : [])
  })

  test('the header option overrides detection, and a single row of text is a header', async () => {
    const file = sheet(['size', 10], ['S', 1])
    expect(await read(file, 'header = true')).toMatchObject({
      columns: 'size VARCHAR, 10 BIGINT',
      warnings: [],
    })
    expect((await read(sheet(['a'], ['b']), 'header = false')).rows).toEqual([['a'], ['b']])
    expect(await read(sheet(['a', 'b']))).toEqual({ columns: 'a VARCHAR, b VARCHAR', rows: [], warnings: [] })
  })

  test('titles are skipped', async () => {
    const file = workbook([{ rows: [['Towns'], [formatted(45_351, 14)], [], ...TOWNS], merges: ['A1:B1'] }])
    expect(await read(file)).toEqual(CLEAN)
    expect(await read(file, `range = 'A4:B'`)).toEqual(CLEAN)
    expect((await read(file, `range = 'b4:c5'`)).rows).toEqual([['1', null]])
  })

  const NAMES = ['name', 'city']
  const NOTED = ['Ann', 'Oslo', 'vip', 'call back', 'old']
  const BO = ['Bo', 'Rome']

  test.each<[string, TestCell[][]]>([
    ['the first record', [NAMES, NOTED, BO, BO]],
    ['a later record', [NAMES, BO, NOTED, BO]],
    ['a record below a title and an empty row', [['Staff'], [], NAMES, [], NOTED, BO, BO]],
  ])('notes beside %s do not make the header a title', async (_, rows) => {
    for (const options of ['', 'header = true'])
      expect(await read(sheet(...rows), options)).toMatchObject({
        columns: expect.stringMatching(/^name VARCHAR, city VARCHAR, C /),
        rows: { length: 3 },
      })
  })

  test.each<[string, TestCell[][], number]>([
    ['only wide records', [NAMES, NOTED, NOTED], 2],
    ['a wide last record', [NAMES, BO, NOTED], 3],
    ['a number below a note', [NAMES, NOTED, BO, BO, [...BO, 5]], 2],
    ['one column', [['name'], NOTED, ['Bo']], 2],
  ])('a title that may be the header is refused until range decides: %s', async (_, rows, row) => {
    const file = sheet(...rows)
    for (const options of ['', 'header = true'])
      await expect(read(file, options)).rejects.toThrow(
        new RegExp(`row 1 is either a title or the header; range = 'A${row}:E'.*range = 'A1:E'`),
      )
    expect((await read(file, `range = 'A1:E'`)).rows).toHaveLength(rows.length - 1)
    expect((await read(file, `range = 'A${row}:E'`)).rows).toHaveLength(rows.length - row)
  })

  test.each<[string, TestCell[][]]>([
    ['one text above only text', [['Staff'], NOTED, NOTED]],
    ['two texts and an empty row', [['Staff', 'June'], [], NOTED, NOTED]],
    ['two texts above numbers', [['Staff', 'June'], NOTED, [...BO, 1, 2, 3]]],
  ])('%s is a title', async (_, rows) => {
    expect((await read(sheet(...rows))).columns).toMatch(/^Ann VARCHAR/)
  })

  test('empty rows and columns are skipped, unless stop_at_empty ends the table or makes the rows NULL', async () => {
    const file = sheet([], ['town', null, 'n'], [], ['Köln', null, 1], [null, ''], ['Oslo', null, 2], [null])
    const [first, second] = CLEAN.rows
    expect(await read(file)).toEqual(CLEAN)
    expect(await read(file, 'stop_at_empty = true')).toEqual({ ...CLEAN, rows: [first] })
    expect(await read(file, 'stop_at_empty = false')).toEqual({
      ...CLEAN,
      rows: [first, [null, null], second],
    })
  })

  const sum = (range: string, value = 3) => raw('n', `<f>SUM(${range})</f><v>${value}</v>`)

  test.each<[string, TestCell[][], number]>([
    ['a label', [['Total', 3]], 1],
    ['a formula', [[null, sum('B2:B3')]], 1],
    ['an empty row above and a note below', [[], ['Summe', 3], [], ['Source: census']], 2],
  ])('a total with %s is refused until skip_footer decides', async (_, footer, count) => {
    const file = sheet(...TOWNS, ...footer)
    await expect(read(file)).rejects.toThrow(new RegExp(`has the sums.*skip_footer = ${count} ends`))
    await expect(read(file, `range = 'A1:B'`)).rejects.toThrow(`skip_footer = ${count} ends`)
    expect(await read(file, `skip_footer = ${count}`)).toEqual(CLEAN)
    expect(await read(file, `range = 'A1:B3'`)).toEqual(CLEAN)
    expect((await read(file, 'skip_footer = 0')).rows).toHaveLength(2 + count)
  })

  test.each<[string, TestCell[][]]>([
    ['a firm called Total', [['Total', 7]]],
    ['a number that happens to be the sum', [['Rome', 3]]],
    ['the sum of a row', [['Rome', sum('C4:D4')]]],
    [
      'a running total',
      [
        ['Rome', sum('C2:C4')],
        ['Bern', sum('C2:C5', 6)],
      ],
    ],
  ])('%s is data', async (_, rows) => {
    const found = await read(sheet(...TOWNS, ...rows))
    expect([found.rows.length, found.warnings]).toEqual([2 + rows.length, []])
  })

  test('a lone text below an empty row is kept, with a warning that it may be a note', async () => {
    const file = sheet(...TOWNS, [], ['Rome'])
    expect(await read(file)).toMatchObject({
      rows: [...CLEAN.rows, ['Rome', null]],
      warnings: warning(/row 5 may be a note.*skip_footer = 1/),
    })
    expect(await read(file, 'skip_footer = 1')).toEqual(CLEAN)
  })

  test('a first sheet without data gets a warning that lists all sheets', async () => {
    const file = workbook([{ rows: [['Exported today']] }, { rows: TOWNS }])
    expect((await read(file)).warnings).toEqual(warning(/no rows of data.*'Sheet1', 'Sheet2'/))
  })

  test('a merged range has its value only in the first cell, unless fill_merged repeats it', async () => {
    const file = workbook([{ rows: [...TOWNS, [null, 3]], merges: ['A3:A4'] }])
    expect((await read(file)).warnings).toEqual(
      warning(/column "town" has merged cells \(A3:A4\).*fill_merged/),
    )
    expect(await read(file, 'fill_merged = false')).toEqual({ ...CLEAN, rows: [...CLEAN.rows, [null, '3']] })
    expect(await read(file, 'fill_merged = true')).toEqual({ ...CLEAN, rows: [...CLEAN.rows, ['Oslo', '3']] })
  })

  test('the named sheet is read, or by default the first visible one', async () => {
    const file = workbook([
      { name: 'Lists', state: 'hidden', rows: [['x'], [1]] },
      { name: 'R&amp;D', rows: TOWNS },
    ])
    expect(await read(file)).toEqual({ ...CLEAN, warnings: warning(/'Lists', is hidden.*sheet = /) })
    expect(await read(file, `sheet = 'r&d'`)).toEqual(CLEAN)
    expect((await read(file, `sheet = 'Lists'`)).rows).toEqual([['1']])
    await expect(read(file, `sheet = 'Other'`)).rejects.toThrow(
      `no sheet 'Other'; it has 'Lists' (hidden), 'R&D'`,
    )
  })
})

describe('several workbooks', () => {
  test('a column gets one type across files, ignoring empty columns and sheets', async () => {
    const files = {
      '/t/year=2023/a.xlsx': sheet(['id', 'amount'], [null, 9]),
      '/t/year=2023/empty.xlsx': sheet(),
      '/t/year=2024/b.xlsx': sheet(['Amount', 'id'], [100.5, number('9007199254740993')]),
      '/t/year=2024/~$b.xlsx': 'the lock of an open workbook',
    }
    expect(await read(files)).toEqual({
      columns: 'id BIGINT, amount DOUBLE, year BIGINT',
      rows: [
        [null, '9.0', '2023'],
        ['9007199254740993', '100.5', '2024'],
      ],
      warnings: [],
    })
  })

  test('a column whose type differs between files becomes text, with a warning that names both files', async () => {
    expect(await read({ '/t/a.xlsx': column(7), '/t/b.xlsx': column('007') }, `'/t/*.xlsx'`)).toMatchObject({
      columns: 'v VARCHAR, n BIGINT',
      warnings: warning(/^\/t\/a.xlsx: column "v" has a number in A2 and text in A2 of \/t\/b.xlsx/),
    })
  })

  test('columns that are missing from some files require union_by_name', async () => {
    const files = { '/t/a.xlsx': sheet(['a'], [1]), '/t/b.xlsx': sheet(['b'], [2]) }
    await expect(read(files)).rejects.toThrow(/\/t\/b.xlsx.*no column "a".*union_by_name/)
    expect((await read(files, 'union_by_name = true, filename = true')).rows).toEqual([
      ['1', null, '/t/a.xlsx'],
      [null, '2', '/t/b.xlsx'],
    ])
  })

  test('a workbook can be read by registered name or sheet parameter, and each query warns again', async () => {
    const warnings: string[] = []
    const files = { '/book': workbook([{ rows: [['v'], [1], ['x']] }, { rows: TOWNS }]) }
    const local = createLocal({ files, onWarning: text => warnings.push(text) })
    local.registerTable('book', '/book')
    expect([await local.sql('from book').count(), await local.sql('from book').count()]).toEqual([2, 2])
    expect(warnings).toHaveLength(2)
    const first = (name: string) =>
      local.sql(`from read_xlsx('/book', sheet = $1)`, { values: [name] }).first()
    expect([await first('Sheet2'), await first('Sheet1')]).toEqual([{ town: 'Köln', n: 1n }, { v: '1' }])
  })
})

describe('invalid input', () => {
  const parts = workbookParts([{ rows: TOWNS }])
  const SHEET = 'xl/sheet0.xml'
  const XLS = Buffer.concat([Buffer.from('d0cf11e0a1b11ae1', 'hex'), Buffer.alloc(504)])
  const far = workbook([{ xml: '<row><c><v>1</v></c></row><row><c r="XFD1048576"><v>1</v></c></row>' }])

  test.each<[string, Files, RegExp]>([
    ['a truncated file', zip(parts).subarray(0, 700), /truncated or damaged.*copy it again/],
    ['an empty file', Buffer.alloc(0), /it is empty/],
    ['a wrong checksum', zip(parts, { [SHEET]: { checksum: 1 } }), /wrong checksum/],
    [
      'XML that ends early',
      zip({ ...parts, [SHEET]: parts[SHEET]!.slice(0, -45) }),
      /damaged \(xl\/sheet0.xml/,
    ],
    ['a missing string', sheet([raw('s', '<v>9</v>')]), /the text of A1 is missing/],
    ['.xls and encrypted files', { '/t/a.xls': XLS }, /save it as .xlsx without a password/],
    ['.ods', { '/t/a.ods': zip({ mimetype: '', 'content.xml': '' }) }, /OpenDocument.*save it as .xlsx/],
    ['HTML named .xls', { '/t/a.xls': '<html><table>' }, /not an .xlsx workbook/],
    ['a ZIP archive that is not a workbook', zip({ 'a.csv': '' }), /ZIP archive, not a workbook/],
    ['an empty sheet', workbook([{}, { rows: TOWNS }]), /'Sheet1' has no values.*'Sheet2'/],
    ['a CSV file among workbooks', { '/t/a.xlsx': zip(parts), '/t/b.csv': 'a' }, /b.csv.*'\*.xlsx'/],
    ['a large sheet', zip(parts, { [SHEET]: { bytes: 2 ** 30 } }), /limit is 256 MiB.*CSV/],
    ['a sheet larger than it declares', zip(parts, { [SHEET]: { bytes: 10 } }), /too many bytes/],
    ['a stray cell far from the table', far, /A1:XFD1048576.*5,000,000 cells.*range = /],
    ['a huge cell', sheet(['x'.repeat(5 * 2 ** 20)]), /more than 4 MiB/],
    [
      'a long string that many cells share',
      workbook([{ xml: '<row><c t="s"><v>0</v></c></row>'.repeat(300) }], {
        strings: [`<t>${'x'.repeat(2 ** 20)}</t>`],
      }),
      /more than 256 MiB of text/,
    ],
  ])('%s: the read fails with the file and the cause', async (_, files, message) => {
    await expect(read(files)).rejects.toThrow(new RegExp(`^/t/.*${message.source}`))
  })

  test('a sheet with too many values is rejected before it is parsed', async () => {
    const file = workbook([{ xml: `<row>${'<c><v>1</v></c>'.repeat(10)}</row>`.repeat(510_000) }])
    await expect(read(file)).rejects.toThrow(/has at least 5,\d+,\d+ values.*range = /)
  })

  test('the range option excludes a stray cell far from the table', async () => {
    expect((await read(far, `range = 'A:A'`)).rows).toEqual([['1']])
  })

  test.each([
    [`sheets = 'a'`, /no option sheets; it has sheet, range, header/],
    [`range = 'B2:A1'`, /range names cells/],
    [`skip_footer = -1`, /skip_footer is a number of rows/],
    [`header = 'maybe'`, /header is true or false/],
  ])('the invalid option %s is rejected', async (option, message) => {
    await expect(read(zip(parts), option)).rejects.toThrow(message)
  })

  test('a CSV file with the extension .xlsx is read as CSV', async () => {
    expect(await read({ '/t/a.xlsx': 'town,n\nKöln,1\nOslo,2\n' })).toEqual(CLEAN)
  })

  test('csv() and textFile() reject a workbook, and suggest read_xlsx or another format', async () => {
    const local = createLocal({ files: { '/a.xlsx': zip(parts), '/a.xls': XLS } })
    await expect(local.csv('/a.xlsx').collect()).rejects.toThrow(/read_xlsx.*save the sheet as CSV/)
    await expect(local.textFile('/a.xlsx').count()).rejects.toThrow(/read_xlsx/)
    await expect(local.csv('/a.xls').collect()).rejects.toThrow(/save it as .xlsx/)
  })
})
