import { expect, test } from 'vitest'
import { z } from 'zod'
import { fromWire, toWire } from '../../../src/base/errors.ts'
import { decodeThrown, encodeThrown } from '../../../src/base/values/thrown-value.ts'
import { createLocal } from '../../../src/index.ts'

async function failureOf(fn: () => unknown): Promise<Error> {
  await using mesh = createLocal()
  return await mesh
    .range(1)
    .forEach(fn)
    .then(
      () => expect.unreachable(),
      error => error,
    )
}

const copied = (thrown: unknown, charsMax = 8_000): unknown => decodeThrown(encodeThrown(thrown, charsMax))

test("a task's error is the cause, with its fields and inner errors", async () => {
  const error = await failureOf(() => {
    const inner = Object.assign(new TypeError('refused'), { code: 'ECONNREFUSED', port: 5432 })
    const all = new AggregateError([inner, 'text'], 'no address')
    const fields = {
      name: 'DatabaseError',
      code: '23505',
      row: { id: 1n, at: new Date(5), tags: [NaN, null] },
    }
    throw Object.assign(new Error('duplicate', { cause: all }), fields)
  })
  expect(error).toMatchObject({
    code: 'TASK_FAILED',
    details: expect.not.objectContaining({ thrown: expect.anything() }),
  })
  for (const { cause } of [error, fromWire(toWire(error))]) {
    expect(cause).toMatchObject({
      name: 'DatabaseError',
      message: 'duplicate',
      code: '23505',
      row: { id: 1n, at: new Date(5), tags: [NaN, null] },
      stack: expect.stringMatching(/task-cause\.test\.ts:\d+/),
      cause: expect.any(AggregateError),
    })
    expect(cause).toHaveProperty('cause.errors', [expect.any(TypeError), 'text'])
    expect(cause).toHaveProperty('cause.errors.0.port', 5432)
  }
})

test('a thrown value that is not an Error also becomes the cause', async () => {
  const error = await failureOf(() => Promise.reject({ status: 429 }))
  expect(error.cause).toEqual({ status: 429 })
})

test('non-enumerable and inherited fields of an error are preserved', () => {
  expect(copied(z.number().safeParse('a').error)).toHaveProperty('issues.0.expected', 'number')
  expect(copied(new DOMException('late', 'TimeoutError'))).toMatchObject({ name: 'TimeoutError', code: 23 })
})

test('instances, cycles and failing getters become placeholders', () => {
  class Client {
    password = 'secret'
  }
  const error = Object.assign(new Error('lost'), { client: new Client(), retry() {} })
  Object.defineProperty(error, 'broken', { get: () => expect.unreachable(), enumerable: true })
  error.cause = error
  const copy = copied(error)
  expect(Object.entries(Object(copy))).toEqual([
    ['broken', '…'],
    ['client', '[Client]'],
  ])
  expect(copy).toHaveProperty('cause', '…')
})

test.each([2_000, 8_000])('a huge error is cut to %i characters, and keeps its code', charsMax => {
  const errors = Array.from({ length: 1_000 }, () => new Error('inner'))
  const error = Object.assign(new AggregateError(errors, '\0'.repeat(1e5)), {
    body: 'x'.repeat(1e6),
    code: 'E',
  })
  expect(encodeThrown(error, charsMax).length).toBeLessThanOrEqual(charsMax)
  expect(copied(error, charsMax)).toMatchObject({ name: 'AggregateError', code: 'E' })
})

test('malformed text gives no cause, and a field cannot replace the prototype', () => {
  for (const text of ['', '[', '["error", [1]]', '["error", 1]']) expect(decodeThrown(text)).toBeUndefined()
  expect(decodeThrown('["error", [["__proto__", null]]]')).toBeInstanceOf(Error)
})
