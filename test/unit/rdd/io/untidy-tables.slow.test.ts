import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** `csv()` and SQL share one classifier, so they warn about the same files. */

async function warningsOf(content: string) {
  const warnings: string[] = []
  await using mesh = createLocal({ files: { '/t': content }, onWarning: text => warnings.push(text) })
  await mesh.csv('/t', { header: true, types: true }).collect()
  const csv = warnings.splice(0)
  await mesh.sql(`from '/t'`).collect()
  return { csv, sql: warnings }
}

const column = (...values: string[]): string => `k,v\n${values.map(value => `a,"${value}"\n`).join('')}`

test.for([
  [column('5 MB', '7 MB'), /a unit/],
  [column('5 kWh', '7 kWh'), /a unit/],
  [column('5 min', 'n/a'), /a unit/],
  [column('5kg', '7'), /a unit/],
  [column('$5', '-$1,200.50'), /a unit/],
  [column('(1,200.50)', '3,400.25'), /\(1,200\.50\)/],
  [column('9,50', 'n/a'), /decimal/],
  [column('9', 'unknown'), /null.*unknown/],
  [column('true', 'n/a'), /booleans.*null.*n\/a/],
  [column('true', 'false', 'true', 'maybe'), /booleans.*null.*maybe/],
  [column('true', 'false', 'true', 'false', '-1'), /booleans.*null.*-1/],
  [column('kg', '9', '100'), /null.*kg/],
  [column('1', '2', '3', '4 or 5'), /null.*4 or 5/],
  [column('2024-01-02', '2024-01-03', '2024-01-04', '0', '0'), /dates.*null.*0/],
  [column('25 Mar 2025', 'n/a'), /%d %b %Y/],
  [column('25 Mar 2025', '3/25/2025'), /several formats/],
  [column('25 Mar 2025', '31 Feb 2025'), /dates/],
  ['k,birth_date\na,30000\n', /spreadsheet/],
] as const)('csv() and SQL both warn about %j', async ([content, warning]) => {
  const expected = [expect.stringMatching(warning)]
  expect(await warningsOf(content)).toEqual({ csv: expected, sql: expected })
})

test.for([
  column('12', '7', '9', '12a'),
  column('1', '2', '3', '4', 'X', 'X'),
  column('2024-01-02', '2024-01-03', '2024-01-04', '1999', '2001'),
  column('1980s', '1990s'),
  column('171 234 567', '172 345 678'),
  column('1.2.3', '2.1.4'),
  'k,per_day\na,40000\n',
  'word,kind\nadd,verb\nsum,noun\n',
])('neither csv() nor SQL warns about %j', async content => {
  expect(await warningsOf(content)).toEqual({ csv: [], sql: [] })
})

test('csv() does not advise to drop dates that it cannot read', async () => {
  const { csv } = await warningsOf(column('3. Juni 2024', '4. Juli 2024'))
  expect(csv).toEqual([expect.stringMatching(/cannot read .3\. Juni 2024.\. Convert/)])
})
