import { basename } from 'node:path'
import { tryCapture, type CaptureOptions, type Refused, type TracedClosure } from '../capture/capture.ts'
import { withAdvice } from '../capture/refusal.ts'
import { closureLimits } from '../config.ts'
import { inspectFunction, locateFunction, sharingScripts } from '../function-inspector.ts'
import { noteNamed } from '../imported-values.ts'
import type { PackageName } from '../packages/package-exports.ts'
import { constantOf, importedName, learnFrom, learnFromCallers, valueOf } from '../program/homes.ts'
import { cellsSoFar, type OwnModule, type TopVariable } from '../program/own-modules.ts'
import { isObject, textOf } from '../value-shape.ts'
import type { ImportedName } from '../worker-modules.ts'
import { madeMemberName, madeName } from './made-values.ts'
import { Reach } from './reach.ts'
import { forbiddenIn, withImports } from './top-level.ts'

export interface FunctionToCapture {
  fn: Function
  options: CaptureOptions
  /** A capture of this moment that was made without regard to the other functions. */
  captured?: TracedClosure | undefined
}

/** An object that cannot be copied may exceed the limits before that shows. The search for it goes this much further. */
const SEARCH_FACTOR = 16

const ENTRY_ADVICE =
  'Workers never run an entry file or a cell: make the value with everywhere(() => …), or export it from another module'

/** The texts of the functions that have used values from modules. They are code of jobs, wherever they stand. */
export const jobTexts = new Set<string>()

/**
 * Captures functions that belong together, and chooses what they take from modules. What can be copied is copied. A top-level
 * constant that cannot comes from its module, and so do the functions, classes and objects that it refers to.
 */
export class Choice {
  readonly reach = new Reach()
  /** The modules that workers must run, each with all that it imports. */
  readonly modules = new Set<OwnModule>()
  /** The program's values of the variables that values from modules read. */
  readonly copies = new Map<TopVariable, TracedClosure>()
  /** The values that packages and `everywhere` provide, because they cannot be copied. */
  readonly #names = new Map<unknown, ImportedName | PackageName>()

  /** @throws CLOSURE_REFUSED */
  captureAll(functions: readonly FunctionToCapture[]): TracedClosure[] {
    for (;;) {
      const before = this.reach.version
      const closures = functions.map(({ fn, options, captured }) => {
        const isValid = before === 0 && captured?.nodes.every(({ kind }) => kind !== 'imported') === true
        return isValid ? captured : this.#capture(fn, options)
      })
      this.copies.clear()
      for (const variable of this.reach.copied) {
        const closure = this.#capture(valueOf(variable)?.is, functions[0]!.options, variable)
        if (this.reach.copied.has(variable)) this.copies.set(variable, closure)
      }
      if (this.reach.version !== before) continue
      if (before > 0) noteJobTexts([...closures, ...this.copies.values()])
      return closures
    }
  }

  /** @param copied The variable whose value this is, if it is to replace the worker's. */
  #capture(value: unknown, options: CaptureOptions, copied?: TopVariable): TracedClosure {
    const attempt = (limits: CaptureOptions = {}): TracedClosure | Refused => {
      let isRoot = copied?.isConstant === true && !this.reach.taken.has(copied)
      return sharingScripts(() =>
        tryCapture(value, { ...options, ...limits }, each => {
          const isCopied = isRoot && each === value
          isRoot = false
          return isCopied ? madeName(each) : this.#nameOf(each)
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
      if (!('error' in refused) || refused.isOversized) throw result.error
      learnFrom(refused.functions)
      if (this.#nameCause(refused)) continue
      learnFrom(refused.way.flatMap(({ value }) => functionsIn(value)))
      learnFromCallers()
      if (!this.#nameCause(refused)) throw advised(refused, copied)
    }
  }

  #nameOf(value: unknown): ImportedName | PackageName | undefined {
    const variable = this.reach.byValue.get(value)
    const name = madeName(value) ?? this.#names.get(value)
    if (name === undefined && variable !== undefined) this.reach.use(variable)
    const found = name ?? (variable && { from: variable.module.url, path: [variable.name] })
    if (found !== undefined && 'from' in found) noteNamed(found, value)
    return found
  }

  /** Large data stays refused, unless workers make it anyway. */
  #nameLarge({ way }: Refused, copied: TopVariable | undefined): boolean {
    for (const { value } of way) if (this.#name(value, madeName(value, true))) return true
    if (copied?.isConstant !== true || this.reach.taken.has(copied)) return false
    this.reach.take(copied)
    return isObject(valueOf(copied)?.is)
  }

  /** Names the innermost value on the way to a refusal that workers can have without a copy. */
  #nameCause(refused: Refused): boolean {
    for (const { value, byVariable } of refused.way) {
      const variable = constantOf(value)
      if (isObject(value) && this.#name(value, madeMemberName(value))) return true
      // A package may merely hold on to a value of the program.
      const isOwn = variable !== undefined && (variable.code !== undefined || !variable.module.isEntry)
      if (isObject(value) && !isOwn && this.#name(value, importedName(value))) return true
      if (variable === undefined || this.reach.taken.has(variable)) continue
      // Its module would bring the same variable, and lose what the program has assigned to it.
      if (variable.code !== undefined && byVariable) return false
      if (variable.module.isEntry || importsUnloaded(variable)) continue
      this.#take(variable, refused)
      return true
    }
    return false
  }

  #name(value: unknown, name: ImportedName | PackageName | undefined): boolean {
    if (name === undefined || this.#names.has(value)) return false
    this.#names.set(value, name)
    return true
  }

  #take(variable: TopVariable, { error }: Refused): void {
    const lead = `Workers would make ${variable.name} by running ${basename(variable.module.file)}, but`
    for (const module of withImports(variable.module)) {
      if (module.isEntry)
        throw withAdvice(
          error,
          `${lead} it imports the entry file ${basename(module.file)}, which they never run`,
        )
      const forbidden = forbiddenIn(module, { mayConnect: true })
      if (forbidden !== undefined)
        throw withAdvice(
          error,
          `${lead} ${forbidden}; move the value to a module of its own, or make it with everywhere(() => …)`,
        )
    }
    this.modules.add(variable.module)
    this.reach.take(variable)
    this.reach.runStatementsOf(withImports(...this.modules))
  }
}

export function noteJobTexts(closures: readonly TracedClosure[]): void {
  for (const { trace } of closures) for (const fn of trace.functions) jobTexts.add(textOf(fn))
}

/** A function that a package has made, as `memoize(f)` does, often holds one of the program. */
function functionsIn(value: unknown): Function[] {
  const [scope] = typeof value === 'function' ? inspectFunction(value).scopes : []
  try {
    return scope?.type.startsWith('Closure')
      ? Object.values(scope.variables).filter(each => typeof each === 'function')
      : []
  } catch {
    // A variable has no value yet.
    return []
  }
}

/** A function that imports a file of the program when it is called, which no worker has unless the program has loaded it. */
function importsUnloaded({ module, code, start, end }: TopVariable): boolean {
  const text = code === undefined ? '' : module.text.slice(start, end)
  return module.syntax.dependencies.some(
    ({ specifier, isStatic }) =>
      !isStatic && text.includes(specifier) && (module.target(specifier)?.kind ?? 'file') === 'file',
  )
}

function advised(
  { error, way, functions: [root] }: Refused,
  copied: TopVariable | undefined,
): Refused['error'] {
  if (copied !== undefined) {
    const place = copied.module.placeOf(copied.start)
    return withAdvice(
      error,
      `That is in ${copied.name} (${place}), which a value from its module reads and the program assigns`,
    )
  }
  const isOfEntry = way
    .map(({ value }) => constantOf(value))
    .some(each => each?.code === undefined && each?.module.isEntry)
  const url = root && locateFunction(root)?.url
  const isOfCell = way.length > 1 && cellsSoFar().some(({ file }) => file === url)
  return isOfEntry || isOfCell ? withAdvice(error, ENTRY_ADVICE) : error
}
