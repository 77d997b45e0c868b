import { basename } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import {
  tryCapture,
  type CaptureOptions,
  type CaptureFailure,
  type TracedClosure,
} from '../capture/capture.ts'
import { isPlainData } from '../capture/plain-data.ts'
import { withAdvice } from '../capture/refusal.ts'
import { staticFieldsOf, type StaticField } from '../classes/static-fields.ts'
import { closureLimits } from '../config.ts'
import { inspector } from '../function-inspector.ts'
import { assignedExports, recordImportedValue } from '../imported-values.ts'
import { memberIndex, type PackageReference } from '../packages/package-exports.ts'
import {
  constantOf,
  importedName,
  indexScopesOf,
  indexCallerScopes,
  valueOf,
} from '../program/scope-index.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import { isObject, textOf } from '../value-shape.ts'
import type { ImportedName } from '../worker-modules.ts'
import { resultClassName, resultMemberName, resultName } from './everywhere-results.ts'
import { Reachability } from './reachability.ts'
import { advised } from './refusal-advice.ts'
import { forbiddenIn, withImports } from './top-level.ts'

export interface FunctionToCapture {
  fn: Function
  options: CaptureOptions
  /** An up-to-date capture of this function alone, which may be reused. */
  captured?: TracedClosure | undefined
}

/** An unserializable object may exceed the size limits before it is recognized. A retry raises them by this factor. */
const SEARCH_FACTOR = 16

/** The sources of functions known to run on workers. Module analysis treats the code inside them as job code. */
export const jobSources = new Set<string>()

/**
 * Captures the functions of an operator, an action or an `everywhere` call, and decides for each value whether workers
 * get a copy or import it. Whatever can be serialized is copied. If a top-level constant cannot, workers run its module
 * instead, and take from there the functions, classes and objects that it refers to, so each exists only once.
 */
export class CaptureGroup {
  readonly reach = new Reachability()
  /** The modules that workers must run, each with all that it imports. */
  readonly modules = new Set<OwnModule>()
  /** The modules that run for the sake of these classes. Unlike `modules`, they may not open connections while they load. */
  readonly classModules = new Map<OwnModule, Set<string>>()
  /** Snapshots of the variables that imported values read, and of static fields. Workers assign the last first. */
  readonly copies = new Map<TopLevelVariable, TracedClosure>()
  /** The values that packages and `everywhere` provide, because they cannot be copied. */
  readonly #names = new Map<unknown, ImportedName | PackageReference>()
  /** The objects inside `copies`, so that `order.status === Status.OPEN` holds between a closure and a module. */
  readonly #parts = new Map<unknown, ImportedName>()

  /**
   * @param ofCopies The options for the variables that imported values read.
   * @throws CLOSURE_REFUSED
   */
  captureAll(functions: readonly FunctionToCapture[], ofCopies: CaptureOptions): TracedClosure[] {
    for (;;) {
      const [before, assignedBefore] = [this.reach.version, assignedExports.size]
      this.#captureCopies(functions[0]?.options ?? ofCopies)
      const closures = functions.map(({ fn, options, captured }) => {
        const isValid = before === 0 && captured?.nodes.every(({ kind }) => kind !== 'imported') === true
        return isValid ? captured : this.#capture(fn, options)
      })
      if (this.reach.version !== before || assignedExports.size !== assignedBefore) continue
      if (before > 0) recordJobSources([...closures, ...this.copies.values()])
      return closures
    }
  }

  /** Makes workers run a module that defines or registers a class. */
  runForClass(module: OwnModule, name: string): void {
    const names = this.classModules.getOrInsertComputed(module, () => new Set())
    if (!names.has(name)) this.reach.version++
    names.add(name)
  }

  /** Captures a value if it can be copied. */
  #tryCopy(value: unknown, options: CaptureOptions): TracedClosure | undefined {
    const result = inspector().during(() => tryCapture(value, options, each => this.#nameOf(each)))
    return 'error' in result ? undefined : result
  }

  #captureCopies(options: CaptureOptions): void {
    const { classes, copied } = this.reach
    this.copies.clear()
    this.#parts.clear()
    const fields = [...classes].flatMap(([variable, type]) => this.#captureFields(variable, type, options))
    const variables = [...copied].filter(variable => !classes.has(variable))
    for (const variable of variables) {
      const closure = this.#capture(valueOf(variable)?.is, options, variable)
      if (copied.has(variable)) this.copies.set(variable, closure)
    }
    // A copied class shared these with the closure. They are named last, since variables are assigned in no fixed order.
    for (const [variable, closure] of this.classModules.size > 0 ? this.copies : [])
      this.#addParts({ variable, path: [variable.name], value: valueOf(variable)?.is }, closure)
    for (const [variable, closure] of fields.reverse()) this.copies.set(variable, closure)
  }

  #captureFields(
    type: TopLevelVariable,
    value: Function,
    options: CaptureOptions,
  ): [TopLevelVariable, TracedClosure][] {
    const fields = staticFieldsOf(type, value)
    // Next to state that cannot be copied, other objects may belong to a package, such as an ORM.
    const isWhole = fields.every(field => this.#tryCopy(field.value, options) !== undefined)
    if (isWhole) this.reach.copied.add(type)
    return fields.flatMap(field => {
      const closure = isWhole || isPlainData(field.value) ? this.#tryCopy(field.value, options) : undefined
      if (closure === undefined) return []
      this.#addParts(field, closure)
      return [[field.variable, closure]]
    })
  }

  #addParts({ variable, path, value }: StaticField, { trace }: TracedClosure): void {
    for (const [part, members] of memberIndex(value))
      if (typeof part !== 'function' && trace.stateful.has(part) && !this.#parts.has(part))
        this.#parts.set(part, { from: variable.module.url, path: [...path, ...members] })
  }

  /** @param copied The top-level variable that this value will overwrite on the worker. */
  #capture(value: unknown, options: CaptureOptions, copied?: TopLevelVariable): TracedClosure {
    const attempt = (limits: CaptureOptions = {}): TracedClosure | CaptureFailure => {
      let isRoot = copied?.isConstant === true && !this.reach.imported.has(copied)
      return inspector().during(() =>
        tryCapture(value, { ...options, ...limits }, each => {
          const isCopied = isRoot && each === value
          isRoot = false
          return isCopied ? resultName(each) : this.#nameOf(each)
        }),
      )
    }
    for (;;) {
      const result = attempt()
      if (!('error' in result)) return result
      if (result.isOversized && this.#nameLarge(result, copied)) continue
      const { maxBytes = closureLimits.maxBytes, maxNodes = closureLimits.maxNodes } = options
      const refused = result.isOversized
        ? attempt({ maxBytes: SEARCH_FACTOR * maxBytes, maxNodes: SEARCH_FACTOR * maxNodes })
        : result
      if ('error' in refused && !refused.isOversized) {
        if (!this.#findAndName(refused)) throw advised(refused, copied)
        continue
      }
      // A model that is too large for a closure still works if workers can make it, as one with #private fields does.
      const chain = result.instanceChain
      if (chain.length === 0 || !this.#findAndName({ ...result, chain })) throw result.error
    }
  }

  /** Like `#nameCause`, after indexing the scopes that may have a name for the cause, the cheapest first. */
  #findAndName(refused: CaptureFailure): boolean {
    indexScopesOf(refused.functions)
    if (this.#nameCause(refused)) return true
    indexScopesOf(refused.chain.flatMap(({ value }) => functionsIn(value)))
    indexCallerScopes()
    return this.#nameCause(refused)
  }

  #nameOf(value: unknown): ImportedName | PackageReference | undefined {
    const variable = this.reach.byValue.get(value)
    const name = resultName(value) ?? resultClassName(value) ?? this.#names.get(value)
    if (name === undefined && variable !== undefined) this.reach.use(variable)
    const found =
      name ?? (variable && { from: variable.module.url, path: [variable.name] }) ?? this.#parts.get(value)
    if (found !== undefined && 'from' in found) recordImportedValue(found, value)
    return found
  }

  /** Oversized data is still refused, unless workers create it anyway. */
  #nameLarge({ chain }: CaptureFailure, copied: TopLevelVariable | undefined): boolean {
    for (const { value } of chain) if (this.#name(value, resultName(value, true))) return true
    if (copied?.isConstant !== true || this.reach.imported.has(copied)) return false
    this.reach.markImported(copied)
    return isObject(valueOf(copied)?.is)
  }

  /** Replaces the innermost importable value on the path to the error with a reference. */
  #nameCause(refused: CaptureFailure): boolean {
    for (const [at, { value, byVariable }] of refused.chain.entries()) {
      const variable = constantOf(value)
      if (isObject(value) && this.#name(value, resultMemberName(value))) return true
      // A package may merely hold on to a value of the program.
      const isOwn = variable !== undefined && (variable.code !== undefined || !variable.module.isEntry)
      if (isObject(value) && !isOwn && this.#name(value, importedName(value))) return true
      if (variable === undefined || this.reach.imported.has(variable)) continue
      const isSubclass =
        typeof value === 'function' && Object.getPrototypeOf(value) === refused.chain[at - 1]?.value
      // Importing the function would bring the same variable, without the program's assignments.
      if (variable.code !== undefined && byVariable && !isSubclass) return false
      if (variable.module.isEntry || importsUnloaded(variable)) continue
      this.#take(variable, refused)
      return true
    }
    return false
  }

  #name(value: unknown, name: ImportedName | PackageReference | undefined): boolean {
    if (name === undefined || this.#names.has(value)) return false
    this.#names.set(value, name)
    return true
  }

  #take(variable: TopLevelVariable, { error }: CaptureFailure): void {
    const lead = `Workers would make ${variable.name} by running ${basename(variable.module.file)}, but`
    const needed = withImports(...this.modules)
    for (const module of withImports(variable.module)) {
      if (module.isEntry)
        throw withAdvice(
          error,
          `${lead} it imports the entry file ${basename(module.file)}, which they never run`,
        )
      const forbidden = forbiddenIn(module, {
        mayConnect: this.classModules.size === 0 || needed.has(module),
      })
      if (forbidden !== undefined)
        throw withAdvice(
          error,
          `${lead} ${forbidden}; move the value to a module of its own, or make it with everywhere(() => …)`,
        )
    }
    // Classes are taken last, so whatever is taken after one is for their sake.
    const [names] = this.classModules.values()
    if (names === undefined) this.modules.add(variable.module)
    else if (!this.classModules.has(variable.module)) this.classModules.set(variable.module, new Set(names))
    this.reach.markImported(variable)
    this.reach.runStatementsOf(withImports(...this.modules, ...this.classModules.keys()))
  }
}

export function recordJobSources(closures: readonly TracedClosure[]): void {
  for (const { trace } of closures) for (const fn of trace.functions) jobSources.add(textOf(fn))
}

/** A wrapper from a package, such as `memoize(f)`, often closes over a user function. */
function functionsIn(value: unknown): Function[] {
  const [scope] = typeof value === 'function' ? inspector().inspect(value).scopes : []
  if (scope?.type.startsWith('Closure') !== true) return []
  // Reading an uninitialized variable throws.
  const values = orUndefined(() => Object.values(scope.variables)) ?? []
  return values.filter(each => typeof each === 'function')
}

/** Whether a function lazily imports a user file that the program has not loaded, and that workers therefore lack. */
function importsUnloaded({ module, code, start, end }: TopLevelVariable): boolean {
  const text = code === undefined ? '' : module.text.slice(start, end)
  return module.syntax.dependencies.some(
    ({ specifier, isStatic }) =>
      !isStatic && text.includes(specifier) && (module.target(specifier)?.kind ?? 'file') === 'file',
  )
}
