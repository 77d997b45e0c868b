import { types } from 'node:util'
import type { AnyNode } from 'acorn'
import { inspector } from '../function-inspector.ts'
import { stateDigest } from '../hidden-state.ts'
import { accessAt } from '../state/access.ts'
import { ancestorsOf } from '../state/changes.ts'
import { memberName, parseProgram } from '../syntax/simple-syntax.ts'
import { sitesOf, type Site } from '../syntax/sites.ts'
import { isNativeText, isObject, ownConstructor, textOf } from '../value-shape.ts'
import type { ExpectedStatic } from '../worker-modules.ts'
import { capturedExports } from '../packages/packages.ts'

/**
 * Workers load a package themselves, so they lack what the program's calls have stored in the static fields of its
 * classes. They compare the fields that a class's methods can change with the program's.
 */

/** The source of each class, the parts of it that were parsed, and whether its fields are state. */
const analyses = new WeakMap<
  Function,
  { texts: string[]; sites: Map<string, Site[]>; fields: Map<string, boolean> }
>()

/** The state of the classes that closures and broadcasts have named so far. @param roots The folders of the job's packages. */
export function expectedStatics(roots: ReadonlySet<string | undefined>): ExpectedStatic[] {
  return capturedExports()
    .filter(([name]) => roots.has(name.place?.root))
    .flatMap(([name, value]) =>
      classChain(value).flatMap((type, depth) =>
        staticFields(type).flatMap(([field, held]) => {
          const digest = isState(type, field, held) ? digestOf(held) : undefined
          const reason =
            `the static field ${type.name}.${field} of ${name.package} has another value on workers than in the program; ` +
            `put the call that changes it into everywhere(() => …), or set runtimeEnv.modules to 'import' if tasks do not need the change`
          return digest === undefined ? [] : { name, depth, field, digest, reason }
        }),
      ),
    )
    .toArray()
}

/** The digest of a field in this thread's class. */
export function staticDigest(named: unknown, { depth, field }: ExpectedStatic): string | undefined {
  const type = classChain(named)[depth]
  return type && digestOf(new Map(staticFields(type)).get(field))
}

/** A class and its base classes. Empty for any other value. */
function classChain(value: unknown): Function[] {
  if (typeof value !== 'function' || types.isProxy(value) || isNativeText(textOf(value))) return []
  const prototype: unknown = value.prototype
  if (!isObject(prototype)) return []
  if (!/^class\b/.test(textOf(value)) && Reflect.ownKeys(prototype).length < 2) return []
  const parent: unknown = Object.getPrototypeOf(prototype)
  return [value, ...classChain(isObject(parent) && ownConstructor(parent))]
}

function staticFields(type: Function): [name: string, value: unknown][] {
  const own = Object.entries(Object.getOwnPropertyDescriptors(type)).flatMap<[string, unknown]>(
    ([name, { enumerable, value }]) => (enumerable === true ? [[name, value]] : []),
  )
  return /\bstatic\s*#/.test(textOf(type)) ? [...own, ...inspector().privateFields(type)] : own
}

/** `stateDigest` does not tell functions apart. */
function digestOf(value: unknown): string | undefined {
  return stateDigest(typeof value === 'function' ? textOf(value) : value)
}

function isState(type: Function, field: string, value: unknown): boolean {
  const code = analyses.getOrInsertComputed(type, () => ({
    texts: codeOf(type),
    sites: new Map(),
    fields: new Map(),
  }))
  return code.fields.getOrInsertComputed(field, () => {
    // Most functions are methods, which are not worth parsing for.
    const use = new RegExp(`\\.${RegExp.escape(field)}${typeof value === 'function' ? '\\s*=[^=]' : ''}`)
    if (!code.texts.some(text => use.test(text))) return false
    const users = code.texts.filter(text => text.includes(`.${field}`))
    return isChangedForOthers(
      field,
      code.sites.getOrInsertComputed(users.join(), () => syntaxOf(users)),
    )
  })
}

/** Parses functions as one program, because the analysis compares positions. */
function syntaxOf(texts: readonly string[]): Site[] {
  const expressions = texts.flatMap(
    text => [`(${text})`, `({${text}})`].find(each => parseProgram(each) !== undefined) ?? [],
  )
  const program = parseProgram(expressions.join(';\n'))
  return program === undefined ? [] : sitesOf(program)
}

/** Whether a method changes the field for other code to read. Caches, and counters of instances or calls, differ harmlessly. */
function isChangedForOthers(field: string, sites: readonly Site[]): boolean {
  const mentions = sites.filter(({ node }) => fieldName(node) === field)
  const { changes, isCache } = accessAt(mentions, sites)
  if (isCache || !changes.some(({ site }) => isInMethod(site))) return false
  const isOnlySet = changes.filter(({ kind }) => kind === 'set').length === mentions.length
  return isOnlySet || new Set(mentions.map(({ owner }) => owner)).size > 1
}

/** The source of a class, and of the methods that were added to it or to a constructor function. */
function codeOf(type: Function): string[] {
  const text = textOf(type)
  const methods = [type, type.prototype]
    .flatMap(holder => Object.values(Object.getOwnPropertyDescriptors(holder)))
    .flatMap((descriptor): unknown[] => Object.values(descriptor))
    .flatMap(each => (typeof each === 'function' ? textOf(each) : []))
    // A function that defines the class, such as lodash's `runInContext`, assigns the fields of another copy.
    .filter(each => !each.includes(text))
  return /^class\b/.test(text) ? [text, ...methods.filter(each => !text.includes(each))] : methods
}

function fieldName(node: AnyNode): string {
  const isPrivate = node.type === 'MemberExpression' && node.property.type === 'PrivateIdentifier'
  return isPrivate && 'name' in node.property ? `#${node.property.name}` : memberName(node)
}

/** As opposed to a constructor or an initializer. */
function isInMethod(site: Site): boolean {
  const ancestors = ancestorsOf(site).map(({ node }) => node)
  return (
    ancestors.some(node => 'params' in node) &&
    !ancestors.some(node => node.type === 'MethodDefinition' && node.kind === 'constructor')
  )
}
