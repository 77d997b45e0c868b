import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { ShoalError } from '../../../../../src/base/index.ts'
import type { PutPart } from '../../../../../src/node/executor/results/store-part.ts'
import { TaskParts } from '../../../../../src/node/executor/results/task-parts.ts'

const task = (partition: number) => ({
  jobId: 's/1',
  input: { id: { stage: 0, partition, attempt: 0, term: 1 } },
})

function partsWith(putPart: PutPart, saveOf = () => ({ path: '/out', format: 'lines' })): TaskParts {
  return new TaskParts({ saveOf, putPart, dataDirectory: '/nowhere', draftBlockBytes: () => undefined })
}

/** Stores parts as text, by partition. */
function storing() {
  const stored: string[] = []
  const parts = partsWith(async ({ id }, source) => {
    stored[id.partition] = await text(source)
  })
  return { stored, parts }
}

test('concurrent tasks each write a complete, separate file', async () => {
  const { stored, parts } = storing()
  for (let line = 0; line < 3; line++)
    await Promise.all([0, 1].map(at => parts.write(task(at), Buffer.from(`${at} ${line}\n`))))
  await Promise.all([0, 1].map(at => parts.close(task(at))))
  expect(stored).toEqual(['0 0\n0 1\n0 2\n', '1 0\n1 1\n1 2\n'])
})

test('a task that wrote nothing has an empty file', async () => {
  const { stored, parts } = storing()
  await parts.close(task(0))
  expect(stored).toEqual([''])
})

test('a write waits until the file has consumed the chunk', async () => {
  const gate = Promise.withResolvers<void>()
  const parts = partsWith(async (_attempt, source) => {
    for await (const _ of source) await gate.promise
  })
  const writing = parts.write(task(0), Buffer.from('a'))
  expect(await Promise.race([writing, setImmediate('waiting')])).toBe('waiting')
  gate.resolve()
  await writing
})

test('a storage error rejects every later write and the close', async () => {
  const error = new ShoalError('UNDER_REPLICATED', { path: '/p', acks: 1, wanted: 2 })
  const parts = partsWith(async (_attempt, source) => {
    for await (const _ of source) throw error
  })
  await expect(parts.write(task(0), Buffer.from('a'))).rejects.toBe(error)
  await expect(parts.write(task(0), Buffer.from('b'))).rejects.toBe(error)
  await expect(parts.close(task(0))).rejects.toBe(error)
})

test('the file of a failed attempt is discarded, and the next attempt starts empty', async () => {
  const { stored, parts } = storing()
  await parts.write(task(0), Buffer.from('half'))
  await parts.abandon(task(0))
  await parts.abandon(task(1))
  expect(stored).toEqual([])
  await parts.write(task(0), Buffer.from('whole'))
  await parts.close(task(0))
  expect(stored).toEqual(['whole'])
})

test('a task of a job that has ended stores nothing', async () => {
  const parts = partsWith(expect.unreachable, () => undefined)
  await expect(parts.close(task(0))).rejects.toMatchObject({ code: 'CANCELLED' })
})
