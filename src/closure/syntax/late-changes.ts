import type { AnyNode } from 'acorn'
import { INSERTING_LOOKUPS } from './mutations.ts'
import { memberName } from './simple-syntax.ts'
import { changedBy, loopsAround, pathOf, sitesOf, type Site } from './sites.ts'

/**
 * Recognizes a generator that yields each object once, and completes it afterwards: `yield (group = []); group.push(x)`.
 * No row shows such a change, whereas a reused object is yielded again. Holding the rows takes memory, so doubtful code passes.
 */

/** A place where a variable, or a member of a collection, gets a value. */
interface Binding {
  site: Site
  /** As `pathOf` gives it. */
  path: string[]
  /** Absent for the variable of `for … of`. */
  value?: AnyNode | undefined
}

/** A `yield` of a variable's object, perhaps inside a literal. */
interface Yield {
  site: Site
  variable: string
}

export interface LateChange {
  variable: string
  /** The generator only adds to what it has yielded. Any other change may wipe or reuse a row that was complete. */
  onlyAdds: boolean
}

const ADDING_METHODS = new Set(['push', 'unshift', 'add', ...INSERTING_LOOKUPS])
const REMOVING_METHODS = new Set(['pop', 'shift', 'splice', 'delete', 'clear', 'length'])
/** Nodes that always evaluate their parts. */
const UNCONDITIONAL = new Set([
  'ExpressionStatement',
  'VariableDeclaration',
  'AssignmentExpression',
  'CallExpression',
  'ArrayExpression',
  'ObjectExpression',
  'Property',
])

/** @param program Its first function is the operator's. */
export function changedAfterYield(program: AnyNode): LateChange | undefined {
  const all = sitesOf(program)
  for (const [owner, sites] of Map.groupBy(all, site => site.owner)) {
    const yields = sites.flatMap(yieldsAt)
    if (yields.length === 0 || !feedsOperator(owner, all)) continue
    const bindings = sites.flatMap(site => bindingAt(site) ?? [])
    const variables = new Set(yields.map(({ variable }) => variable))
    const changes = Array.from(variables, variable => changesOf(variable, sites, yields, bindings))
    const found = changes.find(
      ({ isYieldedOnce, late }) =>
        isYieldedOnce && late.some(({ node }) => !REMOVING_METHODS.has(memberName(node))),
    )
    if (found === undefined) continue
    const onlyAdds = changes.every(({ isYieldedOnce, late }) =>
      isYieldedOnce ? late.every(isAddition) : late.length === 0,
    )
    return { variable: found.variable, onlyAdds }
  }
  return undefined
}

function isAddition({ node, parent }: Site): boolean {
  const around = parent!.node
  return 'operator' in around ? ['+=', '++'].includes(around.operator) : ADDING_METHODS.has(memberName(node))
}

/** `late` has the changes that may follow a `yield` of the variable's object. */
function changesOf(
  variable: string,
  sites: readonly Site[],
  yields: readonly Yield[],
  bindings: readonly Binding[],
): { variable: string; isYieldedOnce: boolean; late: Site[] } {
  const ownYields = yields.filter(each => each.variable === variable).map(({ site }) => site)
  const isUnyieldedAt = (site: Site, binding: Binding): boolean =>
    precedes(binding.site, site) &&
    !ownYields.some(each => each.node.end >= binding.site.node.end && leadsTo(each, site))
  // A lookup may find an object that has been yielded before.
  const renewals = bindings.filter(
    ({ path, value }) => path.join('.') === variable && (pathOf(value)?.length ?? 0) < 2,
  )
  const isFirstYield = (site: Site): boolean =>
    renewals.some(each => isUnyieldedAt(site, each) && loopsAround(each.site)[0] === loopsAround(site)[0])
  if (!ownYields.every(isFirstYield))
    return {
      variable,
      isYieldedOnce: false,
      late: sites.filter(each => pathOf(changedBy(each))?.[0] === variable),
    }

  const aliases = bindings.filter(
    ({ path, value }) =>
      pathOf(value?.type === 'AssignmentExpression' ? value.left : value)?.join('.') === variable &&
      !yields.some(each => each.variable === path[0]),
  )
  const late = sites.filter(change => {
    const changed = pathOf(changedBy(change))
    if (changed === undefined) return false
    const holders = [...renewals, ...aliases].filter(({ path }) =>
      path.every((step, at) => step === changed[at]),
    )
    const loops = loopsAround(change)
    const mayFollowYield = ownYields.some(
      site => leadsTo(site, change) || loopsAround(site).some(loop => loops.includes(loop)),
    )
    return mayFollowYield && holders.length > 0 && !holders.some(each => isUnyieldedAt(change, each))
  })
  return { variable, isYieldedOnce: true, late }
}

/** Whether its objects go to the operator one by one. A helper's caller may collect them first, as in `[...groups(rows)]`. */
function feedsOperator(generator: AnyNode, all: readonly Site[]): boolean {
  if (generator === all.find(({ node }) => 'params' in node)?.node) return true
  const name = 'id' in generator && generator.id?.type === 'Identifier' ? generator.id.name : undefined
  return all.some(({ node, parent }) => {
    if (node.type !== 'CallExpression' || node.callee.type !== 'Identifier' || node.callee.name !== name)
      return false
    return ['ArrowFunctionExpression', 'ReturnStatement', 'YieldExpression'].includes(parent!.node.type)
  })
}

function yieldsAt(site: Site): Yield[] {
  const { node } = site
  if (node.type !== 'YieldExpression' || node.delegate) return []
  return variablesIn(node.argument).map(variable => ({ site, variable }))
}

/** The variables whose objects a value is or contains. */
function variablesIn(node: AnyNode | null | undefined): string[] {
  if (node?.type === 'Identifier') return [node.name]
  if (node?.type === 'AssignmentExpression') return [node.left, node.right].flatMap(variablesIn)
  if (node?.type === 'ArrayExpression') return node.elements.flatMap(variablesIn)
  if (node?.type === 'ObjectExpression') return node.properties.flatMap(variablesIn)
  return node?.type === 'Property' ? variablesIn(node.value) : []
}

function bindingAt(site: Site): Binding | undefined {
  const { node, parent } = site
  const binding = (path: string[] | undefined, value?: AnyNode): Binding | undefined =>
    path && { site, path, value }
  if (node.type === 'AssignmentExpression' && node.operator === '=')
    return binding(pathOf(node.left), node.right)
  if (node.type === 'CallExpression' && ['set', 'getOrInsert', 'push'].includes(memberName(node.callee)))
    return binding(pathOf(node.callee)?.with(-1, ''), node.arguments.at(-1))
  if (node.type !== 'VariableDeclarator') return undefined
  const statement = parent?.parent?.node.type
  if (statement === 'ForOfStatement') return binding(pathOf(node.id))
  // The variable of a `for (;;)` keeps its object for all rounds.
  return node.init && statement !== 'ForStatement' ? binding(pathOf(node.id), node.init) : undefined
}

/** Whether `second` may run after `first`, in the same round of their loop. */
function leadsTo(first: Site, second: Site): boolean {
  if (first.node.end > second.node.start) return false
  let around = first
  for (; around.node.end < second.node.end; around = around.parent!) {
    const last = around.node.type === 'BlockStatement' ? around.node.body.at(-1)?.type : undefined
    if (last === 'ContinueStatement' || last === 'ReturnStatement') return false
  }
  // Otherwise they are in different branches.
  return around.node.type !== 'IfStatement' && around.node.type !== 'SwitchStatement'
}

/** Whether `first` has always run when `second` ends. */
function precedes(first: Site, second: Site): boolean {
  let region = first.parent!
  let part = first
  while (UNCONDITIONAL.has(region.node.type)) {
    part = region
    region = region.parent!
  }
  const isSequence = ['BlockStatement', 'ForOfStatement', 'SwitchCase', 'YieldExpression'].includes(
    region.node.type,
  )
  return first.node.end <= second.node.end && second.node.end <= (isSequence ? region : part).node.end
}
