import type { AnyNode, CallExpression, NewExpression } from 'acorn'
import { scriptFile } from '../function-inspector.ts'
import type { Mention } from '../syntax/mentions.ts'
import { childrenOf, parseProgram } from '../syntax/simple-syntax.ts'
import type { OwnModule } from './own-modules.ts'

/** Tells from the call stack how far the program has got in a module, because an entry file calls actions while it runs. */

const FRAMES_MAX = 200

const programs = new WeakMap<OwnModule, AnyNode | undefined>()

/** Whether control has passed a reference, if perhaps in a branch that it did not take. Undefined if nothing shows that. */
export function isPassed(module: OwnModule, mention: Mention): boolean | undefined {
  const positions = positionsIn(module)
  if (mention.depth > 0) {
    const owner = nodesAround(module, mention.start).findLast(isFunction)
    const inOwner = positions.filter(at => nodesAround(module, at).findLast(isFunction) === owner)
    return inOwner.some(at => at > mention.start) ? true : undefined
  }
  // A mesh connects asynchronously, so a top level that cannot wait has ended before any of its jobs.
  if (module.format !== 'module') return true
  const top = positions.findLast(at => !nodesAround(module, at).some(isFunction))
  if (top === undefined) return waitsBefore(programOf(module), mention.start) ? undefined : true
  if (top < mention.statement.start) return false
  // In a loop, a later line may have run in an earlier round.
  return nodesAround(module, mention.start).findLast(isStatement)!.end <= top ? true : undefined
}

/** Whether the statement around a reference waits for its result. */
export function isAwaited(module: OwnModule, { start }: Mention): boolean {
  const around = nodesAround(module, start)
  return around.slice(around.findLastIndex(isStatement)).some(({ type }) => type === 'AwaitExpression')
}

/** Whether the top-level statement around a reference waits for something. */
export function isInWaitingStatement(module: OwnModule, { statement }: Mention): boolean {
  return waitsBefore(nodesAround(module, statement.start)[1], statement.end)
}

/** The innermost call around a reference. */
export function callAround(
  module: OwnModule,
  { start }: Mention,
): CallExpression | NewExpression | undefined {
  return nodesAround(module, start).findLast(isCall)
}

/** The offsets at which the module's code is running or awaits this call. The innermost come first. */
function positionsIn({ file, text }: OwnModule): number[] {
  const lines = text.split('\n')
  return callSites()
    .filter(site => scriptFile(site.getFileName() ?? '') === file)
    .map(site =>
      lines
        .slice(0, site.getLineNumber()! - 1)
        .reduce((at, line) => at + line.length + 1, site.getColumnNumber()! - 1),
    )
}

/** `util.getCallSites` would omit the async functions that await this one. */
function callSites(): NodeJS.CallSite[] {
  const original = ['prepareStackTrace', 'stackTraceLimit'].map(key => [key, Reflect.get(Error, key)])
  let sites: NodeJS.CallSite[] = []
  Error.stackTraceLimit = FRAMES_MAX
  Error.prepareStackTrace = (_, given) => (sites = given)
  void new Error().stack
  Object.assign(Error, Object.fromEntries(original))
  return sites
}

function programOf(module: OwnModule): AnyNode | undefined {
  return programs.getOrInsertComputed(module, () => parseProgram(module.text))
}

/** The outermost comes first. */
function nodesAround(module: OwnModule, offset: number): AnyNode[] {
  const nodes: AnyNode[] = []
  const holds = ({ start, end }: AnyNode): boolean => start <= offset && offset < end
  for (let node = programOf(module); node !== undefined; node = childrenOf(node).find(holds)) nodes.push(node)
  return nodes
}

function waitsBefore(node: AnyNode | undefined, offset: number): boolean {
  if (node === undefined || node.start >= offset || isFunction(node)) return false
  if (node.type === 'AwaitExpression' || (node.type === 'ForOfStatement' && node.await)) return true
  return childrenOf(node).some(child => waitsBefore(child, offset))
}

function isFunction({ type }: AnyNode): boolean {
  return type.includes('Function')
}

function isCall(node: AnyNode): node is CallExpression | NewExpression {
  return node.type === 'CallExpression' || node.type === 'NewExpression'
}

function isStatement({ type }: AnyNode): boolean {
  return /(Statement|Declaration)$/.test(type)
}
