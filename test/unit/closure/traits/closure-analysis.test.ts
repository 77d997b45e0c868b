import { expect, test } from 'vitest'
import {
  capture,
  encodeClosure,
  mayReuseObjects,
  mayWait,
  statelessFunction,
} from '../../../../src/closure/index.ts'
import { analysisOf } from '../../../../src/closure/traits/closure-analysis.ts'

test('questions about a closure share its graph and its trees', () => {
  const closure = encodeClosure(capture((n: number) => n + 1))
  const analysis = analysisOf(closure)
  expect(statelessFunction(closure)).toBe(analysis.functions[0])
  expect(analysis.program()?.type).toBe('Program')
  expect(analysisOf(closure).program()).toBe(analysis.program())
})

test('a damaged closure that one question takes for empty still fails another', () => {
  const damaged = encodeClosure(capture((n: number) => n + 1)).subarray(0, 10)
  expect(statelessFunction(damaged)).toBeUndefined()
  expect(mayReuseObjects(damaged)).toBe(false)
  expect(() => mayWait(damaged)).toThrow(expect.objectContaining({ code: 'BAD_MESSAGE' }))
})
