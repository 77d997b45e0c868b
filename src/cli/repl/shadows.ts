import vm from 'node:vm'
import type { VariableUse } from '../../rdd/index.ts'

/** Packages test for these globals to detect their runtime. */
const SNIFFED = 'window self document location module exports define require Deno Bun'.split(' ')

/**
 * User variables that shadow Node's globals. On the global object they would replace what Shoal and Node use, so they
 * are stored here, and statements that may refer to them run inside `with (variables)`. All other variables are global,
 * because `with` makes every lookup about ten times slower.
 */
export class Shadows {
  readonly variables: object = Object.create(null)
  readonly #reserved = new Set([...Object.getOwnPropertyNames(globalThis), ...SNIFFED])
  #language: Set<string> | undefined

  /** Whether a variable of this name must stay off the global object. */
  isReserved(name: string): boolean {
    return this.#reserved.has(name)
  }

  /** Makes the variable. It has the global's value until it is assigned, as in `const fetch = cached(fetch)`. */
  declare(name: string): void {
    const value = this.read(name)
    Object.defineProperty(this.variables, name, { value, writable: true, enumerable: true })
  }

  /** Resolves a name as a cell would. */
  read(name: string): unknown {
    return Reflect.get(name in this.variables ? this.variables : globalThis, name)
  }

  /**
   * Whether a use of a name may mean a variable of the user's, now or after a later declaration. Hot loops use the language's
   * built-ins and members such as `performance.now`, so these count only once they are declared.
   */
  mayMean(name: string, { whole, members }: VariableUse): boolean {
    if (name in this.variables) return true
    if (!this.isReserved(name)) return false
    this.#language ??= new Set(vm.runInNewContext('Object.getOwnPropertyNames(globalThis)'))
    if (this.#language.has(name) && !name.endsWith('escape')) return false
    return whole || [...members].some(member => !(member in Object(this.read(name))))
  }
}

/** Created before the REPL and the kernel add their own globals. */
export const shadows = new Shadows()
