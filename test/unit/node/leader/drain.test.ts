import { expect, test } from 'vitest'
import { drainProgress } from '../../../../src/node/leader/drain.ts'

/** Voters a to e and the learner f. None has data. */
function progressOfA(draining, suspected) {
  const members = ['a', 'b', 'c', 'd', 'e', 'f']
  return drainProgress(
    {
      records: () =>
        members.map(name => ({
          peerId: name,
          name,
          state: 'up',
          weight: 1,
          draining: draining.includes(name),
        })),
      voters: () => members.slice(0, 5),
      files: {
        slots: () => ({ slotCount: 0 }),
        namespace: () => ({ slotsWithData: () => [] }),
        isAlive: peer => !suspected.includes(peer),
      },
    },
    'a',
  )
}

test.each([
  ['waits for its replacement', 'a', ''],
  ['waits for its removal if there is no replacement', 'ab', 'f'],
  ['stays if removing the draining voters would lose the majority', 'abc', 'f'],
  ['stays if the majority needs it because others are unresponsive', 'a', 'def'],
])('a draining voter %s', async (_, draining, suspected) => {
  expect(await progressOfA(draining, suspected)).toMatchObject({ done: false, votes: true })
})
