import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const HEADING = 'Before this error, these statements took effect, and they are not undone:'

async function effectsOf(script: string): Promise<string[] | undefined> {
  const error: unknown = await createLocal()
    .execute(script)
    .catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'SQL_INVALID', details: { position: script.indexOf('cont(') } })
  return String(error).split(`${HEADING}\n  `)[1]?.split('\n  ')
}

test('the error of a script lists the statements that took effect', async () => {
  const script = 'create view v as select 1; drop table if exists gone; drop view v; select cont(1)'
  expect(await effectsOf(script)).toEqual([
    expect.stringMatching(/^statement 1: created the view v/),
    expect.stringMatching(/^statement 3: dropped the view v/),
  ])
  expect(await effectsOf('drop table if exists gone; select cont(1)')).toBeUndefined()
})

test('a long list of effects ends with the last statement that had one', async () => {
  const views = Array.from({ length: 12 }, (_, at) => `create view v${at} as select 1;`)
  const effects = await effectsOf(`${views.join('')} select cont(1)`)
  expect(effects).toHaveLength(11)
  expect(effects?.at(-1)).toBe('and 2 more, up to statement 12')
})
