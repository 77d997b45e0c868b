import type { AnyNode } from 'acorn'
import type { TracedClosure } from './capture.ts'
import type { TracedVariable } from './link-closures.ts'
import { sharedVariables } from './variable-identity.ts'
import { referencesIn, type Node } from '../closure-graph.ts'
import { PLAIN_VALUE } from '../shared-handle.ts'
import { childrenOf } from '../syntax/simple-syntax.ts'
import type { Change } from '../state/changes.ts'

/** A function of a job, and whether its operator ignores what it returns. */
interface JobFunction {
  closure: TracedClosure
  dropsResult: boolean
}

const DATA: ReadonlySet<Node['kind']> = new Set(['object', 'array', 'map', 'set', 'native', 'view', 'bytes'])

/**
 * Tasks change copies of what they capture. If none of them reads such a change, its only possible reader is the program,
 * which never sees it.
 * @throws CLOSURE_REFUSED for a variable that the functions of a job only change
 */
export function checkLostChanges(functions: readonly JobFunction[]): void {
  const writers = new Map<TracedVariable, TracedClosure>()
  for (const { closure, dropsResult } of functions) {
    const { root, trace } = closure
    for (const site of trace.variables) {
      const isRoot = root.kind === 'node' && root.id === site.node
      const affects = site.access?.affects
      if (affects === 'nothing' || (affects === 'result' && dropsResult && isRoot)) writers.set(site, closure)
    }
  }
  if (writers.size === 0) return
  const closures = functions.map(({ closure }) => closure)
  // The code of a module that workers run may read the variable too.
  if (closures.some(({ nodes }) => nodes.some(({ kind }) => kind === 'imported'))) return
  const sites = closures.flatMap(({ trace }) => trace.variables)
  const shared = sharedVariables(sites)
  const read = new Set(closures.flatMap(closure => objectsRead(closure, writers)))
  for (const [site, closure] of writers) {
    const uses = shared.find(each => each.includes(site)) ?? [site]
    if (!uses.every(use => writers.has(use))) continue
    const aliases = writers.keys().filter(each => each.name === site.name)
    const changes = aliases.flatMap(({ access }) => access?.changes ?? []).toArray()
    if (changesStoredObject(changes) || changes.every(change => isReset(change, site.value))) continue
    if (changes.some(({ depth }) => depth > 0) && !isUnreadData(site, closure, read)) continue
    site.refuse(
      `tasks only change it, and they change a copy, so the program's ${site.name} would stay as it is; ` +
        'use an accumulator, or an action such as reduce() or collect(), or remove the change',
    )
  }
}

/** `line = 0` loses nothing where `line` is 0. Other jobs may count with it. */
function isReset({ depth, value }: Change, current: unknown): boolean {
  return depth === 0 && value?.type === 'Literal' && value.value === current
}

/** After `last = row`, `last.n++` changes the row. */
function changesStoredObject(changes: readonly Change[]): boolean {
  return changes.some(
    ({ value, depth }) =>
      value !== undefined && !isNewData(value) && changes.some(other => other.depth > depth),
  )
}

function isNewData(node: AnyNode): boolean {
  if (node.type === 'Property') return isNewData(node.value)
  if (node.type === 'NewExpression')
    return (
      node.callee.type === 'Identifier' &&
      /^(?:Map|Set)$/.test(node.callee.name) &&
      node.arguments.length === 0
    )
  if (/^(?:Array|Object|ArrowFunction)Expression$/.test(node.type)) return childrenOf(node).every(isNewData)
  return /Literal$|^BinaryExpression$/.test(node.type)
}

/** The objects that a closure can reach other than through the variables that it only changes. */
function objectsRead(closure: TracedClosure, writers: ReadonlyMap<TracedVariable, unknown>): object[] {
  const { root, nodes, trace } = closure
  const unread = trace.variables.filter(site => writers.has(site))
  const reached = new Set(referencesIn(root))
  for (const id of reached) {
    const node = nodes[id]!
    const isRead = (_: unknown, at: number): boolean =>
      !unread.some(site => site.node === id && site.capture === at)
    const parts = node.kind === 'function' ? { ...node, captures: node.captures.filter(isRead) } : node
    for (const each of referencesIn(parts)) reached.add(each)
  }
  return [...trace.ids].flatMap(([value, id]) => (reached.has(id) ? [value] : []))
}

/** Each worker has a copy of its value, as of a captured variable. */
function isPlainBroadcast(node: Node): boolean {
  if (node.kind !== 'shared' || node.what !== 'broadcast') return false
  return node.of.kind === 'primitive' && node.of.value === PLAIN_VALUE
}

/** Whether the variable holds copied data without methods or setters, of which no task reads a part. */
function isUnreadData(
  site: TracedVariable,
  { nodes, trace }: TracedClosure,
  read: ReadonlySet<object>,
): boolean {
  const holder = nodes[site.node]
  const reached = new Set(holder?.kind === 'function' ? referencesIn(holder.captures[site.capture]) : [])
  for (const id of reached) {
    const node = nodes[id]!
    if (!DATA.has(node.kind) && !isPlainBroadcast(node)) return false
    for (const each of referencesIn(node)) reached.add(each)
  }
  const isRead = trace.ids.entries().some(([value, id]) => reached.has(id) && read.has(value))
  return !isRead && (reached.size > 0 || site.assigned)
}
