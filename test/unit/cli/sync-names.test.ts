import { expect, test } from 'vitest'
import { leftOutBy, matchNames } from '../../../src/cli/files/sync/sync-names.ts'
import {
  deletionsOf,
  planSync,
  withoutDeletions,
  type Listing,
} from '../../../src/cli/files/sync/sync-plan.ts'

/** A final slash marks a directory. */
function listing(...names: string[]): Listing {
  return new Map(names.map(name => (name.endsWith('/') ? [name.slice(0, -1), 'directory'] : [name, 1])))
}

function matchIgnoringCase(
  source: Listing,
  target: Listing,
  ...excluded: string[]
): ReturnType<typeof matchNames> {
  return matchNames(source, target, leftOutBy(excluded, '/data'), name => name.toLowerCase())
}

test('a name that changed only in case is renamed in the target, and not deleted', () => {
  const { sources, targets, renames } = matchIgnoringCase(listing('d/', 'd/a'), listing('D/', 'D/A', 'D/Old'))
  expect(renames).toEqual([
    { from: 'D', to: 'd' },
    { from: 'd/A', to: 'd/a' },
  ])
  expect(deletionsOf(planSync(sources, targets, new Set()))).toEqual(['d/Old'])
})

test('of colliding names, the one that the target has is synced, and nothing below the other', () => {
  const source = listing('DE/', 'DE/a', 'DE/b', 'de/', 'de/a')
  expect(matchIgnoringCase(source, listing('de/'))).toMatchObject({
    sources: listing('de/', 'de/a'),
    refused: [{ name: 'DE', error: { message: expect.stringContaining('takes it for de') } }],
    renames: [],
  })
})

test('an excluded entry of the target is not replaced under another spelling', () => {
  expect(matchIgnoringCase(listing('keep'), listing('Keep'), 'Keep')).toMatchObject({
    sources: listing(),
    refused: [{ name: 'keep', error: { message: expect.stringContaining('takes it for Keep') } }],
  })
})

test('a file does not replace a directory that is excluded or has excluded files', () => {
  const target = listing('cache/', 'D/', 'D/e/', 'D/e/a.tmp', 'D/b', 'plain/', 'plain/c')
  const error = { message: expect.stringContaining('has excluded files') }
  expect(matchIgnoringCase(listing('cache', 'd', 'plain'), target, '*.tmp', 'cache/')).toMatchObject({
    sources: listing('plain'),
    refused: [
      { name: 'cache', error },
      { name: 'd', error },
    ],
    renames: [],
  })
})

test.each([
  ['*.tmp', ['a.tmp', 'd/.b.tmp', 'c.tmp/x'], ['a.tmp2', 'tmp']],
  ['/logs', ['logs', 'logs/a'], ['d/logs', 'logs2']],
  ['./d/*.csv', ['d/a.csv'], ['d/e/a.csv', 'e/d/a.csv']],
  ['d/**/x', ['d/x', 'd/e/f/x/y'], ['x', 'd/e']],
  ['d/**', ['d/x', 'd/e/f'], ['d/']],
  ['cache/', ['cache/', 'd/cache/x'], ['cache']],
  ['*.{a,b}', ['x.a', 'x.b'], ['x.c']],
])('--exclude %s leaves out %j, but not %j', (pattern, excluded, included) => {
  const isLeftOut = leftOutBy([pattern], '/data')
  const names = [...excluded, ...included]
  expect(names.filter(name => isLeftOut(name.replace(/\/$/, ''), name.endsWith('/')))).toEqual(excluded)
})

test.each(['', '/', '../x', '!x', '[a', '{a'])('--exclude %j is refused', pattern => {
  expect(() => leftOutBy([pattern], '/data')).toThrow(/--exclude|not closed/)
})

test('without deletions, a conflict holds back only its own files and the log of its table', () => {
  const log = '_delta_log/00000000000000000000.json'
  const source = listing('t/', 't/p/', 't/p/a', 't/b', `t/${log}`, `u/${log}`)
  const plan = planSync(source, listing('t/', 't/p'), new Set())
  expect(deletionsOf(plan)).toEqual(['t/p'])
  expect(withoutDeletions(plan, [])).toMatchObject({
    directories: [],
    data: ['t/b'],
    logs: [{ table: 'u/' }],
  })
})

test('the markers of running statements are left out, and the log is not', () => {
  const names = [
    't/_delta_log/_reservation-1',
    '_delta_log/_vacuum-1',
    '_delta_log/_auto-vacuum-1',
    't/_delta_log/_last_checkpoint',
    't/_vacuum-1',
  ]
  expect(names.filter(name => leftOutBy([], '/data')(name, false))).toEqual(names.slice(0, 3))
})
