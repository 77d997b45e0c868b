import type { StreamContext } from '../../task/stream-step.ts'
import { isLazy, notIterable, type CallResults } from './call-results.ts'
import type { Caller, CallPolicy } from './caller.ts'
import { watchingFailures } from './failure-runs.ts'
import { inOrder } from './in-order.ts'

/** What the operators that make calls have in common. */

/** A user's function. `withPolicy` attaches the options that are not among the settings of its step. */
export type Called = ((...args: unknown[]) => unknown) & { [POLICY]?: NewerOptions }
export type NewerOptions = Omit<CallPolicy, 'operator' | 'retries'> & { concurrency?: number }
export const POLICY = Symbol('policy')

/** What an operator needs to call its function in one task. */
export interface Calling {
  fn: Called
  caller: Caller
  signal: AbortSignal
  task: StreamContext
}

export function policyOf(operator: string, fn: Called, retries: number): CallPolicy {
  const policy = { ...fn[POLICY], operator, retries }
  const { onError } = policy
  if (onError === undefined || (operator !== 'flatMapAsync' && operator !== 'mapBatches')) return policy
  // A message would otherwise become a row for each character.
  const checked = async (error: unknown, input: unknown): Promise<unknown> => {
    const rows = await onError(error, input)
    if (!isLazy(rows)) throw Object.assign(notIterable(`onError of ${operator}`, rows), { cause: error })
    return rows
  }
  return { ...policy, onError: checked }
}

/** Makes a call for each input until the caller stops, and yields the results in order. */
export async function* callEach<Input>(
  chunks: AsyncIterable<Iterable<Input>>,
  call: (input: Input) => Promise<CallResults>,
  concurrency: number,
  { caller, signal, task }: Omit<Calling, 'fn'>,
): AsyncGenerator<CallResults, void, undefined> {
  const { keepsResults = false } = caller.policy
  const keeping = (input: Input): Promise<CallResults> => caller.keepingResults(input, call)
  const isStopped = (): boolean => keepsResults && caller.isStopped
  const options = { concurrency, readsAhead: !task.calls.mayStopEarly, signal, isStopped }
  try {
    yield* watchingFailures(inOrder(chunks, keepsResults ? keeping : call, options), caller, task)
  } catch (error) {
    await caller.beforeFailing(error)
    throw error
  }
}
