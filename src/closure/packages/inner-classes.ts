import { sep } from 'node:path'
import { types } from 'node:util'
import { orUndefined } from '../../base/fallbacks.ts'
import { inspector, scriptFile } from '../function-inspector.ts'
import { isObject, ownConstructor } from '../value-shape.ts'
import { entryIndexes, membersOf, requiredExportsIn, type PackageReference } from './package-exports.ts'
import type { PackageFolder } from './package-files.ts'
import { scopeVariables } from './scope-variables.ts'

/**
 * Names an *inner class*, which its package does not export, by the way to it from an export: through the variables that
 * functions close over, base classes and the exports of the package's modules. A worker that has loaded the package
 * follows the same way to its own class. Such a path ends with the class's name, for the worker to check:
 * `['DecisionTree', '(var TreeNode)', '(class TreeNode)']`. Stored plans contain these paths.
 */

const VARIABLE_STEP = /^\(var (.+)\)$/
const CLASS_STEP = /^\(class (.*)\)$/

/** The maximum number of functions whose scopes are read. Each takes up to a millisecond. */
const INSPECTIONS_MAX = 2_000

const found = new WeakMap<Function, PackageReference | undefined>()

/** Undefined if no way leads to the class, as when a call has created it. @param file The file that defines it. */
export function innerClass(
  type: Function,
  file: string,
  folder: PackageFolder,
): PackageReference | undefined {
  return found.getOrInsertComputed(type, () => {
    const search = new ClassSearch(type, folder.root)
    for (const [entry, index] of entryIndexes(file, folder)) {
      const path = search.from(index)
      if (path !== undefined) return { ...entry, path: [...path, `(class ${className(type)})`] }
    }
    return undefined
  })
}

/** The name of the inner class at the end of a path; undefined for the path of an export. */
export function innerClassName(path: readonly string[]): string | undefined {
  return CLASS_STEP.exec(path.at(-1) ?? '')?.[1]
}

/** Follows the path of an inner class. Undefined if it leads nowhere, or to something else. */
export function innerClassAt(exports: unknown, path: readonly string[]): { value: Function } | undefined {
  let value = exports
  for (const step of path.slice(0, -1)) {
    if (!isObject(value)) return undefined
    const variable = VARIABLE_STEP.exec(step)?.[1]
    if (variable === undefined) value = Reflect.get(value, step)
    else if (typeof value !== 'function') return undefined
    else value = scopeVariables(inspector().environment(value).scopes).get(variable)
  }
  return typeof value === 'function' && className(value) === innerClassName(path) ? { value } : undefined
}

/** A class may define `name` as a static getter, which must not run. */
function className(type: Function): string {
  const name: unknown = Object.getOwnPropertyDescriptor(type, 'name')?.value
  return typeof name === 'string' ? name : ''
}

/** A breadth-first search. It enters no other objects than modules, because the program's calls may have filled those. */
class ClassSearch {
  readonly #type: Function
  readonly #root: string
  readonly #modules: ReadonlySet<unknown>
  readonly #seen = new Set<object>()
  #inspections = 0

  constructor(type: Function, root: string) {
    this.#type = type
    this.#root = root
    this.#modules = requiredExportsIn(root)
  }

  /** @param exported The exports of an entry point, with their paths. */
  from(exported: ReadonlyMap<object, string[]>): string[] | undefined {
    const paths = new Map<object, string[]>()
    for (const [value, path] of exported) {
      // A method sees the same variables as its class.
      if (path.includes('prototype')) continue
      paths.set(value, path)
      const type = typeof value === 'function' ? undefined : classOf(value)
      if (type !== undefined) paths.getOrInsert(type, [...path, '__proto__', 'constructor'])
    }
    if (paths.has(this.#type)) return paths.get(this.#type)
    // The loop also visits what it adds.
    for (const [holder, path] of paths) {
      if (this.#seen.has(holder)) continue
      this.#seen.add(holder)
      for (const [step, value] of this.#stepsFrom(holder)) {
        if (value === this.#type) return [...path, step]
        if (isObject(value) && !types.isProxy(value) && !paths.has(value)) paths.set(value, [...path, step])
      }
    }
    return undefined
  }

  *#stepsFrom(holder: object): Generator<[step: string, value: unknown]> {
    // The descriptors of a namespace throw while one of its variables is uninitialized.
    if (types.isModuleNamespaceObject(holder) || this.#modules.has(holder))
      yield* orUndefined(() => [...membersOf(holder, true)]) ?? []
    if (typeof holder !== 'function' || ++this.#inspections > INSPECTIONS_MAX) return
    const { scopes, location } = inspector().inspect(holder)
    if (!scriptFile(location?.url ?? '').startsWith(this.#root + sep)) return
    yield ['__proto__', Object.getPrototypeOf(holder)]
    for (const [name, value] of scopeVariables(scopes)) yield [`(var ${name})`, value]
  }
}

function classOf(instance: object): Function | undefined {
  const prototype: unknown = Object.getPrototypeOf(instance)
  return isObject(prototype) ? ownConstructor(prototype) : undefined
}
