import { ShoalError } from '../base/index.ts'

/** The error of a job whose functions can be sent, but would not do on a worker what they do in the program. */
export function jobRefusal(reason: string, options?: { cause: unknown }): ShoalError<'CLOSURE_REFUSED'> {
  return new ShoalError('CLOSURE_REFUSED', { variable: '', reason }, reason, options)
}
