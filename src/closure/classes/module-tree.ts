import type { AnyNode } from 'acorn'
import type { PackageReference } from '../packages/package-exports.ts'
import { originOf, type Origin } from '../program/origins.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import { decoratorHelperOf, type DecoratorHelper } from '../syntax/decorator-helpers.ts'
import { runsInPlace, type Mention } from '../syntax/mentions.ts'
import { restoreHelperNames } from '../syntax/minified-helpers.ts'
import { importedBy } from '../syntax/module-syntax.ts'
import { scopesOf, type Variable } from '../syntax/scopes.ts'
import { childrenOf, parseProgram } from '../syntax/simple-syntax.ts'
import { EXPORT_PREFIX } from '../syntax/tsc-exports.ts'

const NO_USE: Omit<Mention, 'start' | 'statement' | 'functions' | 'depth'> = {
  name: '',
  members: [],
  calls: [],
  takers: [],
  passedTo: '',
  effect: undefined,
  isConditional: false,
  isCalled: false,
  isArgument: false,
  isAssigned: false,
  isChanged: false,
}

const trees = new WeakMap<OwnModule, ModuleTree>()

export function treeOf(module: OwnModule): ModuleTree {
  if (!trees.has(module)) trees.set(module, new ModuleTree(module))
  return trees.get(module)!
}

/** The syntax tree of a module, which `ModuleSyntax` does not keep, for following a class from one expression to the next. */
export class ModuleTree {
  readonly module: OwnModule
  /** Includes the functions with a capital letter, as which compilers that target ES5 write classes. */
  readonly classes: AnyNode[] = []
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
        for (const { name } of variable.defs) this.#variables.getOrInsertComputed(name, () => variable)
    }
  }

  #index(node: AnyNode, isInHelper = false): void {
    if (isInHelper && node.type === 'Literal') this.decoratedKeys.add(node.value)
    const isHelper = isInHelper || this.helperOf(node) !== undefined
    if (node.type === 'Identifier') this.#identifiers.set(node.start, node)
    const isConstructor = node.type.startsWith('Function') && 'id' in node && /^\p{Lu}/u.test(nameOf(node.id))
    if (node.type === 'ClassDeclaration' || node.type === 'ClassExpression' || isConstructor)
      this.classes.push(node)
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

  /** The innermost function that must be called before a node runs. */
  functionAround(node: AnyNode): AnyNode | undefined {
    return this.ancestorsOf(node).find(
      each => each.type.includes('Function') && !runsInPlace(each, this.parentOf(each)),
    )
  }

  /** The package from which a local variable has its value, as in `const { Exclude } = require('a')` inside a test. */
  localImport(identifier: AnyNode): PackageReference | undefined {
    const declarator = this.#variables.get(identifier)?.defs[0]?.node
    const imported =
      declarator?.type === 'VariableDeclarator' && declarator.init && importedBy(declarator.init)
    const target = imported ? this.module.target(imported.specifier) : undefined
    return target?.kind === 'package' ? target.name : undefined
  }

  helperOf(call: AnyNode): DecoratorHelper | undefined {
    return decoratorHelperOf(call, name => this.module.syntax.imports.get(name)?.specifier)
  }

  /** The reference to a top-level variable or a global with which an expression begins. */
  mentionAt({ start }: AnyNode): Mention | undefined {
    return this.module.syntax.mentionsIn({ start, end: start + 1 })[0]
  }

  /** A reference that runs when this node does. If the node has only local variables, one is made up for it. */
  mentionFor(node: AnyNode): Mention {
    const around = this.functionAround(node)
    const found = this.module.syntax.mentionsIn(node).find(({ start }) => {
      const identifier = this.#identifiers.get(start)
      return identifier === undefined || this.functionAround(identifier) === around
    })
    if (found !== undefined) return found
    const ancestors = [...this.ancestorsOf(node)].reverse()
    return {
      ...NO_USE,
      start: node.start,
      statement: ancestors[1] ?? node,
      functions: ancestors.filter(({ type }) => /Function|^Class(Declaration|Expression)/.test(type)),
      depth: around === undefined ? 0 : 1,
    }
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

function nameOf(id: AnyNode | null | undefined): string {
  return id?.type === 'Identifier' ? id.name : ''
}
