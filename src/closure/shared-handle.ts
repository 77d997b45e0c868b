import type { PackageNeed } from './packages/packages.ts'

/** The packages that an encoded value of a shared variable names. A closure that holds these bytes needs them, too. */
export const packagesInBytes = new WeakMap<object, readonly PackageNeed[]>()

/** What a closure has in place of a shared variable: its name, and what a task must know of it beforehand. */
export interface ShippedHandle {
  what: 'broadcast' | 'accumulator'
  /** What a task must know of the variable. It is captured in turn. */
  of: unknown
}

/**
 * A variable that every peer knows by its id. Capture ships the reference in its place, never its value, and revive
 * asks the executing task for its own end of the variable.
 */
export abstract class SharedHandle {
  abstract readonly id: string
  /** Gives what a closure has in place of the variable. @throws where the variable cannot be used any more */
  abstract shipped(): ShippedHandle

  /** Those that its value names. */
  get packages(): readonly PackageNeed[] {
    return []
  }
}

/** The executing task's end of shared variables. */
export interface SharedPort {
  handle(what: ShippedHandle['what'], id: string, of: unknown): object
}
