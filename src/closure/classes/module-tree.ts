import type { AnyNode, Class } from 'acorn'
import { getOrInsert } from '../../base/maps.ts'
import { originOf, type Origin } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import { decoratorHelperOf, type DecoratorHelper } from '../syntax/decorator-helpers.ts'
import type { Mention } from '../syntax/mentions.ts'
import { restoreHelperNames } from '../syntax/minified-helpers.ts'
import { scopesOf, type Variable } from '../syntax/scopes.ts'
import { childrenOf, parseProgram } from '../syntax/simple-syntax.ts'
import { EXPORT_PREFIX } from '../syntax/tsc-exports.ts'

const trees = new WeakMap<OwnModule, ModuleTree>()

export function treeOf(module: OwnModule): ModuleTree {
  if (!trees.has(module)) trees.set(module, new ModuleTree(module))
  return trees.get(module)!
}

/** The syntax tree of a module, which `ModuleSyntax` does not keep, for following a class from one expression to the next. */
export class ModuleTree {
  readonly module: OwnModule
  readonly classes: (AnyNode & Class)[] = []
  /** The strings in calls of compilers' helpers. They include the names of all decorated members. */
  readonly decoratedKeys = new Set<unknown>()
  readonly #parents = new Map<AnyNode, AnyNode>()
  /** By offset. */
  readonly #identifiers = new Map<number, AnyNode>()
  readonly #variables = new Map<AnyNode, Variable>()

  constructor(module: OwnModule) {
    this.module = module
    const program = parseProgram(module.text)
    if (program === undefined) return
    restoreHelperNames(program)
    this.#index(program)
    for (const { references, set } of scopesOf({ ...program, sourceType: 'module' }).scopes) {
      for (const { identifier, resolved } of references)
        if (resolved) this.#variables.set(identifier, resolved)
      // A class declares its name twice. The outer variable comes first.
      for (const variable of set.values())
        for (const { name } of variable.defs) getOrInsert(this.#variables, name, () => variable)
    }
  }

  #index(node: AnyNode, isInHelper = false): void {
    if (isInHelper && node.type === 'Literal') this.decoratedKeys.add(node.value)
    const isHelper = isInHelper || this.helperOf(node) !== undefined
    if (node.type === 'Identifier') this.#identifiers.set(node.start, node)
    if (node.type === 'ClassDeclaration' || node.type === 'ClassExpression') this.classes.push(node)
    for (const child of childrenOf(node)) {
      this.#parents.set(child, node)
      this.#index(child, isHelper)
    }
  }

  parentOf(node: AnyNode): AnyNode | undefined {
    return this.#parents.get(node)
  }

  /** The innermost first. */
  *ancestorsOf(node: AnyNode): Generator<AnyNode> {
    for (let at = this.parentOf(node); at !== undefined; at = this.parentOf(at)) yield at
  }

  helperOf(call: AnyNode): DecoratorHelper | undefined {
    return decoratorHelperOf(call, name => this.module.syntax.imports.get(name)?.specifier)
  }

  /** The reference to a top-level variable or a global with which an expression begins. */
  mentionAt({ start }: AnyNode): Mention | undefined {
    return this.module.syntax.mentionsIn({ start, end: start + 1 })[0]
  }

  originAt(node: AnyNode): Origin | undefined {
    const mention = this.mentionAt(node)
    return mention && originOf(this.module, mention)
  }

  /** The expression of a mention, without its last `unread` members. */
  nodeOf({ name, members, start }: Mention, unread: number): AnyNode | undefined {
    let node = this.#identifiers.get(start)
    for (let steps = members.length - unread + Number(name.startsWith(EXPORT_PREFIX)); steps > 0; steps--)
      node = node && this.ancestorsOf(node).find(({ type }) => type === 'MemberExpression')
    return node
  }

  /** The top-level variable that this node declares or assigns. */
  topLevelAt(target: AnyNode): TopLevelVariable | undefined {
    const name = this.module.text.slice(target.start, target.end)
    const variable = this.module.variable(name)
    if (variable === undefined || target.type !== 'Identifier') return variable
    const first = this.#variables.get(target)?.defs[0]?.node
    return first?.start === variable.start ? variable : undefined
  }

  /** The expressions that read the variable which this identifier names. */
  readsOf(identifier: AnyNode): AnyNode[] {
    const references = this.#variables.get(identifier)?.references ?? []
    return references.flatMap(reference => (reference.isWrite() ? [] : reference.identifier))
  }

  /** The expressions that are assigned to the variable which this identifier names, and its function declaration. */
  valuesOf(identifier: AnyNode): AnyNode[] {
    const { references = [], defs = [] } = this.#variables.get(identifier) ?? {}
    const declared = defs.flatMap(({ name, node }) =>
      node.type === 'FunctionDeclaration' && node.id === name ? node : [],
    )
    const assigned = references.flatMap(({ identifier: target }) => {
      const parent = this.parentOf(target)
      if (parent?.type === 'VariableDeclarator' && parent.id === target) return parent.init ?? []
      return parent?.type === 'AssignmentExpression' && parent.left === target ? parent.right : []
    })
    return [...declared, ...assigned]
  }

  /** The expressions that give a top-level variable its value. */
  definitionsOf({ name, start, end }: TopLevelVariable): AnyNode[] {
    const first = this.#identifiers.entries().find(([at]) => start <= at && at < end)?.[1]
    if (first === undefined) return []
    if (name !== 'default' && !name.startsWith(EXPORT_PREFIX)) return this.valuesOf(first)
    const whole = this.ancestorsOf(first).find(each => each.start === start && each.end === end)
    if (whole?.type === 'ExportDefaultDeclaration') return [whole.declaration]
    return whole?.type === 'AssignmentExpression' ? [whole.right] : []
  }
}
