import type {
  AnyNode,
  AssignmentProperty,
  CallExpression,
  Function as FunctionLike,
  MemberExpression,
  NewExpression,
} from 'acorn'
import { KnownNames, type ArgumentUse, type Captured } from './known-names.ts'
import {
  GLOBAL_CALLS,
  HIDDEN,
  KEEPING_METHODS,
  LOOKUPS,
  PURE,
  READING_CONSTRUCTORS,
  READING_METHODS,
  type Gives,
} from './reading-calls.ts'

/**
 * Follows through a function's text where its given arguments can get to. Every value is either apart from them or *given*: it
 * may be, or contain, a part of them. A function may read, compare and calculate with given values, and put them into variables
 * and new literals. All else is unsafe, and so is all that this class does not know: a mistake in that direction only costs time.
 */
export class ArgumentWalker {
  readonly #names: KnownNames
  /** Functions in the text that may return something given. */
  readonly #givers = new Set<FunctionLike>()
  /** The function whose body is being walked. */
  #inside: FunctionLike | undefined
  #use: ArgumentUse = safe()

  constructor(captured: ReadonlyMap<string, Captured>) {
    this.#names = new KnownNames(captured)
  }

  /** Walks until a walk learns nothing new. @param given Which arguments are given. */
  walk(fn: FunctionLike, given: readonly boolean[]): ArgumentUse {
    let known: number
    do {
      known = this.#known
      this.#use = safe()
      this.#function(fn, given)
    } while (this.#known !== known)
    return { ...this.#use, returnsGiven: this.#givers.has(fn) }
  }

  get #known(): number {
    return this.#names.version + this.#givers.size
  }

  /** The function is unsafe. The value in question counts as given. */
  #refuse(): boolean {
    this.#use.unsafe = true
    return true
  }

  /** Walks through a function that is called with these arguments; whether it may return something given. */
  #function(fn: FunctionLike, given: readonly boolean[]): boolean {
    if (fn.async) return this.#refuse()
    if (fn.type === 'FunctionExpression' && fn.id) this.#define(fn.id.name, fn)
    const outer = this.#inside
    this.#inside = fn
    for (const [i, param] of fn.params.entries()) {
      this.#assign(
        param,
        param.type === 'RestElement' ? given.slice(i).includes(true) : given[i] === true,
        true,
      )
    }
    if (fn.body.type === 'BlockStatement') this.#statement(fn.body)
    else this.#return(this.#value(fn.body))
    this.#inside = outer
    return this.#givers.has(fn)
  }

  #return(isGiven: boolean): void {
    if (isGiven) this.#givers.add(this.#inside!)
  }

  #statement(node: AnyNode | null | undefined): void {
    if (node === null || node === undefined) return
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- what is not named is refused
    switch (node.type) {
      case 'EmptyStatement':
      case 'BreakStatement':
      case 'ContinueStatement':
        return
      case 'BlockStatement':
        for (const each of node.body) this.#statement(each)
        return
      case 'ExpressionStatement':
        this.#value(node.expression)
        return
      case 'ReturnStatement':
        if (node.argument) this.#return(this.#value(node.argument))
        return
      case 'VariableDeclaration':
        for (const { id, init } of node.declarations) {
          if (node.kind === 'const' && id.type === 'Identifier' && init && isFunction(init))
            this.#local(id.name, init)
          // `const { sqrt } = Math`: the text gets functions that only read, and no way to replace them.
          else if (id.type === 'ObjectPattern' && init && PURE.has(this.#names.global(init) ?? ''))
            this.#assign(id, false, true)
          else if (init) this.#assign(id, this.#value(init), true)
          else this.#assign(id, false, true)
        }
        return
      case 'FunctionDeclaration':
        // Only `export default` does without a name.
        if (node.id !== null) this.#local(node.id.name, node)
        return
      case 'IfStatement':
        this.#value(node.test)
        this.#statement(node.consequent)
        this.#statement(node.alternate)
        return
      case 'ForStatement':
        if (node.init?.type === 'VariableDeclaration') this.#statement(node.init)
        else if (node.init) this.#value(node.init)
        if (node.test) this.#value(node.test)
        if (node.update) this.#value(node.update)
        this.#statement(node.body)
        return
      case 'ForInStatement':
      case 'ForOfStatement': {
        const isGiven = this.#value(node.right) && node.type === 'ForOfStatement'
        if (node.left.type === 'VariableDeclaration')
          this.#assign(node.left.declarations[0]!.id, isGiven, true)
        else this.#assign(node.left, isGiven)
        this.#statement(node.body)
        return
      }
      case 'WhileStatement':
      case 'DoWhileStatement':
        this.#value(node.test)
        this.#statement(node.body)
        return
      case 'LabeledStatement':
        this.#statement(node.body)
        return
      case 'SwitchStatement':
        this.#value(node.discriminant)
        for (const { test, consequent } of node.cases) {
          if (test) this.#value(test)
          for (const each of consequent) this.#statement(each)
        }
        return
      case 'ThrowStatement':
        // Whoever catches it could do anything with it.
        if (this.#value(node.argument)) this.#refuse()
        return
      case 'TryStatement':
        this.#statement(node.block)
        if (node.handler?.param) this.#assign(node.handler.param, false, true)
        this.#statement(node.handler?.body)
        this.#statement(node.finalizer)
        return
      default:
        this.#refuse()
    }
  }

  /** Walks through an expression; whether its value is given. */
  #value(node: AnyNode): boolean {
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- what is not named is refused
    switch (node.type) {
      case 'Literal':
        return false
      case 'TemplateLiteral':
        for (const each of node.expressions) this.#value(each)
        return false
      case 'Identifier':
        // By another name the text could replace the global's functions unseen.
        if (this.#names.globalObject(node) !== undefined) this.#refuse()
        return this.#mention(node)
      case 'ArrayExpression':
        return this.#some(node.elements)
      case 'ObjectExpression': {
        const isGiven = this.#some(node.properties)
        // A function of the user's among its properties would pass for a method of the engine's.
        if (isGiven) this.#use.callsMethods = true
        return isGiven
      }
      case 'Property':
        if (node.computed) this.#value(node.key)
        if (isFunction(node.value) || node.kind !== 'init') return this.#refuse()
        return this.#value(node.value)
      case 'SpreadElement':
        return this.#value(node.argument)
      case 'UnaryExpression':
        if (node.operator === 'delete') this.#assign(node.argument, false)
        else this.#mention(node.argument)
        return false
      case 'UpdateExpression':
        this.#assign(node.argument, false)
        return false
      case 'BinaryExpression': {
        const isGiven = this.#mention(node.left)
        this.#mention(node.right)
        // A class may have a function of its own that says what its instances are.
        if (isGiven && node.operator === 'instanceof') this.#refuse()
        return false
      }
      case 'LogicalExpression':
        return this.#some([node.left, node.right])
      case 'ConditionalExpression':
        this.#value(node.test)
        return this.#some([node.consequent, node.alternate])
      case 'SequenceExpression':
        return node.expressions.map(each => this.#value(each)).at(-1)!
      case 'AssignmentExpression': {
        const isGiven = this.#value(node.right)
        const isResult = node.operator === '=' || LOGICAL.has(node.operator)
        this.#assign(node.left, isGiven && isResult)
        return isResult && (isGiven || (node.operator !== '=' && this.#value(node.left)))
      }
      case 'ChainExpression':
        return this.#value(node.expression)
      case 'MemberExpression':
        this.#take(node)
        return this.#member(node)
      case 'CallExpression':
        return this.#call(node)
      case 'NewExpression':
        return this.#construct(node)
      case 'YieldExpression': {
        const isGiven = node.argument ? this.#value(node.argument) : false
        this.#return(isGiven)
        return isGiven
      }
      default:
        return this.#refuse()
    }
  }

  /** Walks through all of the expressions; whether the value of any is given. */
  #some(nodes: readonly (AnyNode | null)[]): boolean {
    return nodes.map(each => each !== null && this.#value(each)).includes(true)
  }

  /** Walks through `object.member`; a member of something given is given. */
  #member(node: MemberExpression): boolean {
    if (node.computed) this.#value(node.property)
    if (HIDDEN.has(keyOf(node) ?? '')) return this.#refuse()
    return this.#mention(node.object)
  }

  /** The text takes a member as a value. A method that keeps its arguments could get the name of one that only reads them. */
  #take(member: MemberExpression | AssignmentProperty): void {
    const global = member.type === 'MemberExpression' ? this.#names.global(member.object) : undefined
    if (global === undefined ? KEEPING_METHODS.has(keyOf(member) ?? '') : !PURE.has(global))
      this.#use.foreign = true
  }

  /** Walks through an expression whose value goes nowhere: it is asked for a member, called, or compared. */
  #mention(node: AnyNode): boolean {
    if (node.type !== 'Identifier') return this.#value(node)
    const { name } = node
    // Whoever gets a function of the text as a value could call it with anything.
    if (this.#names.functionOf(name) !== undefined || name === 'arguments') return this.#refuse()
    if (this.#names.isForeign(name)) this.#use.foreign = true
    return this.#names.isGiven(name)
  }

  #isOfGlobal({ object }: MemberExpression): boolean {
    if (object.type === 'MemberExpression') return this.#isOfGlobal(object)
    return this.#names.global(object) !== undefined
  }

  /** The text puts a value into a variable, a member, or the places of a pattern. */
  #assign(target: AnyNode, isGiven: boolean, isDeclared = false): void {
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- what is not named is refused
    switch (target.type) {
      case 'Identifier': {
        const { name } = target
        if (this.#names.functionOf(name) !== undefined) this.#refuse()
        if (isDeclared) this.#names.declare(name)
        if (isGiven && !this.#names.give(name)) this.#refuse()
        return
      }
      case 'MemberExpression':
        if (this.#member(target) || isGiven || this.#isOfGlobal(target)) this.#refuse()
        return
      case 'ChainExpression':
        this.#assign(target.expression, isGiven)
        return
      case 'AssignmentPattern':
        this.#assign(target.left, this.#value(target.right) || isGiven, isDeclared)
        return
      case 'RestElement':
        this.#assign(target.argument, isGiven, isDeclared)
        return
      case 'ArrayPattern':
        for (const element of target.elements) if (element) this.#assign(element, isGiven, isDeclared)
        return
      case 'ObjectPattern':
        for (const property of target.properties) {
          if (property.type === 'Property') {
            if (property.computed) this.#value(property.key)
            if (HIDDEN.has(keyOf(property) ?? '')) this.#refuse()
            this.#take(property)
          }
          this.#assign(property.type === 'Property' ? property.value : property, isGiven, isDeclared)
        }
        return
      default:
        this.#refuse()
    }
  }

  /** A function that the text declares gets its arguments where the text calls it. */
  #local(name: string, fn: FunctionLike): void {
    this.#define(name, fn)
    this.#function(fn, [])
  }

  #define(name: string, fn: FunctionLike): void {
    if (!this.#names.define(name, fn)) this.#refuse()
  }

  #call(node: CallExpression): boolean {
    const { callee } = node
    if (callee.type === 'MemberExpression') return this.#callMember(callee, node)
    if (callee.type !== 'Identifier') return this.#refuse()
    const { name } = callee
    const own = this.#names.functionOf(name)
    if (own !== undefined) return this.#callOwn(own, node)
    const global = this.#names.global(callee)
    if (global === 'eval') return this.#refuse()
    const gives = global === undefined ? undefined : GLOBAL_CALLS.get(global)
    if (gives !== undefined) return this.#reading(gives, node)
    const captured = this.#names.captured(name)
    if (typeof captured !== 'function') return this.#callUnknown(node)
    if (node.arguments.some(argument => argument.type === 'SpreadElement' || isFunction(argument)))
      return this.#callUnknown(node)
    const use = captured(node.arguments.map(argument => this.#value(argument)))
    this.#use.unsafe ||= use.unsafe
    this.#use.foreign ||= use.foreign
    this.#use.callsMethods ||= use.callsMethods
    return use.returnsGiven
  }

  #callOwn(fn: FunctionLike, node: CallExpression): boolean {
    const given: boolean[] = []
    for (const argument of node.arguments) {
      if (argument.type === 'SpreadElement') return this.#refuse()
      given.push(this.#value(argument))
    }
    for (const [i, param] of fn.params.entries()) {
      const isGiven = param.type === 'RestElement' ? given.slice(i).includes(true) : given[i] === true
      if (isGiven) this.#assign(param, true, true)
    }
    return this.#givers.has(fn)
  }

  #callMember(callee: MemberExpression, node: CallExpression): boolean {
    const { object, property } = callee
    const name = !callee.computed && property.type === 'Identifier' ? property.name : undefined
    const global = this.#names.global(object)
    const known =
      global === undefined || name === undefined ? undefined : GLOBAL_CALLS.get(`${global}.${name}`)
    if (known !== undefined) return this.#reading(known, node)
    const isGiven = this.#member(callee)
    if (!isGiven) {
      if (name === undefined || !LOOKUPS.has(name)) return this.#callUnknown(node)
      if (this.#some(node.arguments)) this.#use.callsMethods = true
      return false
    }
    this.#use.callsMethods = true
    const gives = name === undefined ? undefined : READING_METHODS.get(name)
    return gives === undefined ? this.#refuse() : this.#reading(gives, node, true)
  }

  /** The text calls a function of the engine's that changes none of its arguments. @param isGiven The method's object is given. */
  #reading(gives: Gives, { arguments: all }: CallExpression | NewExpression, isGiven = false): boolean {
    const [first, ...rest] = all
    if (gives === 'folded' || gives === 'mapped' || gives === 'tested' || gives === 'picked') {
      // Only `toSorted` does without one.
      if (first === undefined) return true
      const others = this.#some(rest)
      if (!isFunction(first)) {
        // Of a single element `reduce` gives that element, whatever the function.
        if (!this.#isReader(first) || gives === 'folded') return this.#refuse()
        return gives === 'picked'
      }
      if (gives !== 'folded') {
        const isResult = this.#function(first, [true, true, true])
        return gives === 'picked' || (gives === 'mapped' && isResult)
      }
      // Without a value to start from, the engine starts from the first element.
      const isStart = rest.length === 0 || others || this.#givers.has(first)
      return this.#function(first, [isStart, true, true, true]) || isStart
    }
    if (all.some(argument => isFunction(argument))) return this.#refuse()
    if (gives === 'written' && rest.some(({ type }) => type !== 'Literal' && type !== 'ArrayExpression'))
      return this.#refuse()
    return (this.#some(all) || isGiven) && gives === 'part'
  }

  /** Number, String, Boolean… */
  #isReader(node: AnyNode): boolean {
    const global = this.#names.global(node)
    return global !== undefined && GLOBAL_CALLS.get(global) === 'apart'
  }

  /** The text calls a function that may do anything: it must get nothing given, and no function that returns such. */
  #callUnknown({ callee, arguments: all }: CallExpression | NewExpression): boolean {
    if (callee.type === 'Identifier') this.#mention(callee)
    for (const argument of all) {
      if (this.#isReader(argument)) continue
      if (isFunction(argument) ? this.#function(argument, []) : this.#value(argument)) return this.#refuse()
    }
    return false
  }

  #construct(node: NewExpression): boolean {
    const global = this.#names.global(node.callee)
    const gives = global === undefined ? undefined : READING_CONSTRUCTORS.get(global)
    if (gives !== undefined) return this.#reading(gives, node)
    if (node.callee.type !== 'Identifier') this.#value(node.callee)
    return this.#callUnknown(node)
  }
}

function safe(): ArgumentUse {
  return { unsafe: false, returnsGiven: false, foreign: false, callsMethods: false }
}

const LOGICAL: ReadonlySet<string> = new Set(['&&=', '||=', '??='])
/** The name of a member, unless it is computed when the function runs. */
function keyOf(node: MemberExpression | AssignmentProperty): string | undefined {
  const key = node.type === 'Property' ? node.key : node.property
  if (key.type === 'Literal') return String(key.value)
  return key.type === 'Identifier' && !node.computed ? key.name : undefined
}

function isFunction(node: AnyNode): node is FunctionLike & AnyNode {
  return node.type === 'ArrowFunctionExpression' || node.type === 'FunctionExpression'
}
