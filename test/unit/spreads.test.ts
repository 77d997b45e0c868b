import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { maxOf, minOf, pushAll } from '../../src/base/arrays.ts'

const SRC = join(import.meta.dirname, '../../src')

/** Their arrays hold files, blocks, log entries or events, of which there may be millions. */
const FOLDERS = [
  'cli/files',
  'dht',
  'gossip',
  'node/files',
  'node/jobs/events',
  'rdd/io',
  'rdd/plan/inputs',
  'sql/delta',
  'sql/sources',
  'sql/streams',
  'web/api',
  'web/webhdfs',
]
/** Arguments before the spread may have one level of brackets. */
const SPREAD_CALL =
  /\.(push|unshift|splice|max|min|fromCharCode|fromCodePoint)\((?:[^()[\]{}]|[([{][^()[\]{}]*[)\]}])*?\.\.\./g

const spreadCalls = (code: string): string[] => Array.from(code.matchAll(SPREAD_CALL), ([, name]) => name!)

test.each(FOLDERS)('src/%s uses base/arrays.ts instead of spread arguments', folder => {
  const paths = globSync(`${folder}/**/*.ts`, { cwd: SRC })
  const found = paths.flatMap(path =>
    spreadCalls(readFileSync(join(SRC, path), 'utf8')).map(callee => `${path}: ${callee}`),
  )
  expect(paths).not.toEqual([])
  expect(found).toEqual([])
})

test('a spread is found in any argument, and only in a call', () => {
  const code = 'Math.max(f(0), ...a); b.push([...a], { ...a }); f(() => c.d.push(...a))'
  expect(spreadCalls(code)).toEqual(['max', 'push'])
})

test('the replacements take more items than a call does', () => {
  const values = Array.from({ length: 300_000 }, (_, at) => at)
  expect([pushAll([-1], values), minOf(values), maxOf(values)]).toEqual([300_001, 0, 299_999])
  expect([minOf([], 3), maxOf([1], 3), maxOf([]), maxOf([NaN, 1])]).toEqual([3, 3, -Infinity, NaN])
})
