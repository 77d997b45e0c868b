import { afterEach, expect, test, vi } from 'vitest'
import { noteDegraded } from '../../../src/cli/files/transfer-summary.ts'

afterEach(() => vi.restoreAllMocks())

test.each([
  [{ degraded: 2 }, '2 partitions under-replicated for now: too few peers answered\n'],
  [
    { degraded: 1, fullDisks: ['p2', 'p3'] },
    '1 partition under-replicated for now: no space on the disks of p2, p3\n',
  ],
  [{}, ''],
])('explains the under-replication in %j', (stored, said) => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  noteDegraded(stored, { json: false, wait: true, stale: false, debug: false })
  expect(write.mock.calls.map(([text]) => text).join('')).toBe(said)
})
