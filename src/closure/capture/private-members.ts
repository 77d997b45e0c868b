import type { AnyNode, ClassExpression } from 'acorn'
import { classNode, FORMER_HASH } from '../syntax/function-source.ts'
import { sitesOf, type Site } from '../syntax/sites.ts'
import { textOf } from '../value-shape.ts'

/**
 * Only a constructor can give an object the `#private` members of its class, and a copy is made without one. A field
 * is thus lost. A method holds no state, so it matters only if something calls it after the constructor has returned.
 */
export interface PrivateMembers {
  /** The instance fields, with their `#`. */
  fields: readonly string[]
  /** The instance methods and accessors. */
  methods: readonly string[]
  /** One of `methods` that a finished instance still needs. */
  neededMethod: string | undefined
  /** No `#name in object` tests a method, and no inner class could declare the same name. */
  areMethodsRenamable: boolean
}

const NONE: PrivateMembers = { fields: [], methods: [], neededMethod: undefined, areMethodsRenamable: false }

const known = new WeakMap<Function, PrivateMembers>()

/** The members that a class declares itself. @throws SyntaxError */
export function privateMembersOf(type: Function): PrivateMembers {
  return known.getOrInsertComputed(type, () => {
    const text = textOf(type)
    const node = text.startsWith('class') && text.includes('#') ? classNode(text) : undefined
    return node === undefined ? NONE : membersIn(node)
  })
}

/**
 * Whether copies of a class get public names for its private methods, so that copied instances can call them.
 * It depends on the class alone, because the closures of a stage share one copy.
 */
export function hasRenamedMethods(type: Function): boolean {
  const { fields, methods, neededMethod, areMethodsRenamable } = privateMembersOf(type)
  if (fields.length > 0 || neededMethod === undefined || !areMethodsRenamable) return false
  // A public method would override that of a base class.
  const names = methods.flatMap(name => [name, FORMER_HASH + name.slice(1)])
  for (let base = Object.getPrototypeOf(type); typeof base === 'function'; base = Object.getPrototypeOf(base))
    if (names.some(name => textOf(base).includes(name))) return false
  return true
}

/** Gives the private methods in the text of a class public names of the same length. */
export function withPublicMethods(text: string): string {
  const node = classNode(text)
  if (node === undefined) return text
  let renamed = text
  for (const { node: name } of mentionsOf(membersIn(node).methods, sitesOf(node)))
    renamed = renamed.slice(0, name.start) + FORMER_HASH + renamed.slice(name.start + 1)
  return renamed
}

function membersIn(node: ClassExpression): PrivateMembers {
  const namesOf = (type: AnyNode['type']): string[] =>
    node.body.body.flatMap(member =>
      member.type !== 'StaticBlock' && member.type === type && !member.static
        ? (privateName(member.key) ?? [])
        : [],
    )
  const methods = namesOf('MethodDefinition')
  const sites = methods.length === 0 ? [] : sitesOf(node)
  const mentions = mentionsOf(methods, sites)
  const needed = mentions.find(site => !isOnlyForConstructor(site, node))
  return {
    fields: namesOf('PropertyDefinition'),
    methods,
    neededMethod: needed && privateName(needed.node),
    areMethodsRenamable:
      mentions.every(({ parent }) => parent?.node.type !== 'BinaryExpression') &&
      sites.every(site => site.node.type !== 'ClassBody' || site.node === node.body),
  }
}

function privateName(node: AnyNode): string | undefined {
  return node.type === 'PrivateIdentifier' ? `#${node.name}` : undefined
}

function mentionsOf(names: readonly string[], sites: readonly Site[]): Site[] {
  return sites.filter(({ node }) => names.includes(privateName(node) ?? ''))
}

/**
 * Whether a mention is the declaration, or `this.#name` in the constructor, a field's initializer or a private method.
 * A function that those leave in the instance is refused when it is captured.
 */
function isOnlyForConstructor({ parent }: Site, { body }: ClassExpression): boolean {
  if (parent?.node.type === 'MethodDefinition') return true
  if (parent?.node.type !== 'MemberExpression' || parent.node.object.type !== 'ThisExpression') return false
  const { start } = parent.node
  const member = body.body.find(({ end }) => start < end)
  if (member === undefined || member.type === 'StaticBlock' || member.static) return false
  return (
    member.type === 'PropertyDefinition' ||
    member.kind === 'constructor' ||
    member.key.type === 'PrivateIdentifier'
  )
}
