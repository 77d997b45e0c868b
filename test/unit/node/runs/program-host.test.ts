import childProcess from 'node:child_process'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { afterEach, expect, test, vi } from 'vitest'
import { ShoalError, silentLogger } from '../../../../src/base/index.ts'
import { ProgramHost } from '../../../../src/node/jobs/runs/program-host.ts'
import { runProgramProcess } from '../../../../src/node/jobs/runs/program-process.ts'
import { RUN_LIMITS } from '../../../../src/node/run-config.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

test('a spawn that fails with EMFILE rejects, and causes no unhandled error', async () => {
  // As in Node: the child has neither a pid nor pipes, and the error follows.
  const child = new EventEmitter()
  vi.spyOn(childProcess, 'spawn').mockReturnValue(child)
  syncBuiltinESMExports()
  const { signal } = new AbortController()
  const options = { file: 'job.ts', args: [], cwd: '.', variables: {}, memoryBytes: 1, onOutput() {} }
  const ended = runProgramProcess({ ...options, cancelled: signal, stopped: signal })
  child.emit('error', new Error('spawn EMFILE'))
  await expect(ended).rejects.toThrow('spawn EMFILE')
})

test('an attempt removes the output of forgotten ones, and backs off by the interruptions in a row', async () => {
  vi.useFakeTimers()
  const attempts = [{ peer: 'other', end: { outcome: 'lost' } }, { peer: 'self' }]
  const run = { jobId: '1f0c9a2b3d4e/0', program: { id: '2f0c9a2b3d4e/0' }, attempts, earlierAttempts: 98 }
  const proposed = []
  const meshLog = {
    state: { runs: { list: () => [run] } },
    onApplied() {},
    onRestored() {},
    proposeRuns: async command => ({ ok: proposed.push(command) > 0 }),
  }
  const files = {
    ls: async () => ['97-0', '98-3', '99-0', 'program'].map(name => ({ name, path: name })),
    rm: vi.fn(async () => {}),
    get: () => ReadableStream.from([Promise.reject(new ShoalError('NO_QUORUM', {}, 'no leader'))]),
  }
  const host = new ProgramHost({ self: 'self', meshLog, files, log: silentLogger })
  host.start()
  await vi.advanceTimersByTimeAsync(2 * RUN_LIMITS.retryMs - 1)
  expect(proposed).toMatchObject([{ type: 'begin' }])
  await vi.advanceTimersByTimeAsync(1)
  expect(proposed[1].end).toEqual({ outcome: 'lost', reason: 'it could not start: no leader' })
  expect(files.rm.mock.calls.map(([path]) => path)).toEqual(['97-0', '98-3'])
  await host.stop()
})
