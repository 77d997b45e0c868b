import { expect, test } from 'vitest'
import { JOB_LEADER } from '../../../../src/node/config.ts'
import { DeferredReplies, type ReadyResults } from '../../../../src/node/jobs/leader/deferred-replies.ts'

function ready(partition: number, inline?: Uint8Array): ReadyResults {
  const id = { stage: 0, partition, attempt: 0, term: 1 }
  const result = { id, checksum: 0, sizeBytes: inline?.byteLength ?? 0, rows: 1 }
  return { jobId: 's/1', results: [inline === undefined ? result : { ...result, inline }] }
}

const SMALL = new Uint8Array(8)

async function partitionsOf(answer: Promise<ReadyResults['results']>): Promise<number[]> {
  return (await answer).map(({ id }) => id.partition)
}

test('a deferred reply is sent when the last missing result arrives', async () => {
  const answers = new DeferredReplies()
  const answer = answers.hold('s/1', [1, 2])
  expect(answers.take(ready(2, SMALL))).toBe(true)
  expect(answers.take(ready(1, SMALL))).toBe(true)
  expect(await partitionsOf(answer)).toEqual([2, 1])
  expect(answers.take(ready(3, SMALL))).toBe(false)
})

test('a released reply carries the results so far, and later ones are sent separately', async () => {
  const answers = new DeferredReplies()
  const answer = answers.hold('s/1', [1, 2])
  answers.take(ready(1, SMALL))
  answers.release('s/1')
  expect(await partitionsOf(answer)).toEqual([1])
  expect(answers.take(ready(2, SMALL))).toBe(false)
})

test('a result that is not inline, or is too large for the reply, releases the reply', async () => {
  const answers = new DeferredReplies()
  for (const large of [undefined, new Uint8Array(JOB_LEADER.answerBytesMax)]) {
    const answer = answers.hold('s/1', [1, 2])
    answers.take(ready(1, SMALL))
    expect(answers.take(ready(2, large))).toBe(false)
    expect(await partitionsOf(answer)).toEqual([1])
  }
})

test('a resubmission takes over the deferred reply, and the first request gets no results', async () => {
  const answers = new DeferredReplies()
  const first = answers.hold('s/1', [1])
  const second = answers.hold('s/1', [1])
  expect(await first).toEqual([])
  answers.take(ready(1, SMALL))
  expect(await partitionsOf(second)).toEqual([1])
})
