import vm from 'node:vm'
import { ShoalError } from '../../base/errors.ts'
import type { VariableUse } from '../../rdd/index.ts'

/** Packages test for these globals to detect their runtime. */
const SNIFFED = 'window self document location module exports define require Deno Bun'.split(' ')

/** A use of a global in a function outside `with`, which no later declaration can reach. */
export interface GlobalUse extends Pick<VariableUse, 'whole' | 'members'> {
  name: string
  /** The snippet that has the function. */
  file: string
}

/**
 * User variables that shadow Node's globals. On the global object they would replace what Shoal and Node use, so they
 * are stored here, and statements that may refer to them run inside `with (variables)`. All other variables are global,
 * because `with` makes every lookup about ten times slower.
 */
export class Shadows {
  readonly variables: object = Object.create(null)
  readonly #reserved = new Set([...Object.getOwnPropertyNames(globalThis), ...SNIFFED])
  readonly #globalUses = new Map<string, GlobalUse[]>()
  #language: Set<string> | undefined

  /** Whether a variable of this name must stay off the global object. */
  isReserved(name: string): boolean {
    return this.#reserved.has(name)
  }

  /**
   * Makes the variable. It has the global's value until it is assigned, as in `const fetch = cached(fetch)`. An assignment
   * throws SYNTAX_ERROR if its value is a replacement that an earlier function would miss.
   */
  declare(name: string): void {
    let value = this.read(name)
    const uses = this.#globalUses.get(name)
    if (uses === undefined)
      Object.defineProperty(this.variables, name, { value, writable: true, enumerable: true })
    else if (!(name in this.variables))
      Object.defineProperty(this.variables, name, {
        enumerable: true,
        get: () => value,
        set(assigned: unknown) {
          const missing = uses.find(use => replaces(assigned, use))
          if (missing !== undefined) throw missedReplacement(missing)
          value = assigned
        },
      })
  }

  /** Call it for the functions of each snippet that runs. */
  recordGlobalUse(use: GlobalUse): void {
    this.#globalUses.getOrInsertComputed(use.name, () => []).push(use)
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

/** Whether the value could serve the function in place of the global. `function process(row)` cannot serve `process.env`. */
function replaces(value: unknown, { name, whole, members }: GlobalUse): boolean {
  const original: unknown = Reflect.get(globalThis, name)
  const own = Object(value)
  // A module such as `node:crypto` does what its global does.
  const module = process.getBuiltinModule(`node:${name}`)
  if (Object.is(value, original) || (module !== undefined && [own, own.default].includes(module)))
    return false
  if (whole && typeof value === typeof original) return true
  return members.values().some(member => member in own && own[member] !== Object(original)[member])
}

function missedReplacement({ name, file }: GlobalUse): ShoalError<'SYNTAX_ERROR'> {
  const reason =
    `a function in ${file} would go on using the global ${name} instead of this one: choose another name, ` +
    `or restart and declare ${name} before the functions that use it`
  return new ShoalError('SYNTAX_ERROR', { file, reason }, reason)
}

/** Created before the REPL and the kernel add their own globals. */
export const shadows = new Shadows()
