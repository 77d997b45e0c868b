import { expect, test } from 'vitest'
import { workerDeath, type DeadProcess } from '../../../../../src/node/executor/pool/process-link.ts'

const HEAP = { type: 'memory', limitBytes: 64 }

test.each<[string, Partial<DeadProcess>, unknown]>([
  ['a full heap', { signal: 'SIGABRT', outputTail: 'FATAL ERROR: … JavaScript heap out of memory\n' }, HEAP],
  ['a kill by the OS', { signal: 'SIGKILL' }, HEAP],
  [
    'a kill by the peer for exceeding the memory limit',
    { signal: 'SIGKILL', verdict: { heldBytes: 99, limitBytes: 90 } },
    { heldBytes: 99, limitBytes: 90 },
  ],
  [
    'an array too large for V8',
    { signal: 'SIGTRAP', outputTail: '# Fatal JavaScript invalid size error 150000000' },
    { reason: expect.stringContaining('V8 cannot make') },
  ],
  ['a crash', { signal: 'SIGSEGV' }, { reason: 'its process was killed by SIGSEGV' }],
  ['a broken pipe', { verdict: { broken: 'a handler threw' } }, { reason: 'a handler threw' }],
  ['a spawn failure', { failure: new Error('spawn EAGAIN') }, { reason: 'it could not start: spawn EAGAIN' }],
])('a worker death from %s is reported with its cause', (_, known, cause) => {
  const dead = { exitCode: null, signal: null, failure: undefined, outputTail: '', verdict: undefined }
  expect(workerDeath({ ...dead, heapBytes: 64, ...known })).toMatchObject(cause as object)
})
