import type { AnyNode } from 'acorn'
import { memberName, namesOf } from './simple-syntax.ts'
import { changedBy, loopsAround, pathOf, sitesOf, type Site } from './sites.ts'

/**
 * Recognizes *object reuse*: code that changes an object after it has yielded or returned it. A false alarm costs only a
 * copy of each row, so variables are compared by name.
 */

/** An index of some sites, which spares a search of them for each change. */
interface SiteIndex {
  /** The declarators and parameters of each variable. */
  declarations: Map<string, Site[]>
  /** The paths that are used as values, joined with dots. */
  handedOn: Set<string>
  /** The offsets of `yield`. */
  yields: number[]
}

export function reusesObjects(program: AnyNode): boolean {
  const sites = sitesOf(program)
  const all = indexOf(sites)
  const sitesByOwner = Map.groupBy(sites, ({ owner }) => owner)
  const indexes = new Map<AnyNode, SiteIndex>()
  return sites.some(change => {
    const path = pathOf(changedBy(change))
    if (path === undefined) return false
    const [variable = '', ...properties] = path
    const own = indexes.getOrInsertComputed(change.owner, () => indexOf(sitesByOwner.get(change.owner)!))
    const declaration = own.declarations.get(variable)?.findLast(site => site.node.start < change.node.start)
    // Without a generator, only the variables of an outer function last from one row to the next.
    if (all.yields.length === 0) return declaration === undefined && handsOn(own, path)
    // Another variable may refer to such an object.
    if (properties.length > 0 || variable === 'this') return true
    if (declaration !== undefined && !holdsNewObject(declaration)) return true
    if (declaration !== undefined && !mayYieldBetween(declaration, change, own)) return false
    return handsOn(all, path)
  })
}

function indexOf(sites: readonly Site[]): SiteIndex {
  const index: SiteIndex = { declarations: new Map(), handedOn: new Set(), yields: [] }
  for (const site of sites) {
    for (const name of declaredBy(site)) index.declarations.getOrInsertComputed(name, () => []).push(site)
    const path = isValue(site) ? pathOf(site.node) : undefined
    if (path !== undefined) index.handedOn.add(path.join('.'))
    if (site.node.type === 'YieldExpression') index.yields.push(site.node.start)
  }
  return index
}

/** Whether the object at this path, or one that contains it, is used as a value. */
function handsOn({ handedOn }: SiteIndex, path: readonly string[]): boolean {
  return path.some((_, last) => handedOn.has(path.slice(0, last + 1).join('.')))
}

function isValue({ node, parent }: Site): boolean {
  const around = parent?.node
  return around?.type === 'VariableDeclarator' ? around.id !== node : around?.type !== 'MemberExpression'
}

/** The variables of a declarator or parameter. */
function declaredBy({ node, owner }: Site): string[] {
  const pattern =
    node.type === 'VariableDeclarator' ? node.id : parametersOf(owner).find(each => each === node)
  return (pattern && namesOf(pattern)) ?? []
}

function parametersOf(owner: AnyNode): AnyNode[] {
  return 'params' in owner ? owner.params : []
}

/** Whether the variable starts with an object that cannot have been yielded: a new one, or the next input row. */
function holdsNewObject(declaration: Site): boolean {
  const { node, parent, owner } = declaration
  if (node.type !== 'VariableDeclarator') return false
  if (node.init?.type === 'CallExpression')
    return ['parse', 'split', 'slice', 'map'].includes(memberName(node.init.callee))
  if (node.init) return ['ObjectExpression', 'ArrayExpression', 'NewExpression'].includes(node.init.type)
  const loop = parent?.parent?.node
  if (loop?.type !== 'ForOfStatement' || loop.right.type !== 'Identifier') return false
  const isOverInput = parametersOf(owner).flatMap(namesOf).includes(loop.right.name)
  // A helper that is no generator may be called again with the same objects.
  return isOverInput && 'generator' in owner && owner.generator && loopsAround(declaration).length === 1
}

function mayYieldBetween(declaration: Site, change: Site, own: SiteIndex): boolean {
  const { start } = declaration.node
  // A loop that begins after the declaration returns to the change from anywhere in its body.
  const { end } = loopsAround(change).findLast(loop => loop.start > start) ?? change.node
  const isLoopVariable = declaration.parent?.parent?.node.type === 'ForStatement'
  return isLoopVariable || own.yields.some(offset => offset > start && offset < end)
}
