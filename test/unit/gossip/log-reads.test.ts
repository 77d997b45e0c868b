import { expect, test } from 'vitest'
import { ShoalError } from '../../../src/base/errors.ts'
import { replicatedLogDefaults } from '../../../src/gossip/config.ts'
import { LogReads } from '../../../src/gossip/log/log-reads.ts'

/** @param onAsked Gets the ids of all requests so far. */
function readsWith(onAsked) {
  const asked: string[] = []
  return new LogReads(
    { ...replicatedLogDefaults, readRetryMs: 1 },
    {
      ask: id => onAsked((asked.push(id), asked)),
      noQuorum: () => new ShoalError('NO_QUORUM', { term: 1, voters: [] }, 'no quorum'),
      prefix: 'life',
    },
  )
}

test('a read succeeds when each reply arrives only after its request was retried', async () => {
  const reads = readsWith(asked => asked.length > 1 && reads.answered(asked.at(-2), 7))
  expect(await reads.read({})).toBe(7)
})

test('a read ignores the reply to a request sent before the read began', async () => {
  const reads = readsWith(asked => {
    reads.answered(asked[0], 1)
    reads.answered(asked.at(-1), asked.length)
  })
  expect(await reads.read({})).toBe(1)
  expect(await reads.read({})).toBe(2)
})
