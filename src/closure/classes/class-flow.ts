import type { AnyNode, CallExpression, Function as FunctionNode, NewExpression } from 'acorn'
import { getOrInsert } from '../../base/maps.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import { treeOf, type ModuleTree } from './module-tree.ts'
import { mentionsOf, type ModuleMention } from './variable-mentions.ts'

/** What may keep a class, and know it by its identity: a package, the store of `Reflect.metadata`, or a registry of the program. */
export type Registry = 'package' | 'metadata' | TopLevelVariable

/** A decorator or a call, in the `mention`'s statement, that hands a class to a registry. */
export interface Registration extends ModuleMention {
  registry: Registry
}

type Call = CallExpression | NewExpression

/** The properties of a class, a prototype or a decorator's context that identify the class too. */
const IDENTITIES = /^(prototype|constructor|metadata)$/
/** Their value is, or contains, that of a child. */
const CARRIERS =
  /^(Array|Object|Conditional|Logical|Sequence|Chain|Await)Expression$|^(Property|SpreadElement)$/
/** Test runners only compare with a class. */
const ASSERTIONS = /^(vitest|chai|expect|@jest\/.*|@vitest\/.*)$/

/**
 * Follows a class through the source, by way of variables, decorators and the parameters of the program's own
 * functions, to the registries that receive it. A decorator that only wraps a method leads to none.
 */
export class ClassFlow {
  readonly registrations: Registration[] = []
  /** The top-level variables that hold the class itself. */
  readonly variables = new Set<TopLevelVariable>()
  /** Where compiled decorators are applied to it. */
  readonly decorations: ModuleMention[] = []
  readonly #home: OwnModule
  readonly #modules: readonly OwnModule[]
  /** The call that is being followed. Undefined on the way from the class to a call. */
  #site: ModuleMention | undefined
  /** The nodes that have been visited for each site, each with what was asked of it. */
  readonly #seen = new Map<unknown, Map<AnyNode, Set<string>>>()

  /** How often the class was passed to a function that is itself a parameter. */
  #unknownCalls = 0

  /** @param modules Those in which to look for calls. */
  constructor(home: OwnModule, modules: readonly OwnModule[]) {
    this.#home = home
    this.#modules = modules
  }

  fromDefinition(node: AnyNode): void {
    const tree = treeOf(this.#home)
    if ('id' in node && node.id) this.#assigned(tree, node.id, true)
    this.#value(tree, node, true)
    const visit = (inner: AnyNode): void => {
      if (inner.type === 'ThisExpression') this.#value(tree, inner, true)
      if (inner.type === 'CallExpression' && tree.helperOf(inner) === 'standard') this.#decorated(tree, inner)
      if (!/^(Function|Class)/.test(inner.type)) childrenOf(inner).forEach(visit)
    }
    for (const member of childrenOf(node).flatMap(body => (body.type === 'ClassBody' ? body.body : [])))
      if (member.type === 'StaticBlock' || (member.type === 'PropertyDefinition' && member.static))
        visit(member)
  }

  fromVariable(variable: TopLevelVariable): void {
    if (this.variables.has(variable)) return
    this.variables.add(variable)
    for (const { module, mention, members } of mentionsOf(variable, this.#modules)) {
      if (mention.isAssigned || mention.isCalled || !members.every(member => IDENTITIES.test(member)))
        continue
      const node = treeOf(module).nodeOf(mention, members.length)
      if (node !== undefined) this.#value(treeOf(module), node, true)
    }
  }

  #isNew(node: AnyNode, question: string): boolean {
    const ofSite = getOrInsert(this.#seen, this.#site?.mention, () => new Map<AnyNode, Set<string>>())
    const asked = getOrInsert(ofSite, node, () => new Set<string>())
    return asked.size !== asked.add(question).size
  }

  /** Follows the value of an expression. @param isItself It is the class, not its prototype or a list that has it. */
  #value(tree: ModuleTree, node: AnyNode, isItself = false): void {
    const parent = tree.parentOf(node)
    if (parent === undefined || !this.#isNew(node, 'value')) return
    if (CARRIERS.test(parent.type))
      this.#value(tree, parent, isItself && parent.type === 'SequenceExpression')
    else if (parent.type === 'VariableDeclarator') this.#assigned(tree, parent.id, isItself)
    else if (parent.type === 'AssignmentExpression' && parent.right === node) {
      this.#assigned(tree, parent.left, isItself)
      this.#value(tree, parent, isItself)
    } else if (parent.type === 'ForOfStatement' && parent.left.type === 'VariableDeclaration')
      this.#assigned(tree, parent.left.declarations[0]!.id, false)
    else if (parent.type === 'MemberExpression' && parent.object === node) this.#member(tree, parent)
    else if (parent.type === 'ReturnStatement') this.#returned(tree, parent, isItself)
    else if (parent.type === 'ExportDefaultDeclaration') this.#held(tree.module.variable('default'), isItself)
    else if (isCall(parent) && parent.callee !== node) this.#passed(tree, parent, node, isItself)
  }

  #member(tree: ModuleTree, member: AnyNode): void {
    const call = tree.parentOf(member)
    if (IDENTITIES.test(memberName(member))) this.#value(tree, member)
    else if (memberName(member) === 'forEach' && call?.type === 'CallExpression' && call.arguments[0])
      this.#at(tree, call, () => this.#called(tree, call.arguments[0]!, 0))
  }

  /** tsc defines a class with standard decorators in a function that it calls in place. */
  #returned(tree: ModuleTree, statement: AnyNode, isItself: boolean): void {
    const fn = tree.ancestorsOf(statement).find(isFunction)
    const call = fn && tree.parentOf(fn)
    if (call?.type === 'CallExpression' && call.callee === fn) this.#value(tree, call, isItself)
  }

  #assigned(tree: ModuleTree, target: AnyNode, isItself: boolean): void {
    const variable = tree.topLevelAt(target)
    if (variable !== undefined && isItself) this.fromVariable(variable)
    else if (target.type === 'Identifier')
      for (const read of tree.readsOf(target)) this.#value(tree, read, isItself)
    else if (target.type === 'AssignmentPattern') this.#assigned(tree, target.left, isItself)
    else if (target.type === 'RestElement') this.#assigned(tree, target.argument, false)
    else if (target.type === 'ObjectPattern') {
      for (const each of target.properties)
        if (each.type === 'Property' && each.key.type === 'Identifier' && IDENTITIES.test(each.key.name))
          this.#assigned(tree, each.value, false)
    } else if (target.type === 'MemberExpression' && variable === undefined) {
      const origin = tree.originAt(target)
      if (origin?.kind === 'package') this.#at(tree, target, () => this.#register('package'))
      if (origin?.kind === 'variable') this.#at(tree, target, () => this.#register(origin.variable))
    }
  }

  #held(variable: TopLevelVariable | undefined, isItself: boolean): void {
    if (variable !== undefined && isItself) this.fromVariable(variable)
  }

  #passed(tree: ModuleTree, call: Call, argument: AnyNode, isItself: boolean): void {
    const helper = tree.helperOf(call)
    const name = call.callee.type === 'Identifier' ? call.callee.name : ''
    if (helper === 'legacy' || helper === 'standard') {
      // In a list, it is an argument of another class's decorator.
      if (argument.type !== 'ArrayExpression') this.#decorated(tree, call)
    } else if (name === '__name' || memberName(call.callee) === 'getPrototypeOf')
      this.#value(tree, call, isItself && name !== '')
    else if (helper === undefined && (this.#site !== undefined || this.#mayRegister(tree, call))) {
      const position = call.arguments.findIndex(each => each === argument)
      this.#at(tree, call, () => this.#called(tree, call.callee, position))
      // As in `const Foo = register(class { … })`.
      if (argument.type === 'ClassExpression') this.#value(tree, call, isItself)
    }
  }

  /** A call whose result is used, such as `plainToInstance(Foo, row)`, usually only reads. Beside the class, it counts anyway. */
  #mayRegister(tree: ModuleTree, call: Call): boolean {
    let whole: AnyNode = call
    for (const outer of tree.ancestorsOf(call)) {
      const isChained = isCall(outer)
        ? outer.callee === whole
        : /^(Member|Await|Chain|Sequence)Exp/.test(outer.type)
      if (outer.type === 'SequenceExpression' && outer.expressions.at(-1) !== whole) return true
      if (!isChained) break
      whole = outer
    }
    const user = tree.parentOf(whole)
    if (user?.type === 'ExpressionStatement') return true
    if (user?.type === 'ArrowFunctionExpression') return isEverywhere(tree, tree.parentOf(user))
    const isDefining = call.arguments.some(({ type }) => type === 'ClassExpression')
    return (
      isDefining ||
      (tree.module === this.#home && !this.#home.isEntry && siteOf(tree, call)?.mention.depth === 0)
    )
  }

  #decorated(tree: ModuleTree, call: Call): void {
    const positions = tree.helperOf(call) === 'standard' ? [0, 1] : [0]
    this.#at(tree, call, site => {
      this.decorations.push(site)
      for (const argument of call.arguments)
        for (const position of positions)
          for (const each of decoratorsIn(tree, argument)) this.#called(tree, each, position)
    })
  }

  #at(tree: ModuleTree, node: AnyNode, follow: (site: ModuleMention) => void): void {
    const outer = this.#site
    this.#site ??= siteOf(tree, node)
    if (this.#site !== undefined) follow(this.#site)
    this.#site = outer
  }

  #register(registry: Registry): void {
    if (this.#site !== undefined) this.registrations.push({ ...this.#site, registry })
  }

  /**
   * Follows the class into the function that an expression yields.
   * @param results How many calls lie between that function and the one that gets the class: 1 for a decorator factory.
   */
  #called(tree: ModuleTree, callee: AnyNode, position: number, results = 0): void {
    if (results > 2 || !this.#isNew(callee, `${position} ${results}`)) return
    const next = (node: AnyNode, more = 0): void => this.#called(tree, node, position, results + more)
    if (isFunction(callee)) {
      const last = callee.params.at(-1)
      const parameter = callee.params[position] ?? (last?.type === 'RestElement' ? last : undefined)
      if (results > 0) for (const result of resultsOf(callee)) next(result, -1)
      else if (parameter !== undefined) this.#assigned(tree, parameter, false)
    } else if (callee.type === 'SequenceExpression') next(callee.expressions.at(-1)!)
    else if (callee.type === 'ChainExpression') next(callee.expression)
    else if (callee.type === 'ConditionalExpression')
      for (const each of childrenOf(callee).slice(1)) next(each)
    else if (isCall(callee)) {
      const helper = tree.helperOf(callee)
      if (helper === 'metadata') this.#register('metadata')
      else if (helper === 'parameter') next(callee.arguments.at(-1)!)
      else if (callee.callee.type === 'Identifier' && callee.callee.name === '__name')
        next(callee.arguments[0]!)
      else {
        const before = this.#unknownCalls
        next(callee.callee, 1)
        // The factory combines the decorators that it is given.
        if (this.#unknownCalls > before) for (const each of callee.arguments) next(each)
      }
    } else this.#calledByName(tree, callee, position, results)
  }

  #calledByName(tree: ModuleTree, callee: AnyNode, position: number, results: number): void {
    const origin = tree.originAt(rootOf(callee))
    if (origin === undefined) {
      // The variable is local, as in `const app = await create()` before `app.register(Foo)`.
      const isMethod = callee.type === 'MemberExpression'
      const values = tree.valuesOf(rootOf(callee))
      if (!isMethod && values.length === 0) this.#unknownCalls++
      for (const value of values) {
        if (!isMethod) this.#called(tree, value, position, results)
        else if (this.#isNew(value, 'holder')) this.#holder(tree, value)
      }
    } else if (origin.kind === 'package') {
      if (!ASSERTIONS.test(origin.name.package)) this.#register('package')
    } else if (origin.kind === 'global') {
      if (origin.name === 'Reflect' && /^(defineMetadata|metadata)$/.test(origin.members[0] ?? ''))
        this.#register('package')
    } else if (origin.kind === 'variable' && !this.variables.has(origin.variable)) {
      const { variable, members } = origin
      const owner = treeOf(variable.module)
      const values = owner.definitionsOf(variable)
      if (members.length > 0) this.#register(variable)
      for (const value of members.length > 0 ? values.flatMap(each => methodsIn(each, members[0]!)) : values)
        this.#called(owner, value, position, results)
    }
  }

  /** Registers with whatever a local object came from: `rules` in `const rules = registry.get(key)`. */
  #holder(tree: ModuleTree, value: AnyNode): void {
    const origin = tree.originAt(rootOf(value))
    if (origin?.kind === 'package' && !ASSERTIONS.test(origin.name.package)) this.#register('package')
    if (origin?.kind === 'variable' && origin.variable.code === undefined) this.#register(origin.variable)
  }
}

function isCall(node: AnyNode): node is Call {
  return node.type === 'CallExpression' || node.type === 'NewExpression'
}

function isFunction(node: AnyNode): node is AnyNode & FunctionNode {
  return node.type.includes('Function')
}

function isEverywhere(tree: ModuleTree, call: AnyNode | undefined): boolean {
  const origin = call?.type === 'CallExpression' ? tree.originAt(rootOf(call)) : undefined
  return origin?.kind === 'library' && origin.members.at(-1) === 'everywhere'
}

/** Any reference in a call tells its statement and the functions around it. */
function siteOf({ module }: ModuleTree, node: AnyNode): ModuleMention | undefined {
  const [mention] = module.syntax.mentionsIn(node)
  return mention && { module, mention }
}

/** The `a` of `(0, a.b)().c`. */
function rootOf(node: AnyNode): AnyNode {
  if (node.type === 'MemberExpression') return rootOf(node.object)
  if (node.type === 'SequenceExpression') return rootOf(node.expressions.at(-1)!)
  if (node.type === 'AwaitExpression') return rootOf(node.argument)
  if (node.type === 'LogicalExpression') return rootOf(node.left)
  return isCall(node) ? rootOf(node.callee) : node
}

/** The members of the lists in an argument of a compiler's helper. The list may be in a variable. */
function decoratorsIn(tree: ModuleTree, argument: AnyNode): AnyNode[] {
  const lists = argument.type === 'Identifier' ? tree.valuesOf(argument) : [argument]
  return lists
    .flatMap(list => (list.type === 'ArrayExpression' ? childrenOf(list) : []))
    .flatMap(each => (each.type === 'ArrayExpression' ? decoratorsIn(tree, each) : each))
}

function resultsOf({ body }: FunctionNode): AnyNode[] {
  const within = (node: AnyNode): AnyNode[] => {
    if (node.type === 'ReturnStatement') return childrenOf(node)
    return isFunction(node) ? [] : childrenOf(node).flatMap(within)
  }
  return body.type === 'BlockStatement' ? within(body) : [body]
}

/** The functions of this name in an object literal. */
function methodsIn(object: AnyNode, name: string): AnyNode[] {
  return childrenOf(object).flatMap(each =>
    each.type === 'Property' && each.key.type === 'Identifier' && each.key.name === name ? each.value : [],
  )
}
