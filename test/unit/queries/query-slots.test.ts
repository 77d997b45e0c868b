import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { toWire } from '../../../src/base/index.ts'
import { SQL_API } from '../../../src/queries/config.ts'
import { QuerySlots } from '../../../src/queries/query-slots.ts'

/** Each letter is a query of that reader, and `-` one of a token's holder. */
async function arrive(users: string) {
  const slots = new QuerySlots()
  const stop = new AbortController()
  onTestFinished(() => stop.abort())
  const releases: (() => void)[] = []
  const seen = { started: '', refused: new Array<string>() }
  for (const user of users)
    slots.acquire(user === '-' ? undefined : user, stop.signal).then(
      release => {
        seen.started += user
        releases.push(release)
      },
      (error: unknown) => seen.refused.push(`${user} ${toWire(error).code}`),
    )
  await setImmediate()
  const end = async (index: number): Promise<void> => {
    releases[index]!()
    await setImmediate()
  }
  return { seen, end }
}

test.each([
  ['aaaaa-', 'aaa-'],
  ['ababab-', 'aba-'],
  ['aaaab', 'aaab'],
  ['-----', '----'],
])('of the queries %s, %s start at once', async (users, started) => {
  expect((await arrive(users)).seen.started).toBe(started)
})

test('users take turns in the slot that a reader leaves', async () => {
  const { seen, end } = await arrive('aaaabbbccc--')
  for (let index = 3; index < 11; index++) await end(index)
  expect(seen.started).toBe('aaabbc-bc-c')
  await end(0)
  expect(seen.started).toBe('aaabbc-bc-ca')
})

test('a reader fills only its own queue, and all queues have a common bound', async () => {
  const full = (user: string): string => user.repeat(SQL_API.waitingMax)
  const { seen } = await arrive(`----${full('a')}a${full('-')}${full('b')}c`)
  expect(seen.refused).toEqual(['a BUSY', 'c BUSY'])
})
