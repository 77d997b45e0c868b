import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { isStandardGlobal } from '../../../src/closure/builtin-references.ts'
import { isReplacement } from '../../../src/closure/replaced-globals.ts'

const closure = (file: string): string =>
  JSON.stringify(new URL(`../../../src/closure/${file}.ts`, import.meta.url).href)

/** Replaces globals before and after Shoal is loaded, and restores them before the main closure is deserialized. */
const PROGRAM = `
const before = { escape, unescape, atob, btoa, performance, Event, structuredClone }
const { btoa: nodesBtoa } = before
globalThis.escape = text => text.replaceAll('<', '&lt;')
globalThis.btoa = text => nodesBtoa(text) + '!'
const { capture } = await import(${closure('capture/capture')})
const { encodeClosure } = await import(${closure('closure-codec')})
const { deserializeClosure } = await import(${closure('deserialize/deserialize')})
capture(() => Math.max)
const nodesUnescape = unescape
const secret = new WeakMap()
globalThis.unescape = text => nodesUnescape(text) + '?'
globalThis.performance = { score: 3 }
globalThis.Event = class { next = () => new Event(); day = 4 }
globalThis.structuredClone = value => secret.get(value)
const alias = escape
const captured = capture(() => [
  escape('<'), alias('<'), btoa('a'), unescape('%41'), performance.score, new Event().next().day, structuredClone(5),
])
const early = deserializeClosure(encodeClosure(capture(() => [btoa('a'), unescape('%41')])))()
Object.assign(globalThis, before)
const { warnings } = captured
console.log(JSON.stringify({ early, values: deserializeClosure(encodeClosure(captured))(), warnings }))
`

test('a replaced global is serialized by value, or causes a warning if it cannot be', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', PROGRAM])
  const { early, values, warnings } = JSON.parse(stdout)
  expect(values).toEqual(['&lt;', '&lt;', 'YQ==!', 'A?', 3, 4, 5])
  expect(early).toEqual(['YQ==!', 'A?'])
  expect(JSON.stringify(warnings)).toContain('the global structuredClone cannot be copied')
  expect(warnings).toHaveLength(1)
})

test("none of Node's own globals counts as replaced", () => {
  const names = Object.getOwnPropertyNames(globalThis).filter(isStandardGlobal)
  expect(names.filter(name => isReplacement(name, Reflect.get(globalThis, name)))).toEqual([])
})
