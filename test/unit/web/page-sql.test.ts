import { expect, test } from 'vitest'
import { parseSqlType } from '../../../src/rows/types/duckdb-types.ts'
import { cellsOf, ResultReader, withScale } from '../../../src/web/page/model/result-rows.ts'
import { faultRange, lastStatement, mayWrite, suggestions } from '../../../src/web/page/model/sql-text.ts'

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
