import type { PackageDependency } from './package-dependency.ts'

/** The serialized form of a broadcast or accumulator. */
export interface ShippedHandle {
  what: 'broadcast' | 'accumulator'
  /** Metadata for tasks, which is captured recursively. */
  of: unknown
}

/**
 * A broadcast or accumulator. Capture serializes its id instead of its value, and deserialization resolves the id
 * through the running task.
 */
export abstract class SharedHandle {
  abstract readonly id: string
  /** @throws if the variable can no longer be used */
  abstract shipped(): ShippedHandle

  /** The packages that its value depends on. */
  get packages(): readonly PackageDependency[] {
    return []
  }
}

/** Resolves shared variables for the running task. */
export interface SharedPort {
  handle(what: ShippedHandle['what'], id: string, of: unknown): object
}
