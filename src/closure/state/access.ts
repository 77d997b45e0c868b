import type { AnyNode } from 'acorn'
import { functionProgram, type FunctionSource } from '../syntax/function-source.ts'
import { childrenOf, isNullish, memberName } from '../syntax/simple-syntax.ts'
import { sitesOf, type Site } from '../syntax/sites.ts'
import { ancestorsOf, chainOf, fateOf, isWithin, type Chain, type Change } from './changes.ts'

/** How one function treats a variable that it changes. It leads to refusals, so doubtful code counts as reading. */
export interface Access {
  changes: readonly Change[]
  /** What depends on the variable, besides itself: nothing, only the function's result, or more. */
  affects: 'nothing' | 'result' | 'more'
  /** It only stores what is missing, and uses what is stored. Each worker may then have a copy of its own. */
  isCache: boolean
}

/** Expressions that only compute a value from their parts. */
const COMPUTING =
  /^(?:(?:Binary|Unary|Member|Array|Object|Chain)Expression|TemplateLiteral|Property|SpreadElement)$/
const ACTING = /^(?:Call|New|Await|Yield|Assignment|Update|TaggedTemplate|Import)Expression$|Statement$/
const HARMLESS_METHODS = new Set(['get', 'at', 'has', 'includes', 'concat'])
const HARMLESS_GLOBALS = new Set(['Math', 'Number', 'String', 'BigInt', 'Map', 'Set'])

const known = new WeakMap<FunctionSource, Map<string, Access>>()

/** @param name One of the function's free variables. */
export function accessOf(source: FunctionSource, name: string): Access {
  return known
    .getOrInsertComputed(source, () => new Map())
    .getOrInsertComputed(name, () => {
      // The length of what `functionProgram` puts before the text.
      const shift = source.form === 'method' ? 2 : 1
      const ends = new Set(source.free.uses.get(name)?.mentions.map(({ end }) => end + shift))
      const sites = sitesOf(functionProgram(source))
      return accessAt(
        sites.filter(({ node }) => node.type === 'Identifier' && ends.has(node.end)),
        sites,
      )
    })
}

/** @param mentions Those of one variable, among `sites`. */
export function accessAt(mentions: readonly Site[], sites: readonly Site[]): Access {
  const chains = mentions.map(chainOf)
  const changes = chains.flatMap(chain => chain.changes)
  const changing = new Set(changes.map(({ site }) => site.node))
  const effects = new Set(chains.map(chain => effectOf(chain, changing)))
  return {
    changes,
    affects: effects.has('more') ? 'more' : effects.has('result') ? 'result' : 'nothing',
    isCache: isCache(chains, changes, sites),
  }
}

/** @param changing The expressions that change the variable. */
function effectOf({ end, changes }: Chain, changing: ReadonlySet<AnyNode>): Access['affects'] {
  // In `done ||= start()`, the variable decides whether something is called.
  if (changes.some(({ kind, site }) => kind === 'fill' && !isInert(site.node, changing))) return 'more'
  if (changes.length > 0 && fateOf(end) !== 'used') return fateOf(end) === 'result' ? 'result' : 'nothing'
  // `total = total + n` and `if (n > max) max = n` read it only to change it.
  for (const { node } of ancestorsOf(end)) {
    if (changing.has(node)) return 'nothing'
    if (node.type === 'IfStatement')
      return isWithin(end.node, node.test) && isInert(node, changing) ? 'nothing' : 'more'
    if ('params' in node || /Statement$|Declarat/.test(node.type)) break
    if (!COMPUTING.test(node.type) && !isInert(node, changing)) break
  }
  return 'more'
}

/** Whether running it changes nothing but the variable. */
function isInert(node: AnyNode, changing: ReadonlySet<AnyNode>): boolean {
  const isDeletion = node.type === 'UnaryExpression' && node.operator === 'delete'
  const acts = isDeletion || (ACTING.test(node.type) && !/^(?:If|Block|Expression)Statement$/.test(node.type))
  return (
    (!acts || changing.has(node) || isHarmlessCall(node)) &&
    childrenOf(node).every(each => isInert(each, changing))
  )
}

function isHarmlessCall(node: AnyNode): boolean {
  if (node.type !== 'CallExpression' && node.type !== 'NewExpression') return false
  const root = node.callee.type === 'MemberExpression' ? node.callee.object : node.callee
  return (
    HARMLESS_METHODS.has(memberName(node.callee)) ||
    (root.type === 'Identifier' && HARMLESS_GLOBALS.has(root.name))
  )
}

function isCache(chains: readonly Chain[], changes: readonly Change[], sites: readonly Site[]): boolean {
  const reads = chains.flatMap(({ end }) => localUses(end, sites))
  const isGuarded = (change: AnyNode): boolean =>
    sites.some(({ node }) => {
      if (node.type !== 'IfStatement' && node.type !== 'ConditionalExpression') return false
      const tests = reads.filter(read => isWithin(read.node, node.test))
      if (tests.length === 0 || !tests.every(isPresenceTest)) return false
      return isWithin(change, node) || (node.end <= change.start && returns(node.consequent))
    })
  const stores = changes.filter(({ kind }) => kind !== 'remove')
  const isFilling = ({ kind, value, site }: Change): boolean =>
    value !== undefined &&
    isComputed(value, site) &&
    // With `ids.set(key, ids.size)`, an entry depends on the rows before it.
    !chains.some(({ mention }) => isWithin(mention.node, value)) &&
    (kind === 'fill' || (kind === 'set' && isGuarded(site.node)))
  const isValueUsed = reads.some(read => !isPresenceTest(read) && fateOf(read) !== 'dropped')
  return stores.length > 0 && stores.every(isFilling) && isValueUsed
}

/** Follows `const found = cache.get(key)` to the places that read `found`. */
function localUses(read: Site, sites: readonly Site[]): Site[] {
  const declarator = read.parent?.node
  if (declarator?.type !== 'VariableDeclarator' || declarator.id.type !== 'Identifier') return [read]
  const { name } = declarator.id
  return sites.filter(
    ({ node, parent, owner }) =>
      node.type === 'Identifier' &&
      node.name === name &&
      owner === read.owner &&
      node.start > declarator.end &&
      !(parent?.node.type === 'AssignmentExpression' && parent.node.left === node),
  )
}

function isPresenceTest({ node, parent }: Site): boolean {
  if (node.type === 'CallExpression' && memberName(node.callee) === 'has') return true
  const around = parent?.node
  if (around?.type === 'UnaryExpression') return around.operator === '!' || around.operator === 'typeof'
  if (around?.type === 'BinaryExpression')
    return around.operator === 'in' || [around.left, around.right].some(isNullish)
  return around !== undefined && 'test' in around && around.test === node
}

/** A flag such as `true`, or the row itself, records which rows have been seen. */
function isComputed(value: AnyNode, { owner }: Site): boolean {
  if (value.type !== 'Identifier') return value.type !== 'Literal' && value.type !== 'MemberExpression'
  return !(
    'params' in owner && owner.params.some(each => each.type === 'Identifier' && each.name === value.name)
  )
}

function returns(statement: AnyNode): boolean {
  return (statement.type === 'BlockStatement' ? statement.body.at(-1) : statement)?.type === 'ReturnStatement'
}
