import { expect, test } from 'vitest'
import { OutputCredit } from '../../../../../../src/node/executor/worker/storage/output-credit.ts'

async function isPending(promise: Promise<unknown>): Promise<boolean> {
  const pending = Symbol('pending')
  return (await Promise.race([promise, Promise.resolve(pending)])) === pending
}

test('a worker blocks when its credit is used up, and resumes when the peer acknowledges bytes', async () => {
  const credit = new OutputCredit(100)
  credit.begin()
  await credit.take(60)
  await credit.take(60)
  const third = credit.take(1)
  expect(await isPending(third)).toBe(true)
  credit.taken(credit.task, 60)
  await third
})

test('a task does not end until all its bytes are acknowledged', async () => {
  const credit = new OutputCredit(100)
  credit.begin()
  await credit.take(10)
  await credit.take(20)
  const drained = credit.drained()
  credit.taken(credit.task, 10)
  expect(await isPending(drained)).toBe(true)
  credit.taken(credit.task, 20)
  await drained
})

test('a write error on the peer fails the task at its next chunk or at its end', async () => {
  const credit = new OutputCredit(100)
  credit.begin()
  await credit.take(200)
  const blocked = credit.take(1)
  credit.taken(credit.task, 200, new Error('disk full'))
  await expect(blocked).rejects.toThrow('disk full')
  await expect(credit.drained()).rejects.toThrow('disk full')
})

test('late acknowledgements for an earlier task do not affect the next one', async () => {
  const credit = new OutputCredit(100)
  credit.begin()
  const earlier = credit.task
  await credit.take(500)
  credit.begin()
  await credit.take(50)
  credit.taken(earlier, 500, new Error('of the earlier task'))
  const drained = credit.drained()
  expect(await isPending(drained)).toBe(true)
  credit.taken(credit.task, 50)
  await drained
})

test('a task waits for the acknowledgement of an empty piece too', async () => {
  const credit = new OutputCredit(10)
  await credit.take(0)
  const drained = credit.drained()
  credit.taken(credit.task, 0, new Error('the disk has failed'))
  await expect(drained).rejects.toThrow('the disk has failed')
})
