import { expect, test } from 'vitest'
import { selfTimes, type CpuProfile } from '../../../src/base/process/cpu-profile.ts'
import { registerInlinable, withInlinedFunctions } from '../../../src/closure/profiles/inlined-functions.ts'

function register(pipeline: string, name: string, file: string, line: number, lines = 1): void {
  registerInlinable(pipeline, { name, source: '\n'.repeat(lines - 1), location: { file, line, column: 1 } })
}

/** The milliseconds by function, given the number of 1 ms samples in each line of a script. */
function timesOf(url: string, ticksByLine: Record<number, number>): Record<string, number> {
  const positionTicks = Object.entries(ticksByLine).map(([line, ticks]) => ({ line: Number(line), ticks }))
  const samples = positionTicks.flatMap(({ ticks }) => Array.from({ length: ticks }, () => 1))
  const profile: CpuProfile = {
    nodes: [
      { id: 1, callFrame: { functionName: 'loop', url, lineNumber: 0, columnNumber: 0 }, positionTicks },
    ],
    samples,
    timeDeltas: [0, ...samples.map(() => 1_000)],
  }
  return Object.fromEntries(selfTimes(withInlinedFunctions(profile)).map(({ name, ms }) => [name, ms]))
}

test("a loop's samples go to the innermost function that has their line", () => {
  register('nested', 'outer', '/app/a.ts', 3, 5)
  register('nested', 'inner', '/app/a.ts', 5)
  const ticks = { 2: 1, 3: 2, 5: 4, 7: 8, 8: 16 }
  expect(timesOf('shoal-generated:nested', ticks)).toEqual({ loop: 17, outer: 10, inner: 4 })
  expect(timesOf('shoal-generated:nested#0', ticks)).toEqual({ loop: 17, outer: 10, inner: 4 })
})

test('the first line, and a line of two files, stay with the loop', () => {
  register('unclear', 'a', '/app/a.ts', 1, 3)
  register('unclear', 'b', '/app/b.ts', 3)
  expect(timesOf('shoal-generated:unclear', { 1: 1, 2: 2, 3: 4 })).toEqual({ loop: 5, a: 2 })
})

test('other pipelines and other scripts keep their samples', () => {
  register('own', 'a', '/app/a.ts', 2)
  expect(timesOf('shoal-generated:other', { 2: 3 })).toEqual({ loop: 3 })
  expect(timesOf('file:///app/b.ts', { 2: 3 })).toEqual({ loop: 3 })
})
