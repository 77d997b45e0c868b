import { expect, test } from 'vitest'
import { OpenQueries } from '../../../../src/node/jobs/leader/open-queries.ts'
import { STEP_GAP_MS } from '../../../../src/rdd/index.ts'

const NONE = new Set()

function afterTwoSteps() {
  const queries = new OpenQueries()
  queries.stepDone({ id: 'q', hasNext: true }, 'session', ['a'], 0)
  queries.stepDone({ id: 'q', hasNext: true }, 'session', ['b'], 10)
  return queries
}

test('between its steps, a query needs the executors of all earlier steps', () => {
  expect(['a', 'b', 'c'].map(peer => afterTwoSteps().on(peer, NONE, 20))).toEqual([['q'], ['q'], []])
})

test.each([
  ['its last step', queries => queries.stepDone({ id: 'q' }, 'session', ['c'], 20)],
  ['a failure', queries => queries.end('q')],
  ['the end of its session', queries => queries.endSession('session')],
])('a query needs no executor after %s', (_, end) => {
  const queries = afterTwoSteps()
  end(queries)
  expect(queries.on('a', NONE, 30)).toEqual([])
})

test('a query whose program starts no further step expires, but not one with a long step', () => {
  const late = 10 + STEP_GAP_MS
  expect(afterTwoSteps().on('a', NONE, late)).toEqual([])
  expect(afterTwoSteps().on('a', new Set(['q']), late)).toEqual(['q'])
})
