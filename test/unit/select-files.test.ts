import { expect, test } from 'vitest'
import { selectFiles } from '../../scripts/test/select-files.ts'

const slow = (name: string) => `test/unit/${name}.slow.test.ts`
const CORE = slow('core')
const NET = Array.from({ length: 40 }, (_, at) => slow(`net/${at}`))
const COSTS = {
  'src/sql': 0,
  'src/sql/delta': 0,
  [CORE]: 50,
  [slow('sql/delta/read')]: 100,
  [slow('sql/costly')]: 40,
  [slow('sql/cheap')]: 15,
  ...Object.fromEntries(NET.map(file => [file, 10])),
}

function select(changed: string[], commit = 'a', costs: Record<string, number> = {}) {
  const table = new Map(
    Object.entries({ ...COSTS, ...costs }).map(([path, seconds]) => [path, { id: 'old', seconds }]),
  )
  const ids = new Map(
    [...table.keys(), ...changed].map(path => [path, changed.includes(path) ? 'new' : 'old']),
  )
  return selectFiles({ commit, ids, table, core: [CORE], budgetSeconds: 300 })
}

test('changed tests follow the core, and then come the closest and cheapest tests of changed sources', () => {
  expect(select([NET[7], 'src/sql', 'src/sql/delta'])).toMatchObject({
    core: [CORE],
    changed: [NET[7]],
    mirrored: [slow('sql/delta/read'), slow('sql/cheap')],
  })
})

test('every slow file is listed once, and no quick one', () => {
  const listed = Object.values(select([CORE, 'src/sql', 'test/unit/quick.test.ts'])).flat()
  expect(listed.toSorted()).toEqual(Object.keys(COSTS).slice(2).toSorted())
})

test.each([
  [50, 15],
  [900, 0],
])('the rotation keeps a third of the budget beside a core of %i s and many changes', (seconds, count) => {
  const equal = Object.fromEntries(Object.keys(COSTS).map(path => [path, 10]))
  const { changed, rotated } = select(NET, 'a', { ...equal, [CORE]: seconds })
  expect([changed.length, rotated.length]).toEqual([count, 10])
})

test('files without a recorded cost count as changed, and use up the budget', () => {
  const added = Array.from({ length: 9 }, (_, at) => slow(`added-${at}`))
  expect(select(added).changed).toEqual(added.slice(0, 7))
})

test('the commit decides the rotation, which reaches even a file that exceeds the whole budget', () => {
  const rotate = () =>
    Array.from({ length: 30 }, (_, at) => select([], `commit ${at}`, { [NET[0]]: 1_000 }).rotated)
  expect(rotate()).toEqual(rotate())
  expect([...new Set(rotate().flat())].toSorted()).toEqual(Object.keys(COSTS).slice(3).toSorted())
})

test('a missing file of the core is an error', () => {
  const input = { commit: 'a', ids: new Map(), table: new Map(), core: [CORE], budgetSeconds: 300 }
  expect(() => selectFiles(input)).toThrow(CORE)
})
