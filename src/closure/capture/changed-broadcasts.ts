import type { AnyNode, VariableDeclarator } from 'acorn'
import { types } from 'node:util'
import { SharedHandle } from '../shared-handle.ts'
import { accessAt, accessOf } from '../state/access.ts'
import { functionProgram, type FunctionSource } from '../syntax/function-source.ts'
import { changesCopy, mutationsBy, type Mutation } from '../syntax/mutations.ts'
import { pathOf, sitesOf, type Site } from '../syntax/sites.ts'
import { isObject } from '../value-shape.ts'

/** A variable and the properties below it: `['prices', 'value']`. A computed property is empty. */
type Path = string[]

/** By function, and by the name of the free variable. */
const known = new WeakMap<FunctionSource, Map<string, Mutation[]>>()

/**
 * The broadcasts whose values a function changes through one of its free variables. Filling a memo does not count,
 * because it changes no result.
 */
export function changedBroadcasts(source: FunctionSource, name: string, value: unknown): SharedHandle[] {
  const direct = source.free.uses.get(name)?.mutations ?? []
  const own = direct.length > 0 && accessOf(source, name).isCache ? [] : direct
  const aliased = value instanceof SharedHandle ? aliasedMutations(source, name) : []
  return [...own, ...aliased].flatMap(mutation => broadcastChangedBy(mutation, value) ?? [])
}

function broadcastChangedBy(mutation: Mutation, target: unknown): SharedHandle | undefined {
  const [key, ...path] = mutation.path
  if (key === undefined || !isObject(target) || types.isProxy(target)) return undefined
  const below = { ...mutation, path }
  if (!(target instanceof SharedHandle))
    return broadcastChangedBy(below, Object.getOwnPropertyDescriptor(target, key)?.value)
  if (key !== 'value' || target.shipped().what !== 'broadcast') return undefined
  return changesCopy(Reflect.get(target, key), below, part => !types.isProxy(part)) ? target : undefined
}

/** Follows constants such as `const seen = shared.value`. The paths of the result begin at the free variable. */
function aliasedMutations(source: FunctionSource, name: string): Mutation[] {
  return known
    .getOrInsertComputed(source, () => new Map())
    .getOrInsertComputed(name, () => {
      const sites = sitesOf(functionProgram(source))
      const aliases = aliasesOf(name, sites)
      return sites
        .flatMap(({ node }) => mutationsBy(node))
        .flatMap(([variable, mutation]) => {
          const prefix = aliases.get(variable.name)
          if (prefix === undefined || isMemo(variable.name, sites)) return []
          return { ...mutation, path: [...prefix.map(key => key || undefined), ...mutation.path] }
        })
    })
}

/** The constants that hold a part of a variable, each with the properties that lead to that part. */
function aliasesOf(name: string, sites: readonly Site[]): Map<string, Path> {
  const aliases = new Map<string, Path>()
  for (const { node } of sites) {
    if (node.type !== 'VariableDeclaration' || node.kind !== 'const') continue
    for (const [alias, [root = '', ...rest]] of node.declarations.flatMap(constantsOf)) {
      const prefix = root === name ? [] : aliases.get(root)
      if (prefix !== undefined) aliases.set(alias, [...prefix, ...rest])
    }
  }
  return aliases
}

function constantsOf({ id, init }: VariableDeclarator): [name: string, path: Path][] {
  const bound = (pattern: AnyNode, path: Path): [string, Path][] => {
    if (pattern.type === 'Identifier') return [[pattern.name, path]]
    if (pattern.type !== 'ObjectPattern') return []
    return pattern.properties.flatMap(each =>
      each.type === 'Property' && !each.computed && each.key.type === 'Identifier'
        ? bound(each.value, [...path, each.key.name])
        : [],
    )
  }
  const path = pathOf(init ?? undefined)
  return path === undefined ? [] : bound(id, path)
}

function isMemo(name: string, sites: readonly Site[]): boolean {
  const mentions = sites.filter(({ node }) => node.type === 'Identifier' && node.name === name)
  return accessAt(mentions, sites).isCache
}
