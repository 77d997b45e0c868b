import { isClass } from '../classes/own-class.ts'
import { mentionsOf, type ModuleMention } from '../classes/variable-mentions.ts'
import { valueOf } from '../program/scope-index.ts'
import { originOf } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import type { Mention, Range } from '../syntax/mentions.ts'
import { isObject } from '../value-shape.ts'

const MODULE_PATH = /^(import\.meta|__vite_ssr_import_meta__|__dirname|__filename)$/

export type { ModuleMention }

/**
 * Finds the top-level variables that are reachable from the values that workers import, so that `CaptureGroup` knows
 * which of them to copy. An *early* variable is read while its module loads, so the worker's own value applies. A
 * *late* one is read when a function is called, so it gets the program's value.
 */
export class Reachability {
  /** Constants that cannot be copied. */
  readonly imported = new Set<TopLevelVariable>()
  /** The variables that get the program's values. For a class, its static fields do. */
  readonly copied = new Set<TopLevelVariable>()
  /** The classes that job code uses, and its functions that have properties. */
  readonly classes = new Map<TopLevelVariable, Function>()
  readonly variables = new Set<TopLevelVariable>()
  /** The reachable constants by value. Closures refer to these by name, so that each exists once on a worker. */
  readonly byValue = new Map<unknown, TopLevelVariable>()
  /** The references in reachable code, and whether each is evaluated at load time. */
  readonly mentions = new Map<Mention, ModuleMention & { isEarly: boolean }>()
  /** Incremented on every change, to detect the fixed point. */
  version = 0
  readonly #early = new Set<Range>()
  readonly #late = new Set<TopLevelVariable>()

  markImported(variable: TopLevelVariable): void {
    this.imported.add(variable)
    this.copied.delete(variable)
    this.#add(variable)
    if (variable.code === undefined) this.#reachEarly(variable)
    else this.use(variable)
    this.version++
  }

  /** Marks a variable as used by job code. */
  use(variable: TopLevelVariable): void {
    if (this.#late.has(variable)) return
    this.#late.add(variable)
    this.#add(variable)
    const value = variable.isConstant ? valueOf(variable)?.is : undefined
    const isOfClass = variable.code !== 'function' && isClass(value)
    const hasFields =
      typeof value === 'function' &&
      (isOfClass || (variable.code === 'function' && Object.keys(value).length > 0))
    if (hasFields) this.classes.set(variable, value)
    if (variable.code !== undefined) this.#follow(variable.module, variable, -1)
    else if (isOfClass) this.#reachEarly(variable)
    else if (this.imported.has(variable) || valueOf(variable) === undefined || isModulePath(variable))
      this.#reachEarly(variable)
    else this.copied.add(variable)
  }

  /** Follows a top-level statement. */
  run(module: OwnModule, statement: Range): void {
    if (this.#early.has(statement)) return
    this.#early.add(statement)
    this.#follow(module, statement, 0)
  }

  /** Follows the top-level statements that do something with a reached variable, such as adding a callback to it. */
  runStatementsOf(modules: Iterable<OwnModule>): void {
    const effects = [...modules].flatMap(module =>
      module.syntax.mentions.flatMap(mention => {
        const origin =
          mention.depth === 0 && mention.effect === 'statement' ? originOf(module, mention) : undefined
        return origin?.kind === 'variable' ? [{ module, mention, variable: origin.variable }] : []
      }),
    )
    for (let before = -1; before !== this.version;) {
      before = this.version
      for (const { module, mention, variable } of effects)
        if (this.variables.has(variable) && !this.copied.has(variable)) this.run(module, mention.statement)
    }
  }

  #reachEarly(variable: TopLevelVariable): void {
    if (this.#early.has(variable)) return
    this.#early.add(variable)
    this.#add(variable)
    this.#follow(variable.module, variable, variable.code === undefined ? 0 : 1)
    // Compilers declare the temporaries for decorators first, and assign them later.
    for (const { mention } of variable.isConstant ? mentionsOf(variable, [variable.module]) : [])
      if (mention.isAssigned) this.run(variable.module, mention.statement)
  }

  #add(variable: TopLevelVariable): void {
    this.version++
    this.variables.add(variable)
    const value = variable.isConstant ? valueOf(variable)?.is : undefined
    if ((isObject(value) || typeof value === 'symbol') && !this.byValue.has(value))
      this.byValue.set(value, variable)
  }

  /** @param earlyDepth References up to this function depth are evaluated at load time. */
  #follow(module: OwnModule, range: Range, earlyDepth: number): void {
    for (const mention of module.syntax.mentionsIn(range)) {
      const isEarly = mention.depth <= earlyDepth
      if (isEarly || !this.mentions.has(mention)) this.mentions.set(mention, { module, mention, isEarly })
      const origin = originOf(module, mention)
      if (origin?.kind !== 'variable') continue
      const { variable } = origin
      const isCallback = variable.code !== undefined && !mention.isCalled
      if (isEarly && !isCallback) this.#reachEarly(variable)
      if (!isEarly || isCallback || variable.code === 'class') this.use(variable)
    }
  }
}

/** Whether a constant derives from the module's own path, which is different on a worker. */
function isModulePath(variable: TopLevelVariable, seen = new Set<TopLevelVariable>()): boolean {
  if (seen.has(variable) || !variable.isConstant) return false
  seen.add(variable)
  const value = valueOf(variable)
  if (value !== undefined && typeof value.is !== 'string' && !(value.is instanceof URL)) return false
  return variable.module.syntax.mentionsIn(variable).some(mention => {
    const origin = originOf(variable.module, mention)
    return (
      MODULE_PATH.test(mention.name) || (origin?.kind === 'variable' && isModulePath(origin.variable, seen))
    )
  })
}
