import type { AnyNode, Function as FunctionNode } from 'acorn'
import type { PackageReference } from '../packages/package-exports.ts'
import type { OwnModule, TopLevelVariable } from '../program/own-modules.ts'
import { COMPILER_HELPERS } from '../syntax/decorator-helpers.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import {
  isBabelDecorator,
  isCall,
  isNaming,
  kindOfCall,
  onlyReads,
  rootOf,
  type Call,
  type CallKind,
} from './call-kind.ts'
import { treeOf, type ModuleTree } from './module-tree.ts'
import { mentionsOf, type ModuleMention } from './variable-mentions.ts'

/** What may keep a class, and know it by its identity. */
type Registry =
  /** `root` is its folder; undefined where any package may read, as with `Reflect.defineMetadata`. */
  | { kind: 'package'; root: string | undefined }
  /** The store of the types that a compiler records with `Reflect.metadata`. */
  | { kind: 'metadata' }
  | { kind: 'variable'; variable: TopLevelVariable }

/** A decorator or a call, in the `mention`'s statement. */
interface Site extends ModuleMention {
  node: AnyNode
  kind: CallKind
}

/** A site that hands a class to a registry. */
export interface Registration extends Site {
  registry: Registry
}

/** The properties of a class, a prototype or a decorator's context that identify the class too. */
const IDENTITIES = /^(prototype|constructor|metadata)$/
/** Their value is, or contains, that of a child. */
const CARRIERS =
  /^(Array|Object|Conditional|Logical|Sequence|Chain|Await)Expression$|^(Property|SpreadElement)$/
/** They only compare with a class, or replace its methods. */
const TEST_TOOLS =
  /^(vitest|chai|expect|should|ava|tap|tape|uvu|sinon|testdouble|ts-mockito|@jest\/.*|@vitest\/.*)$/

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
  #site: Site | undefined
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
    for (const member of childrenOf(node).flatMap(body => (body.type === 'ClassBody' ? body.body : [])))
      if (member.type === 'StaticBlock' || (member.type === 'PropertyDefinition' && member.static))
        this.#initializer(tree, member, true)
  }

  /** Code that runs while the class is defined. Standard decorators of fields are applied there, without naming the class. */
  #initializer(tree: ModuleTree, node: AnyNode, isStatic: boolean): void {
    if (isStatic && node.type === 'ThisExpression') this.#value(tree, node, true)
    if (node.type === 'CallExpression' && tree.helperOf(node) === 'standard') this.#decorated(tree, node)
    if (!/^(Function|Class)/.test(node.type))
      for (const child of childrenOf(node)) this.#initializer(tree, child, isStatic)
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
    const ofSite = this.#seen.getOrInsertComputed(this.#site?.mention, () => new Map<AnyNode, Set<string>>())
    const asked = ofSite.getOrInsertComputed(node, () => new Set<string>())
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
      this.#at(tree, call, 'call', () => this.#called(tree, call.arguments[0]!, 0))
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
      if (origin?.kind === 'package') this.#at(tree, target, 'call', () => this.#registerWith(origin.name))
      if (origin?.kind === 'variable')
        this.#at(tree, target, 'call', () => this.#register({ kind: 'variable', variable: origin.variable }))
    }
  }

  #held(variable: TopLevelVariable | undefined, isItself: boolean): void {
    if (variable !== undefined && isItself) this.fromVariable(variable)
  }

  #passed(tree: ModuleTree, call: Call, argument: AnyNode, isItself: boolean): void {
    const helper = tree.helperOf(call)
    if (helper === 'legacy' || helper === 'standard') {
      // In a list, it is an argument of another class's decorator.
      if (argument.type !== 'ArrayExpression') this.#decorated(tree, call)
    } else if (isNaming(call) || memberName(call.callee) === 'getPrototypeOf')
      this.#value(tree, call, isItself && isNaming(call))
    else if (
      memberName(call.callee) === 'defineProperty' &&
      memberName(call.arguments[1] ?? call) === 'metadata'
    )
      // For targets without static blocks, tsc defines `Symbol.metadata` at the end of such code.
      this.#initializer(
        tree,
        tree.ancestorsOf(call).find(({ type }) => type === 'BlockStatement') ?? call,
        false,
      )
    else if (helper === undefined) this.#handedTo(tree, call, argument, isItself)
  }

  #handedTo(tree: ModuleTree, call: Call, argument: AnyNode, isItself: boolean): void {
    const isBesideClass =
      tree.module === this.#home && !this.#home.isEntry && tree.functionAround(call) === undefined
    const kind = this.#site?.kind ?? kindOfCall(tree, call, isBesideClass)
    if (kind === undefined) return
    const position = call.arguments.findIndex(each => each === argument)
    this.#at(tree, call, kind, () => this.#called(tree, call.callee, position))
    if (isBabelDecorator(tree, call)) this.#value(tree, tree.parentOf(call)!, isItself)
    // As in `const Foo = register(class { … })`.
    else if (argument.type === 'ClassExpression') this.#value(tree, call, isItself)
  }

  #decorated(tree: ModuleTree, call: Call): void {
    const positions = tree.helperOf(call) === 'standard' ? [0, 1] : [0]
    this.#at(tree, call, 'decorator', site => {
      this.decorations.push(site)
      for (const argument of call.arguments)
        for (const position of positions)
          for (const each of decoratorsIn(tree, argument)) this.#called(tree, each, position)
    })
  }

  #at(tree: ModuleTree, node: AnyNode, kind: CallKind, follow: (site: Site) => void): void {
    const outer = this.#site
    this.#site ??= { module: tree.module, mention: tree.mentionFor(node), node, kind }
    follow(this.#site)
    this.#site = outer
  }

  #register(registry: Registry): void {
    if (this.#site !== undefined) this.registrations.push({ ...this.#site, registry })
  }

  #registerWith({ package: name, place }: PackageReference): void {
    if (!TEST_TOOLS.test(name) && !COMPILER_HELPERS.test(name))
      this.#register({ kind: 'package', root: place?.root })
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
      if (helper === 'metadata') this.#register({ kind: 'metadata' })
      else if (helper === 'parameter') next(callee.arguments.at(-1)!)
      else if (isNaming(callee)) next(callee.arguments[0]!)
      else {
        const before = this.#unknownCalls
        next(callee.callee, 1)
        // The factory combines the decorators that it is given.
        if (this.#unknownCalls > before) for (const each of callee.arguments) next(each)
      }
    } else this.#calledByName(tree, callee, position, results)
  }

  #calledByName(tree: ModuleTree, callee: AnyNode, position: number, results: number): void {
    const root = rootOf(callee)
    const origin = tree.originAt(root)
    const mayKeep = this.#site?.kind === 'decorator' || results > 0 || !onlyReads(tree, callee)
    const imported = origin?.kind === 'package' ? origin.name : tree.localImport(root)
    if (imported !== undefined) {
      if (mayKeep) this.#registerWith(imported)
    } else if (origin === undefined) {
      // The variable is local, as in `const app = await create()` before `app.register(Foo)`.
      const isMethod = callee.type === 'MemberExpression'
      const values = tree.valuesOf(root)
      if (!isMethod && values.length === 0) this.#unknownCalls++
      for (const value of values) {
        if (!isMethod) this.#called(tree, value, position, results)
        else if (mayKeep && this.#isNew(value, 'holder')) this.#holder(tree, value)
      }
    } else if (origin.kind === 'global') {
      if (origin.name === 'Reflect' && /^(defineMetadata|metadata)$/.test(origin.members[0] ?? ''))
        this.#register({ kind: 'package', root: undefined })
    } else if (origin.kind === 'variable' && !this.variables.has(origin.variable)) {
      const { variable, members } = origin
      const owner = treeOf(variable.module)
      const values = owner.definitionsOf(variable)
      if (members.length > 0 && mayKeep) {
        this.#register({ kind: 'variable', variable })
        // The object may be a package's own registry: `const storage = getMetadataStorage()`.
        if (this.#site?.kind !== 'lookup') for (const value of values) this.#holder(owner, value)
      }
      for (const value of members.length > 0 ? values.flatMap(each => methodsIn(each, members[0]!)) : values)
        this.#called(owner, value, position, results)
    }
  }

  /** Registers with whatever an object came from: `rules` in `const rules = registry.get(key)`. */
  #holder(tree: ModuleTree, value: AnyNode): void {
    const origin = tree.originAt(rootOf(value))
    if (origin?.kind === 'package') this.#registerWith(origin.name)
    if (origin?.kind === 'variable' && origin.variable.code === undefined)
      this.#register({ kind: 'variable', variable: origin.variable })
  }
}

function isFunction(node: AnyNode): node is AnyNode & FunctionNode {
  return node.type.includes('Function')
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
