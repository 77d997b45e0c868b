import { onTestFinished } from 'vitest'
import { KEPT_COPIES } from '../../../src/sql/streams/files/input-copies.ts'

/** Lowers the bounds on the copies of finished batches for one test. */
export function keepAtMost(bounds: Partial<typeof KEPT_COPIES>): void {
  const before = { ...KEPT_COPIES }
  Object.assign(KEPT_COPIES, bounds)
  onTestFinished(() => void Object.assign(KEPT_COPIES, before))
}
