import { flushCompileCache } from 'node:module'
import * as fc from 'fast-check'
import { afterEach, beforeAll, expect } from 'vitest'
import { pinSlowdown } from '../../src/base/time/overload.ts'
import { hasManySeeds } from './seeds.ts'
import { expectNoUnexpectedFallbacks } from './sql/fallbacks.ts'

// By default, every run has the same cases. With SHOAL_SEEDS=many they are new each time, and a failure prints its
// seed.
if (!hasManySeeds) fc.configureGlobal({ seed: 1 })

// Unit tests of timeouts must not depend on machine load. In e2e and chaos tests, timeouts adapt to load as in
// production.
pinSlowdown(/test\/(?:e2e|chaos)\//.test(expect.getState().testPath ?? '') ? undefined : 1)

// Node writes the compile cache at exit. Until then, in a fresh clone, every other process would compile the same modules again.
beforeAll(() => flushCompileCache())

afterEach(expectNoUnexpectedFallbacks)

/** A fast path for equal byte arrays, which vitest compares slowly. Unequal ones fall through, so that it prints a diff. */
function areEqualBytes(left: unknown, right: unknown): true | undefined {
  const areBytes =
    left instanceof Uint8Array && right instanceof Uint8Array && left.constructor === right.constructor
  return areBytes && Buffer.compare(left, right) === 0 ? true : undefined
}

/** A file handle that only the garbage collector closes is a leak. As an uncaught error it fails the run. */
function failOnLeakedHandle(warning: Error): void {
  if (/^Closing (?:file descriptor|directory handle).* on garbage collection/.test(warning.message))
    throw warning
}

// Test files share processes, and each runs this file. A tester that each added would slow every comparison of later files.
if (!process.listeners('warning').some(({ name }) => name === failOnLeakedHandle.name)) {
  process.on('warning', failOnLeakedHandle)
  expect.addEqualityTesters([areEqualBytes])
}
