import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { TaskStreams } from '../../../../../src/node/executor/pool/task-streams.ts'
import {
  STREAM_CREDIT_BYTES,
  type ToWorker,
} from '../../../../../src/node/executor/worker/worker-protocol.ts'

async function* chunks(sizes: readonly number[]): AsyncGenerator<{ bytes: Uint8Array }> {
  for (const size of sizes) yield { bytes: new Uint8Array(size) }
}

test('a stream pauses until the worker returns credit', async () => {
  const posted: string[] = []
  const streams = new TaskStreams(({ type }) => void posted.push(type))
  const fed = streams.feed(1, () => chunks([STREAM_CREDIT_BYTES, 1]))
  await setImmediate()
  expect(posted).toEqual(['chunk'])
  streams.credit(1, STREAM_CREDIT_BYTES)
  await fed
  expect(posted).toEqual(['chunk', 'chunk', 'end'])
})

test('stopping a task ends its open and future streams', async () => {
  const posted: ToWorker[] = []
  const streams = new TaskStreams(message => void posted.push(message))
  const waiting = streams.feed(1, () => chunks([STREAM_CREDIT_BYTES, 1]))
  await setImmediate()
  streams.end(new Error('stop'))
  await Promise.all([waiting, streams.feed(2, () => chunks([1]))])
  expect(posted.map(({ type }) => type)).toEqual(['chunk', 'error', 'error'])
})
