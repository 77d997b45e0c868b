import { afterAll, expect, test } from 'vitest'
import { createLocal, type ShoalContext } from '../../../src/index.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'
import { installRegistryPackages } from '../../support/closure/registry-packages.ts'

/** A broadcast has its own copy of a class that is neither self-contained nor registered first. */

const folder = new PackageFolder()
installRegistryPackages(folder)
afterAll(() => folder[Symbol.dispose]())

let programs = 0

/** @param text Defines `task` after the broadcast `b` of a `Money`. */
async function run(
  text: string,
  { top = '', isRegistered = false, state = 'static made = 0; serial = Money.made++' } = {},
) {
  const { make } = await folder.program<{ make: (mesh: ShoalContext) => () => unknown }>(
    `program-${++programs}.mjs`,
    `import { nameOf, register } from 'rules'
    class Money { cents = 5; ${state} }
    ${top}
    export function make(mesh) {
      ${isRegistered ? 'mesh.registerClass(Money)' : ''}
      const b = mesh.broadcast(new Money())
      ${text}
      return task
    }`,
  )
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const [result] = await mesh.range(1).map(make(mesh)).collect()
  return { result, warnings }
}

const REMEDY = /own copy of the class.*call mesh\.registerClass\(Money\) before broadcast\(\)/

test.each([
  'const task = () => b.value instanceof Money',
  'mesh.registerClass(Money)\nconst task = () => { const { value } = b; return value instanceof Money }',
])('instanceof on a copy is refused, with a remedy that works: %s', async text => {
  await expect(run(text)).rejects.toMatchObject({
    code: 'CLOSURE_REFUSED',
    message: expect.stringMatching(REMEDY),
  })
  expect(await run(text, { isRegistered: true })).toEqual({ result: true, warnings: [] })
  expect(await run(text, { state: '' })).toEqual({ result: true, warnings: [] })
})

test.each([
  ['the constructor', 'const task = () => b.value.constructor === Money'],
  [
    'two broadcasts',
    'const c = mesh.broadcast(new Money()), task = () => b.value instanceof c.value.constructor',
  ],
  ['another row', 'const task = () => new Money() instanceof Money && b.value.cents === 5'],
])('a copy that shows in %s causes a warning, whose remedy works', async (_, text) => {
  expect((await run(text)).warnings).toEqual([expect.stringMatching(REMEDY)])
  expect(await run(text, { isRegistered: true })).toEqual({ result: true, warnings: [] })
  expect(await run(text, { state: '' })).toEqual({ result: true, warnings: [] })
})

test('a copy that a registry would not know is refused, with a remedy that works', async () => {
  const [text, top] = ['const task = () => nameOf(b.value.constructor)', `register('money', Money)`]
  await expect(run(text, { top, state: '' })).rejects.toMatchObject({
    code: 'CLOSURE_REFUSED',
    message: expect.stringContaining('call mesh.registerClass(Money) before broadcast()'),
  })
  expect(await run(text, { top, isRegistered: true })).toEqual({ result: 'money', warnings: [] })
})

test.each([
  'const task = () => b.value.cents',
  'const task = () => b.value instanceof Error ? 0 : Math.max(b.value.cents, new Money().cents)',
  'class Other {}\nconst task = () => b.value instanceof Other ? 0 : b.value.cents',
])('a copy that cannot show causes none: %s', async text => {
  expect(await run(text)).toEqual({ result: 5, warnings: [] })
})

test('a refusal names the operator', async () => {
  await using mesh = createLocal()
  expect(() => mesh.broadcast(new WeakMap())).toThrow(/^broadcast\(\): /)
})
