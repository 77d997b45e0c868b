import { expect, test } from 'vitest'
import { checkNamespaceCapacity, namespaceCapacity } from '../../../../src/node/log/namespace-capacity.ts'

const GIB = 2 ** 30

test("the leader rejects new files beyond its heap's capacity, but still accepts deletions", () => {
  const limit = namespaceCapacity(4 * GIB)
  // At half a kilobyte per file, this is well within Node's default heap.
  expect(limit).toBeGreaterThan(3_000_000)
  expect(limit * 530).toBeLessThan(3 * GIB)
  const make = { part: 'dht', command: { type: 'mkdir', path: '/a', parents: true } } as const
  expect(() => checkNamespaceCapacity(make, limit - 1, 4 * GIB)).not.toThrow()
  expect(() => checkNamespaceCapacity(make, limit, 4 * GIB)).toThrow(
    expect.objectContaining({ code: 'BUSY', details: { what: 'files and directories', limit } }),
  )
  expect(() => checkNamespaceCapacity(make, limit, 8 * GIB)).not.toThrow()
  const expunge = { part: 'dht', command: { type: 'expunge', ageMs: 0 } } as const
  expect(() => checkNamespaceCapacity(expunge, limit, 4 * GIB)).not.toThrow()
})
