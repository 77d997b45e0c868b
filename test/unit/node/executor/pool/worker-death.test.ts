import { expect, test } from 'vitest'
import { workerDeath, type DeadProcess } from '../../../../../src/node/executor/pool/process-link.ts'

const HEAP = { type: 'memory', limitBytes: 64 }

test.each<[string, Partial<DeadProcess>, unknown]>([
  ['a full heap', { signal: 'SIGABRT', outputTail: 'FATAL ERROR: … JavaScript heap out of memory\n' }, HEAP],
  ['killed by the system', { signal: 'SIGKILL' }, HEAP],
  [
    'ended by its peer for its memory',
    { signal: 'SIGKILL', verdict: { heldBytes: 99, limitBytes: 90 } },
    { heldBytes: 99, limitBytes: 90 },
  ],
  [
    'an array that V8 cannot make',
    { signal: 'SIGTRAP', outputTail: '# Fatal JavaScript invalid size error 150000000' },
    { reason: expect.stringContaining('V8 cannot make') },
  ],
  ['a crash', { signal: 'SIGSEGV' }, { reason: 'its process was killed by SIGSEGV' }],
  ['no message', { verdict: { broken: '?' } }, { reason: expect.stringContaining('descriptor 3') }],
  ['no start', { failure: new Error('spawn EAGAIN') }, { reason: 'it could not start: spawn EAGAIN' }],
])('%s is told by its cause', (_, known, cause) => {
  const dead = { exitCode: null, signal: null, failure: undefined, outputTail: '', verdict: undefined }
  expect(workerDeath({ ...dead, heapBytes: 64, ...known })).toMatchObject(cause as object)
})
