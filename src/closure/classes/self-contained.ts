import type { AnyNode } from 'acorn'
import { succeeds } from '../../base/fallbacks.ts'
import { checkSerializableClass } from '../capture/capture-origins.ts'
import { tryCapture, type CaptureOptions, type TracedClosure } from '../capture/capture.ts'
import { linkClosures, type CaptureTrace } from '../capture/link-closures.ts'
import { ownModules } from '../program/own-modules.ts'
import { changedAfterYield } from '../syntax/late-changes.ts'
import { memberName, parseProgram } from '../syntax/simple-syntax.ts'
import { changedBy, pathOf, sitesOf, type Site } from '../syntax/sites.ts'
import { ownConstructor, textOf } from '../value-shape.ts'
import { isClass, ownClass } from './own-class.ts'

/**
 * A registered class is sent apart from the functions that use it, and a worker keeps it between jobs. No program can
 * notice that if the class is *self-contained*: it only reads its own copies of data, and needs nothing that a job sets up.
 */

/** The classes of the program that were copied. */
export function classesOf(traces: readonly CaptureTrace[]): Function[] {
  return traces.flatMap(({ functions }) => functions.filter(isClass))
}

/**
 * Captures a class, unless it is not self-contained.
 * @param users What the functions that use it have captured.
 */
export function captureSelfContained(
  type: Function,
  options: CaptureOptions,
  users: readonly CaptureTrace[],
): TracedClosure | undefined {
  const variables = users.flatMap(trace => trace.variables)
  if (variables.some(({ value, access }) => value === type && access !== undefined)) return undefined
  if (users.some(({ functions }) => functions.some(changesConstructor))) return undefined
  if (!succeeds(() => checkSerializableClass(type)) || !hasPlainCode(type)) return undefined
  const closure = tryCapture(type, options, () => undefined)
  if ('error' in closure) return undefined
  const { packages, shared, environment, warnings, trace } = closure
  if ([packages, shared, environment, warnings, trace.paths].some(({ length }) => length > 0))
    return undefined
  const changes = variables.filter(({ assigned }) => assigned).map(({ name }) => name)
  if (trace.variables.some(({ name, access }) => access !== undefined || changes.includes(name)))
    return undefined
  const declaration = ownClass(type, ownModules())
  if (declaration !== undefined && declaration.registrations.length + declaration.decorations.length > 0)
    return undefined
  return { ...closure, links: linkClosures([trace])[0] }
}

/** Whether a class and another closure would each get a copy of one object, which `===` could tell apart. */
export function sharesObjects({ stateful }: CaptureTrace, { ids }: CaptureTrace): boolean {
  return stateful.values().some(each => ids.has(each) && !isClass(each) && ownConstructor(each) === undefined)
}

/** It changes no static field, and fills no row after its `yield`, which the engine looks for only in functions. */
function hasPlainCode(type: Function): boolean {
  const program = parseProgram(`(${textOf(type)})`)
  if (program === undefined || changedAfterYield(program) !== undefined) return false
  const sites = sitesOf(program)
  const names = sites.flatMap(({ node }) => nameOfClass(node) ?? [])
  return sites.every(site => {
    const [root, ...path] = pathOf(changedBy(site)) ?? []
    if (root === 'this') return !isStatic(site) && !path.includes('constructor')
    return root === undefined || !names.includes(root)
  })
}

const constructorChanges = new WeakMap<Function, boolean>()

/** Whether it changes a class through an instance, as in `row.constructor.count++`. */
function changesConstructor(fn: Function): boolean {
  return constructorChanges.getOrInsertComputed(fn, () => {
    const text = textOf(fn)
    const program = parseProgram(`(${text})`) ?? parseProgram(`({${text}})`)
    return program !== undefined && sitesOf(program).some(site => passesConstructor(changedBy(site)))
  })
}

function passesConstructor(node: AnyNode | undefined): boolean {
  return (
    node?.type === 'MemberExpression' &&
    (memberName(node) === 'constructor' || passesConstructor(node.object))
  )
}

function nameOfClass(node: AnyNode): string | undefined {
  return node.type === 'ClassExpression' || node.type === 'FunctionExpression' ? node.id?.name : undefined
}

function isStatic({ node, parent }: Site): boolean {
  return ('static' in node && node.static) || (parent !== undefined && isStatic(parent))
}
