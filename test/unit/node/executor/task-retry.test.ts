import { expect, test } from 'vitest'
import type { WireError } from '../../../../src/base/index.ts'
import { EXECUTOR } from '../../../../src/node/config.ts'
import { decideRetry, FIRST_TRY } from '../../../../src/node/executor/task-retry.ts'

const id = { stage: 2, partition: 5, attempt: 0, term: 1 }
const crash: WireError = { code: 'INTERNAL', message: 'it crashed', details: {} }
const oom: WireError = { code: 'TASK_OOM', message: 'out of memory', details: {} }
const poison = { code: 'TASK_POISON', details: { stage: 2, partition: 5 }, cause: crash }

test.each([
  [
    'a first crash is retried in a fresh worker',
    'any',
    crash,
    { retry: { place: 'fresh', failedStarts: 1 } },
  ],
  [
    'a task that is out of memory is retried alone',
    'any',
    oom,
    { retry: { place: 'alone', failedStarts: 1 } },
  ],
  [
    'a task that runs out of memory in a fresh worker is retried alone',
    'fresh',
    oom,
    { retry: { place: 'alone' } },
  ],
  ['a task that runs out of memory while running alone is not retried', 'alone', oom, { error: oom }],
  ['a crash of a fresh worker is blamed on the task', 'fresh', crash, { error: poison }],
  ['a crash while running alone is blamed on the task', 'alone', crash, { error: poison }],
] as const)('%s', (_, place, error, decision) => {
  expect(decideRetry({ place, failedStarts: 1 }, { hadBegun: true, error }, id)).toMatchObject(decision)
})

test('a worker that did not start is replaced a limited number of times, and the task is not blamed', () => {
  const exit = { hadBegun: false, error: crash }
  expect(decideRetry(FIRST_TRY, exit, id)).toEqual({ retry: { place: 'any', failedStarts: 1 } })
  const last = EXECUTOR.startTriesMax - 1
  expect(decideRetry({ place: 'fresh', failedStarts: last - 1 }, exit, id)).toEqual({
    retry: { place: 'fresh', failedStarts: last },
  })
  expect(decideRetry({ place: 'fresh', failedStarts: last }, exit, id)).toEqual({ error: crash })
})
