import { encodeRows, takeUndeclared } from '../../rows/index.ts'
import { describeUndeclared } from '../shared/task-warnings.ts'
import type { CaptureEnvironment } from './operand.ts'
import { warnOnce } from './plan-functions.ts'

/** Encodes the zero value of an aggregation as a row, and warns of the instances in it that become plain objects. */
export function encodedZero(zero: unknown, environment: CaptureEnvironment): Uint8Array {
  takeUndeclared()
  const encoded = encodeRows([zero])
  for (const { name } of takeUndeclared()) warnOnce(environment)(describeUndeclared(name))
  return encoded
}
