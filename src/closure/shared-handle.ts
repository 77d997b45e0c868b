import type { PackageDependency } from './package-dependency.ts'

/** In a handle's metadata, it tells the optimizer that a value is plain data, which reading it never changes. */
export const PLAIN_VALUE = 'plain'

/** The serialized form of a broadcast or accumulator. */
export interface ShippedHandle {
  what: 'broadcast' | 'accumulator'
  /** Metadata for tasks, which is captured recursively. */
  of: unknown
}

/**
 * The base class of broadcast variables and accumulators. A closure that captures one is serialized with its id instead
 * of its value.
 */
export abstract class SharedHandle {
  /** Identifies the shared variable. */
  abstract readonly id: string
  /** @throws if the variable can no longer be used @internal */
  abstract shipped(): ShippedHandle

  /** Called when a function is captured that changes the value. @internal */
  markChanged(): void {}

  /** The packages that the value depends on, which Shoal sends along with it. */
  get packages(): readonly PackageDependency[] {
    return []
  }

  /** The program's functions and classes of which the value has its own copies. @internal */
  get functions(): readonly Function[] {
    return []
  }
}

/** Resolves shared variables for the running task. */
export interface SharedPort {
  handle(what: ShippedHandle['what'], id: string, of: unknown): object
}
