import { AsyncLocalStorage } from 'node:async_hooks'
import { ShoalError } from '../../base/errors.ts'

const refusing = new AsyncLocalStorage<true>()

/** Runs a look-up that fails with CANCELLED where it would start a job, such as the columns that Tab offers. */
export function withoutJobs<T>(lookUp: () => T): T {
  return refusing.run(true, lookUp)
}

export function areJobsRefused(): boolean {
  return refusing.getStore() === true
}

export function jobRefused(): ShoalError {
  const what = 'a look-up that needs a job'
  return new ShoalError('CANCELLED', { what }, `${what} was cancelled`)
}
