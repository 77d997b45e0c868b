import { expect, onTestFinished, test, vi } from 'vitest'
import { ShoalError } from '../../../../src/base/index.ts'
import { SESSION_FILES } from '../../../../src/node/config.ts'
import { SessionFiles } from '../../../../src/node/files/session-files.ts'

test('directories that are discarded during an outage are removed after it', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const rm = vi.fn().mockRejectedValue(new Error('no leader'))
  const session = new SessionFiles({ rm }, { session: 's', onStored() {} })
  const stored = new Set(Array.from({ length: 100 }, () => session.newResultPath()))
  for (const path of [...stored, '/never-created']) session.discard(path)
  await vi.advanceTimersByTimeAsync(1)
  expect(rm).toHaveBeenCalledTimes(SESSION_FILES.removalsAtOnce)

  rm.mockImplementation(async path => {
    if (!stored.delete(path)) throw new ShoalError('NOT_FOUND', { path })
  })
  await vi.advanceTimersByTimeAsync(3 * SESSION_FILES.removalRetryMs)
  expect(stored.size).toBe(0)
  expect(rm).toHaveBeenCalledTimes(SESSION_FILES.removalsAtOnce + 101)
})
