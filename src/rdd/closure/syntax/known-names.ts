import type { AnyNode, Function as FunctionLike } from 'acorn'
import { CONSTANTS, STANDARD } from './reading-calls.ts'

/** What a function does with its given arguments: those that others go on using. */
export interface ArgumentUse {
  /** The function may change a given argument, or keep a part of it. */
  unsafe: boolean
  /** The function's result may be, or contain, a part of a given argument. */
  returnsGiven: boolean
  /** The function has to do with values that may have functions of the user's… */
  foreign: boolean
  /** …and takes methods of given values, or methods that get such, for those of the engine. */
  callsMethods: boolean
}

/** What a captured variable holds. */
export type Captured =
  /** Data without functions. */
  | 'data'
  /** A function whose text is known: what a call does with its arguments, `true` standing for given ones. */
  | ((given: readonly boolean[]) => ArgumentUse)
  /** Anything else of the user's. */
  | 'foreign'

/**
 * What is known of the names in a function's text, from one walk over it to the next. Scopes are not told apart: a name is what
 * any declaration or assignment anywhere in the text makes it.
 */
export class KnownNames {
  readonly #captured: ReadonlyMap<string, Captured>
  readonly #declared = new Set<string>()
  /** Variables that may hold a part of a given argument. */
  readonly #given = new Set<string>()
  /** Functions that stand in one constant each, and are only called. */
  readonly #functions = new Map<string, FunctionLike>()
  #version = 0

  constructor(captured: ReadonlyMap<string, Captured>) {
    this.#captured = captured
  }

  /** Grows with everything that is learnt. */
  get version(): number {
    return this.#version
  }

  /** The global that an identifier means, unless a variable hides it. */
  global(node: AnyNode): string | undefined {
    if (node.type !== 'Identifier') return undefined
    return this.#declared.has(node.name) || this.#captured.has(node.name) ? undefined : node.name
  }

  /** The global that an identifier means, when functions hang on it that another name would hide from the walk. */
  globalObject(node: AnyNode): string | undefined {
    const global = this.global(node)
    return global === undefined || CONSTANTS.has(global) ? undefined : global
  }

  functionOf(name: string): FunctionLike | undefined {
    return this.#functions.get(name)
  }

  /** The captured variable that a call means: undefined where the text has a variable of that name, too. */
  captured(name: string): Captured | undefined {
    return this.#declared.has(name) ? undefined : this.#captured.get(name)
  }

  /** Whether the variable may hold functions of the user's. It may be a parameter here and a captured variable there. */
  isForeign(name: string): boolean {
    const captured = this.#captured.get(name)
    if (captured !== undefined) return captured !== 'data'
    return !this.#declared.has(name) && !STANDARD.has(name)
  }

  isGiven(name: string): boolean {
    return this.#given.has(name)
  }

  declare(name: string): void {
    if (this.#declared.has(name)) return
    this.#declared.add(name)
    this.#version++
  }

  /** The variable may hold a part of a given argument from now on. False when it outlives the call, and so would the part. */
  give(name: string): boolean {
    if (!this.#declared.has(name) || this.#captured.has(name)) return false
    if (!this.#given.has(name)) this.#version++
    this.#given.add(name)
    return true
  }

  /** The name stands for this function. False when it stands for something else, too. */
  define(name: string, fn: FunctionLike): boolean {
    const known = this.#functions.get(name)
    if (known !== undefined) return known === fn
    if (this.#declared.has(name)) return false
    this.#functions.set(name, fn)
    this.declare(name)
    return true
  }
}
