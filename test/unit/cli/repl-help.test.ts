import { expect, onTestFinished, test } from 'vitest'
import { helpOn } from '../../../src/cli/repl/assist/help.ts'
import { reference } from '../../../src/cli/repl/assist/reference.ts'
import { createLocal } from '../../../src/index.ts'

test('.help prints the signature, the doc comment and the example, without Markdown links', () => {
  const text = helpOn('df.limit')
  expect(text).toMatch(/^DataFrame\.limit\n\n {4}limit\(count: number\).*\n\nKeeps the first `count` rows/)
  expect(text).toMatch(/^ {4}await sales.*limit\(1\).* \/\/ → /m)
  expect(helpOn('df.filter')).toContain('The same as `DataFrame.where`.')
})

test.each([
  ['df.sample', 'DataFrame.sample'],
  ['df.sample()', 'DataFrame.sample'],
  ['DataFrame.show', 'FrameActions.show'],
  ['numbers.sample', 'RDD.sample'],
  ['numbers', 'RDD'],
  [`numbers.toDF().groupBy('a').agg`, 'GroupedFrame.agg'],
  ['mesh.read.csv', 'FrameReader.csv'],
  ['mesh.fs.put', 'FileSystem.put'],
  ['denseRank', 'denseRank'],
  ['reduceByKey', 'RDD.reduceByKey'],
  ['e.cents.quantile', 'Expr.quantile'],
  ['WindowOptions.rows', 'WindowOptions.rows'],
])('.help %s explains %s', async (subject, title) => {
  await using local = createLocal()
  Object.assign(globalThis, { numbers: local.range(3) })
  onTestFinished(() => void Reflect.deleteProperty(globalThis, 'numbers'))
  expect(helpOn(subject).split('\n', 1)).toEqual([title])
})

test('.help names the candidates of an ambiguous name, and refuses an unknown one', () => {
  expect(() => helpOn('sample')).toThrow(/try \.help DataFrame\.sample, \.help RDD\.sample/)
  for (const subject of ['df.nope', 'constructor', '(', `'`, '.'])
    expect(() => helpOn(subject)).toThrow('the reference has no entry')
  expect(() => helpOn('nosuch')).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }))
})

test('the result of every method of the main classes is read from the reference', () => {
  const members = ['DataFrame', 'Expr', 'RDD', 'Table', 'Mesh', 'FileSystem'].flatMap(name => [
    ...reference().get(name)!.members.values(),
  ])
  expect(members.length).toBeGreaterThan(400)
  expect(members.filter(({ result }) => result === '').map(({ title }) => title)).toEqual([])
})
