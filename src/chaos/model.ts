import type { Operation } from './operation.ts'

/**
 * The sequential specification of an object. The checker searches for an order of a history's operations in which the
 * model gives the same results.
 */
export interface Model<State> {
  readonly name: string
  /** Names of its operations. Any other one in a history is an error of the history. */
  readonly operations: readonly string[]
  init(): State
  /**
   * The state after the operation, or undefined when it could not have had this output in this state. Never changes the
   * given state. With an unknown output: the state if it took effect here.
   */
  step(state: State, operation: Operation): State | undefined
  /** Equal for equal states, different for different ones. */
  fingerprint(state: State): string
  /**
   * Splits a history into independently checkable parts. All are linearizable if the whole is. The converse holds too,
   * unless the model documents otherwise.
   */
  split(history: readonly Operation[]): Map<string, Operation[]>
}

/** Splits by key. */
export function byKey(history: readonly Operation[]): Map<string, Operation[]> {
  return Map.groupBy(history, ({ key }) => key)
}
