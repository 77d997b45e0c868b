import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Task, type Attempt } from '../../../../src/rdd/scheduler/state/task-state.ts'
import { TaskHistory } from '../../../../src/rdd/scheduler/state/task-history.ts'
import { attemptKey } from '../../../../src/rdd/plan/task.ts'
import { taskId } from './scheduler-support.ts'

function newTask(history = new TaskHistory(), partition = 3): Task {
  return new Task({ stage: 0, partition, history })
}

function attempt(number: number, partition = 3): Attempt {
  return { id: taskId(0, partition, 1, number), peer: `p${number}`, startedMs: 0 }
}

type Act = 'begin' | 'end' | 'seal' | 'accept' | 'lose'

/** The transitions of docs/internals/protocols.md, by state and action. All others must throw. */
const ARROWS: Record<string, Partial<Record<Act, string>>> = {
  idle: { begin: 'running', end: 'idle', seal: 'sealed', accept: 'accepted' },
  running: { begin: 'running', end: 'running or idle', seal: 'sealed', accept: 'accepted' },
  sealed: { end: 'sealed', accept: 'accepted', lose: 'idle' },
  accepted: { end: 'accepted' },
}

test('a task allows only the documented state transitions', async () => {
  const acts = fc.array(fc.constantFrom<Act>('begin', 'begin', 'end', 'seal', 'accept', 'lose'), {
    maxLength: 20,
  })
  await fc.assert(
    fc.property(acts, all => {
      const task = newTask()
      let begun = 0
      const perform: Record<Act, () => unknown> = {
        begin: () => task.begin(attempt(begun++)),
        end: () => task.end([...task.attempts.keys()][0] ?? 'none'),
        seal: () => task.seal('p1'),
        accept: () => task.accept(),
        lose: () => task.lose(),
      }
      for (const act of all) {
        const before = task.state.is
        const expected = ARROWS[before]![act]
        if (expected === undefined) expect(perform[act]).toThrow(/task 0\.3 .*Its history: /)
        else perform[act]()
        expect(expected ?? before).toContain(task.state.is)
        task.assertInvariants()
      }
    }),
    { seed: 11 },
  )
})

test('attempts that still run when the result arrives are returned for cancellation', () => {
  for (const settle of ['seal', 'accept'] as const) {
    const task = newTask()
    task.begin(attempt(0))
    task.begin(attempt(1))
    expect(task[settle]('p0').map(({ peer }) => peer)).toEqual(['p0', 'p1'])
    expect(task.attempts.size).toBe(0)
  }
})

test('an error lists the last transitions of its own task only', () => {
  const history = new TaskHistory()
  const [task, other] = [newTask(history), newTask(history, 4)]
  for (let number = 0; number < 400; number++) {
    for (const [each, partition] of [
      [task, 3],
      [other, 4],
    ] as const) {
      each.begin(attempt(number, partition))
      each.end(attemptKey(attempt(number, partition).id))
    }
  }
  task.seal('p7')
  const [, shown] = messageOf(() => task.seal('p8')).split('Its history: ')
  const lines = shown!.split('; ')
  expect(lines).toHaveLength(10)
  expect(lines.slice(-3)).toEqual([
    `idle → running (${attemptKey(attempt(399).id)} at p399)`,
    `running → idle (${attemptKey(attempt(399).id)} ended)`,
    'idle → sealed (at p7)',
  ])
  expect(shown).not.toContain('0.4.')
})

function messageOf(act: () => unknown): string {
  try {
    act()
  } catch (error) {
    return (error as Error).message
  }
  return expect.unreachable('nothing was thrown')
}
