import { ShoalError } from '../../../base/errors.ts'
import type { ActionOptions } from '../run.ts'

/** A result that is on its way, and can be called off: it rejects with CANCELLED then. */
export interface FutureAction<T> extends Promise<T> {
  cancel(reason?: string): void
}

/** @param run The action, with the signal that calls it off. */
export function future<T>(
  name: string,
  options: ActionOptions = {},
  run: (options: ActionOptions) => Promise<T>,
): FutureAction<T> {
  const stop = new AbortController()
  const signal = options.signal === undefined ? stop.signal : AbortSignal.any([options.signal, stop.signal])
  const cancel = (reason = 'its future was cancelled'): void => {
    const what = `${options.name ?? name}(): ${reason}`
    stop.abort(new ShoalError('CANCELLED', { what }, what))
  }
  return Object.assign(run({ name, ...options, signal }), { cancel })
}
