import { expect, test } from 'vitest'
import { parseSqlType } from '../../../src/rows/types/duckdb-types.ts'
import { chartColumns, resultChart } from '../../../src/web/page/model/result-chart.ts'
import { cellsOf, ResultReader, withScale, withShortFloats } from '../../../src/web/page/model/result-rows.ts'
import {
  faultRange,
  insertion,
  lastStatement,
  mayWrite,
  suggestions,
} from '../../../src/web/page/model/sql-text.ts'

test('cells keep their order and all digits', () => {
  expect(
    cellsOf(String.raw`{"b":9223372036854775807,"1":"a\",:}","n":null,"s":"null","l":[{"x":1.10},2]},`),
  ).toEqual(['9223372036854775807', 'a",:}', null, 'null', '[{"x":1.10},2]'])
})

test.each([
  ['13.7', 'DECIMAL(9,2)', '13.70'],
  ['-4', 'DECIMAL(9,2)', '-4.00'],
  ['50.0', 'DECIMAL(9,0)', '50'],
  ['13.7', 'DOUBLE', '13.7'],
  [null, 'DECIMAL(9,2)', null],
])('%s of type %s is shown as %s', (cell, type, shown) =>
  expect(withScale(cell, parseSqlType(type))).toBe(shown),
)

test.each([
  ['],"warnings":["w"]}', { warnings: ['w'] }],
  ['],"error":{"message":"m"}', { error: { message: 'm' } }],
])('a result that ends in %s is parsed wherever the stream is split', (last, end) => {
  const text = `{"command":"SELECT","columns":[{"name":"i","type":"BIGINT"}],"rows":[\n{"i":1},\n{"i":2}\n${last}\n`
  for (let cut = 0; cut < text.length; cut++) {
    const reader = new ResultReader()
    reader.add(text.slice(0, cut))
    expect(reader.end).toBeUndefined()
    reader.add(text.slice(cut))
    expect([reader.lines.map(cellsOf), reader.end]).toEqual([[['1'], ['2']], end])
  }
})

test.each([
  ['insert into t values (1); from t;; -- done', 'from t'],
  [
    String.raw`drop table t; select ';', e'\';', $$;$$ /* ; */ as "a;"`,
    String.raw`select ';', e'\';', $$;$$ /* ; */ as "a;"`,
  ],
])('lastStatement finds the last statement of %s', (script, last) => expect(lastStatement(script)).toBe(last))

test('mayWrite detects write statements, and ignores keywords in strings, comments and column names', () => {
  expect(mayWrite("select 'a; drop', copy from t -- ; insert")).toBe(false)
  expect(mayWrite('from t; /* then */ INSERT into t values (1)')).toBe(true)
  expect(mayWrite('with old as (from u) delete from t using old where t.id = old.id')).toBe(true)
})

test('an error highlights the token at its position, or the last token at the end of the text', () => {
  expect(faultRange("select '😀', nope", 13)).toEqual({ from: 13, to: 17 })
  expect(faultRange('select 1 + ', 11)).toEqual({ from: 9, to: 10 })
})

test.each([
  ['select | from sales', ['amount', '"order"', 'sales', '"my shops"']],
  ['select s.| from sales join "My Shops" as s', ['city']],
  ['from sales; select 1 from |', ['sales', '"my shops"']],
])('the editor suggests names at the cursor in %s', (text, expected) => {
  const tables = Object.entries({ sales: ['amount', 'order'], 'my shops': ['city'] }).map(
    ([name, columns]) => ({
      name,
      type: 'table' as const,
      columns: columns.map(name => ({ name, type: 'VARCHAR' })),
    }),
  )
  expect(suggestions(text.replace('|', ''), text.indexOf('|'), tables).map(({ apply }) => apply)).toEqual(
    expected,
  )
})

test.each([
  ['19.989999771118164', 'FLOAT', '19.99'],
  ['19.989999771118164', 'DOUBLE', '19.989999771118164'],
  ['16777216.0', 'FLOAT', '16777216.0'],
  ['NaN', 'FLOAT', 'NaN'],
  [
    '{"d":0.10000000149011612,"s":"1,]","m":{"0.10000000149011612":[null,0.10000000149011612]}}',
    'STRUCT(d DOUBLE, s VARCHAR, m MAP(VARCHAR, FLOAT[]))',
    '{"d":0.10000000149011612,"s":"1,]","m":{"0.10000000149011612":[null,0.1]}}',
  ],
])('%s of type %s has the digits %s', (cell, type, shown) =>
  expect(withShortFloats(cell, parseSqlType(type))).toBe(shown),
)

test.each([
  ['select|', 'select delay'],
  ['select origin|from t', 'select origin, delay from t'],
  ['select count(*)|', 'select count(*), delay'],
  ['select origin,|', 'select origin, delay'],
  ['select avg(|)', 'select avg(delay)'],
  ['select f.| from f', 'select f.delay from f'],
  ['from t order by origin desc|', 'from t order by origin desc, delay'],
  ['update t set |', 'update t set delay'],
])('a click on a column turns %s into %s', (marked, expected) => {
  const [before = '', after = ''] = marked.split('|')
  expect(before + insertion(before, 'delay', after, true) + after).toBe(expected)
})

function chartOf(types: string[], rows: unknown[][], mark?: 'bar') {
  const columns = types.map((type, at) => ({ name: 'abcd'[at]!, type }))
  const drawn = chartColumns(columns)
  const lines = rows.map(row => JSON.stringify(Object.fromEntries(row.entries())))
  return drawn && resultChart(columns, drawn, lines, mark)
}

test('a chart takes its axes, colours and mark from the types of the columns', () => {
  expect(chartOf(['BIGINT', 'VARCHAR'], [[3, null]])).toMatchObject({
    chart: { mark: 'bar', points: [{ x: 'NULL', y: 3 }] },
  })
  expect(chartOf(['DATE', 'DOUBLE', 'INTEGER'], [['2026-01-02', 'NaN', 4]])).toMatchObject({
    chart: { mark: 'line', points: [{ x: Date.UTC(2026, 0, 2), y: 4, series: 'c' }] },
    omitted: 1,
  })
  const times = ['2026-01-02 03:00:00', '2026-01-02 05:00:00+02', '2026-01-02T03:00:00.000Z']
  expect(
    chartOf(
      ['TIMESTAMP', 'VARCHAR', 'INTEGER'],
      times.map(time => [time, 'north', 1]),
    ),
  ).toMatchObject({
    chart: { mark: 'point', points: times.map(() => ({ x: Date.UTC(2026, 0, 2, 3), series: 'north' })) },
  })
})

test('a chart keeps NULL apart from texts that look like it', () => {
  const rows = [null, 'NULL', "'NULL'"].map(key => [1, 2, key])
  const labels = ['NULL', "'NULL'", "''NULL''"]
  expect(chartOf(['INTEGER', 'INTEGER', 'VARCHAR'], rows)).toMatchObject({ chart: { series: labels } })
  const pairs = rows.map(row => row.slice(1))
  expect(chartOf(['INTEGER', 'VARCHAR'], pairs)).toMatchObject({
    chart: { mark: 'bar', points: labels.map(x => ({ x })) },
  })
})

test('a result is not drawn if the chart would hide or confuse values', () => {
  expect(chartOf(['VARCHAR', 'VARCHAR'], [])).toBeUndefined()
  expect(chartOf(['INTEGER', 'INTEGER', 'INTEGER', 'INTEGER'], [])).toBeUndefined()
  const rows = (length: number) => Array.from({ length }, (_, at) => [1, at, `${at}`])
  const types = ['INTEGER', 'INTEGER', 'VARCHAR']
  expect(chartOf(types, rows(5_001))).toEqual({ refusal: expect.stringContaining('5,000 rows') })
  expect(chartOf(types, rows(21))).toEqual({ refusal: expect.stringContaining('20 colours') })
  expect(chartOf(types.slice(0, 2), rows(2), 'bar')).toEqual({
    refusal: expect.stringContaining('hide each other'),
  })
})
