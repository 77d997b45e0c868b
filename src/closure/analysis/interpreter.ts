import type {
  AnyNode,
  ArrayExpression,
  BinaryExpression,
  CallExpression,
  MemberExpression,
  ObjectExpression,
  Property,
  AssignmentProperty,
} from 'acorn'
import { childrenOf } from '../syntax/simple-syntax.ts'
import type { Heap } from './heap.ts'
import { argumentsOf, Library } from './library.ts'
import { COMPARED, type Key } from './need.ts'
import {
  isList,
  isNullish,
  newSite,
  PRIMITIVE,
  siteOf,
  UNKNOWN,
  Unsupported,
  type Call,
  type Cell,
  type Closure,
  type Code,
  type Frame,
  type Value,
  type Values,
} from './values.ts'

const CALL_DEPTH_MAX = 32
/** A promise is treated like its value, so any value may have these methods. */
const PROMISE_METHODS = new Set<Key>(['then', 'catch', 'finally'])
/** Statements whose children are treated as running in any order, any number of times. */
const CONTROL_FLOW = /^(?:(?:Block|Expression|If|For|While|DoWhile|Try|Empty|Debugger)Statement|SwitchCase)$/

/**
 * An abstract interpreter: it runs a function on sets of possible values instead of real ones. It ignores the order of
 * statements and takes every branch, so a variable holds every value that is ever assigned to it. `analyze` repeats the
 * run until the heap stops changing, and gives up if unknown syntax makes it throw `Unsupported`.
 */
export class Interpreter {
  readonly heap: Heap
  readonly library: Library
  /** The code contains a `throw`, or may. */
  throws = false
  readonly #outside = newSite()
  #running: Frame | undefined

  constructor(heap: Heap) {
    this.heap = heap
    this.library = new Library(heap, (callee, call) => this.call(callee, call))
    heap.callFromOutside = closure =>
      this.call([closure], {
        site: this.#outside,
        receiver: [heap.unknown],
        args: [],
        spread: [heap.unknown],
      })
  }

  call(callees: Values, call: Call): Values {
    return distinct(callees, callee => {
      if (callee.kind === 'closure') return this.#callClosure(callee, call)
      if (callee.kind === 'builtin') return this.library.call(callee.name, call)
      if (callee.kind === 'constant') return []
      return this.heap.expose([callee, ...call.receiver, ...argumentsOf(call)])
    })
  }

  #callClosure(closure: Closure, call: Call): Values {
    const { heap } = this
    const { isInPure, reader } = heap
    const caller = this.#running
    // A declaration covers the helpers that the function calls, but not the callbacks that its caller has created.
    heap.isInPure = closure.isPure || (isInPure && closure.parent === undefined)
    try {
      return this.#enter(closure, call)
    } catch (error) {
      if (!(error instanceof Unsupported) || !closure.isPure || closure.parent !== undefined) throw error
      this.#running = caller
      this.throws = true
      heap.reader = closure.label
      const result = heap.expose([closure, ...call.receiver, ...argumentsOf(call)])
      heap.reader = reader
      return result
    } finally {
      heap.isInPure = isInPure
    }
  }

  #enter(closure: Closure, { site, receiver, args, spread = [] }: Call): Values {
    const { heap } = this
    const caller = this.#running
    const active: Frame[] = []
    for (let frame = caller; frame !== undefined; frame = frame.caller) active.push(frame)
    if (active.length > CALL_DEPTH_MAX) throw new Unsupported()
    // A recursive call adds its arguments to the running frame, which the next pass sees.
    const recursive = active.find(frame => frame.closure === closure)
    const frame = recursive ?? site.calls.getOrInsertComputed(closure, () => newFrame(closure))
    const { syntax } = closure.code()
    const { missing, reader } = heap
    if (recursive === undefined) {
      frame.caller = caller
      this.#running = frame
    }
    heap.reader = closure.label
    heap.add(frame.receiver, receiver)
    if (syntax.id && syntax.type === 'FunctionExpression') this.#bind(syntax.id, [closure], frame)
    for (const [i, parameter] of syntax.params.entries()) {
      if (parameter.type === 'RestElement')
        this.#bindRest(parameter, [...args.slice(i).flat(), ...spread], frame)
      else this.#bind(parameter, args[i] ?? [...spread, missing], frame)
    }
    if (recursive === undefined) {
      const { body } = syntax
      if (body.type !== 'BlockStatement') heap.add(frame.returned, this.evaluate(body, frame))
      else {
        this.#execute(body, frame)
        if (body.body.at(-1)?.type !== 'ReturnStatement') heap.add(frame.returned, [missing])
      }
    }
    this.#running = caller
    heap.reader = reader
    // The order in which promises settle may vary.
    if (syntax.async) heap.recordEffect()
    if (!syntax.generator) return [...frame.returned]
    heap.release([...frame.returned])
    return [heap.container(siteOf(syntax.body, frame), 'iterator', [...frame.yielded])]
  }

  #execute(node: AnyNode, frame: Frame): void {
    const { heap } = this
    switch (node.type) {
      case 'VariableDeclaration':
        if (node.kind.endsWith('using')) throw new Unsupported()
        for (const { id, init } of node.declarations) {
          if (init) this.#bind(id, this.evaluate(init, frame), frame)
          if (!init || node.kind === 'var') this.#bind(id, [heap.missing], frame)
        }
        return
      case 'FunctionDeclaration':
        return this.#bind(node.id!, [this.#closure(node, frame)], frame)
      case 'ReturnStatement':
        return heap.add(frame.returned, node.argument ? this.evaluate(node.argument, frame) : [heap.missing])
      case 'ThrowStatement':
        this.throws = true
        heap.release(this.evaluate(node.argument, frame))
        return
      case 'CatchClause':
        if (node.param) this.#bind(node.param, [heap.unknown], frame)
        return this.#execute(node.body, frame)
      case 'ForOfStatement':
      case 'ForInStatement': {
        const { left, right, body } = node
        const source = this.evaluate(right, frame)
        if (node.type === 'ForInStatement') heap.consume(source)
        const each = node.type === 'ForInStatement' ? [PRIMITIVE] : this.#elements(source)
        // A `var` is undefined before the loop.
        if (left.type === 'VariableDeclaration' && !/^(?:const|let)$/.test(left.kind))
          this.#execute(left, frame)
        this.#bind(left.type === 'VariableDeclaration' ? left.declarations[0]!.id : left, each, frame)
        return this.#execute(body, frame)
      }
      case 'SwitchStatement': {
        const tests = node.cases.flatMap(({ test }) => (test ? this.evaluate(test, frame) : []))
        const values = this.evaluate(node.discriminant, frame)
        heap.integers.compare(siteOf(node, frame), values, tests)
        this.#compare(values, tests)
        return node.cases.forEach(each => this.#execute(each, frame))
      }
      case 'LabeledStatement':
        return this.#execute(node.body, frame)
      case 'BreakStatement':
      case 'ContinueStatement':
        return
      default:
        if (CONTROL_FLOW.test(node.type)) for (const child of childrenOf(node)) this.#execute(child, frame)
        else this.evaluate(node, frame)
    }
  }

  evaluate(node: AnyNode, frame: Frame): Values {
    const { heap } = this
    const valueOf = (child: AnyNode): Values => this.evaluate(child, frame)
    heap.step()
    switch (node.type) {
      case 'Literal':
        return [node.value instanceof RegExp || node.regex ? heap.data : heap.constant(node.value)]
      case 'Identifier':
        return [...(this.#variable(node, frame) ?? frame.closure.free(node.name))]
      case 'ThisExpression': {
        let owner: Frame | undefined = frame
        while (owner?.closure.code().syntax.type === 'ArrowFunctionExpression') owner = owner.closure.parent
        return [...(owner?.receiver ?? [UNKNOWN])]
      }
      case 'TemplateLiteral':
        if (node.expressions.length === 0) return [heap.constant(node.quasis[0]!.value.cooked)]
        return this.#computed(node.expressions.flatMap(valueOf))
      case 'ArrayExpression':
        return this.#array(node, frame)
      case 'ObjectExpression':
        return this.#object(node, frame)
      case 'FunctionExpression':
      case 'ArrowFunctionExpression':
        return [this.#closure(node, frame)]
      case 'MemberExpression':
        return this.#read(valueOf(node.object), this.#keys(node, frame))
      case 'ChainExpression':
        return [...valueOf(node.expression), heap.missing]
      case 'CallExpression':
        return this.#call(node, frame)
      case 'NewExpression': {
        const call = this.#arguments(node, frame)
        return distinct(valueOf(node.callee), callee =>
          callee.kind === 'builtin'
            ? this.library.call(`new ${callee.name}`, call)
            : heap.expose([callee, ...argumentsOf(call)]),
        )
      }
      case 'UnaryExpression': {
        const operand = valueOf(node.argument)
        if (node.operator === 'delete') this.#bind(node.argument, [heap.missing], frame)
        if (node.operator === 'typeof') heap.integers.testType(operand)
        if (
          node.operator === '-' &&
          node.argument.type === 'Literal' &&
          typeof node.argument.value === 'number' &&
          node.argument.value > 0
        )
          return [heap.constant(-node.argument.value)]
        if (node.operator === 'void') return [heap.missing]
        return this.#computed(/^[-+~]$/.test(node.operator) ? operand : [])
      }
      case 'UpdateExpression':
        this.#bind(node.argument, this.#computed(valueOf(node.argument)), frame)
        return [PRIMITIVE]
      case 'BinaryExpression':
        return this.#binary(node, frame)
      case 'LogicalExpression': {
        const left = valueOf(node.left)
        // `a && b` gives `a` only if that is falsy, and then it has no fields.
        const passed =
          node.operator === '&&' ? left.map(each => (each.kind === 'input' ? heap.data : each)) : left
        return [...new Set([...passed, ...valueOf(node.right)])]
      }
      case 'ConditionalExpression':
        valueOf(node.test)
        return distinct([node.consequent, node.alternate], valueOf)
      case 'SequenceExpression':
        return node.expressions.map(valueOf).at(-1)!
      case 'AssignmentExpression': {
        const [old, given] = [node.operator === '=' ? [] : valueOf(node.left), valueOf(node.right)]
        const isArithmetic = !/^(?:\|\||&&|\?\?)?=$/.test(node.operator)
        const assigned = isArithmetic ? this.#computed([...old, ...given]) : given
        this.#bind(node.left, assigned, frame)
        return isArithmetic ? assigned : [...old, ...given]
      }
      case 'AwaitExpression':
        return valueOf(node.argument)
      case 'YieldExpression': {
        const yielded = node.argument ? valueOf(node.argument) : [heap.missing]
        heap.add(frame.yielded, node.delegate ? this.#elements(yielded) : yielded)
        return [UNKNOWN]
      }
      default:
        throw new Unsupported()
    }
  }

  /** Assigns to a variable, a property or a pattern. */
  #bind(target: AnyNode, values: Values, frame: Frame): void {
    const { heap } = this
    switch (target.type) {
      case 'Identifier': {
        const variable = this.#variable(target, frame)
        if (variable === undefined) heap.expose(values)
        else heap.add(variable, values)
        return
      }
      case 'MemberExpression': {
        const keys = this.#keys(target, frame)
        for (const object of this.evaluate(target.object, frame))
          for (const key of keys) heap.write(object, key, values)
        return
      }
      case 'AssignmentPattern':
        return this.#bind(target.left, [...values, ...this.evaluate(target.right, frame)], frame)
      case 'ObjectPattern':
        for (const property of target.properties) {
          if (property.type === 'Property') {
            this.#bind(property.value, this.#read(values, this.#keys(property, frame)), frame)
            continue
          }
          const rest = heap.container(siteOf(property, frame), 'object')
          for (const value of values) heap.copy(rest, value)
          this.#bind(property.argument, [rest], frame)
        }
        return
      case 'ArrayPattern':
        for (const [i, element] of target.elements.entries()) {
          const at = (value: Value): Values =>
            value.kind === 'input' || isList(value)
              ? heap.read(value, String(i))
              : [...heap.elements(value), heap.missing]
          if (element?.type === 'RestElement') this.#bindRest(element, this.#elements(values), frame)
          else if (element !== null) this.#bind(element, distinct(values, at), frame)
        }
        return
      default:
        throw new Unsupported()
    }
  }

  #bindRest(rest: AnyNode & { type: 'RestElement' }, elements: Values, frame: Frame): void {
    this.#bind(rest.argument, [this.heap.container(siteOf(rest, frame), 'array', elements)], frame)
  }

  /** Undefined for a free variable. */
  #variable(identifier: AnyNode, frame: Frame): Cell | undefined {
    const variable = frame.closure.code().variables.get(identifier)
    if (variable === undefined) return undefined
    const { start, end } = variable.scope.block
    for (let owner: Frame | undefined = frame; owner !== undefined; owner = owner.closure.parent) {
      const { syntax } = owner.closure.code()
      // Only `arguments` has no declaration.
      if (syntax.start <= start && end <= syntax.end && variable.defs.length > 0)
        return owner.variables.getOrInsertComputed(variable, () => new Set())
    }
    throw new Unsupported()
  }

  #closure(syntax: Code['syntax'], frame: Frame): Closure {
    const code = { syntax, variables: frame.closure.code().variables }
    return (siteOf(syntax, frame).closure ??= {
      ...frame.closure,
      code: () => code,
      parent: frame,
      isPure: this.heap.isInPure,
    })
  }

  #call(node: CallExpression, frame: Frame): Values {
    const { callee } = node
    const call = this.#arguments(node, frame)
    // In `(row?.method)()`, the row is still the receiver.
    const member = callee.type === 'ChainExpression' ? callee.expression : callee
    if (member.type !== 'MemberExpression') return this.call(this.evaluate(callee, frame), call)
    const keys = this.#keys(member, frame)
    const callUnknown = (receiver: Value): Values => this.heap.expose([receiver, ...argumentsOf(call)])
    return distinct(this.evaluate(member.object, frame), receiver =>
      keys.flatMap(key => {
        if (PROMISE_METHODS.has(key)) return callUnknown(receiver)
        if (isNullish(receiver)) return []
        const isOwn =
          receiver.kind === 'container' &&
          receiver.type === 'object' &&
          (!(key in Object.prototype) || receiver.fields.has(String(key)))
        if (isOwn || receiver.kind === 'builtin')
          return this.call(this.#read([receiver], [key]), { ...call, receiver: [receiver] })
        return typeof key === 'string' ? this.library.method(receiver, key, call) : callUnknown(receiver)
      }),
    )
  }

  #arguments(node: AnyNode & { type: 'CallExpression' | 'NewExpression' }, frame: Frame): Call {
    const { fixed, spread } = this.#list(node.arguments, frame)
    return { site: siteOf(node, frame), receiver: [this.heap.missing], args: fixed, spread }
  }

  #array(node: ArrayExpression, frame: Frame): Values {
    const { fixed, spread } = this.#list(node.elements, frame)
    const array = this.heap.container(siteOf(node, frame), 'array', spread)
    for (const [i, values] of fixed.entries()) this.heap.initialize(array, String(i), values)
    return [array]
  }

  /** The positions of items are known up to the first spread. */
  #list(items: readonly (AnyNode | null)[], frame: Frame): { fixed: Values[]; spread: Values | undefined } {
    const values = items.map(item => {
      if (item === null) return [this.heap.missing]
      return item.type === 'SpreadElement'
        ? this.#elements(this.evaluate(item.argument, frame))
        : this.evaluate(item, frame)
    })
    const at = items.findIndex(item => item?.type === 'SpreadElement')
    return at < 0
      ? { fixed: values, spread: undefined }
      : { fixed: values.slice(0, at), spread: values.slice(at).flat() }
  }

  #object(node: ObjectExpression, frame: Frame): Values {
    const { heap } = this
    const object = heap.container(siteOf(node, frame), 'object')
    const lastSpread = node.properties.findLastIndex(({ type }) => type === 'SpreadElement')
    for (const [i, property] of node.properties.entries()) {
      if (property.type === 'SpreadElement') {
        for (const source of this.evaluate(property.argument, frame)) heap.copy(object, source)
        continue
      }
      const values = this.evaluate(property.value, frame)
      for (const key of this.#keys(property, frame)) {
        if (typeof key === 'string' && !property.computed)
          heap.initialize(object, key, values, i > lastSpread)
        else heap.put(object, key, values)
      }
      if (property.kind !== 'init') heap.expose([object])
    }
    return [object]
  }

  #binary(node: BinaryExpression, frame: Frame): Values {
    const { operator, left, right } = node
    const [lefts, rights] = [this.evaluate(left, frame), this.evaluate(right, frame)]
    this.heap.integers.apply(node, frame, lefts, rights)
    const isNullCheck = /^[=!]=$/.test(operator) && (lefts.every(isNullish) || rights.every(isNullish))
    if (operator === 'in') this.#read(rights, this.heap.keys(lefts))
    else if (operator === '===' || operator === '!==') this.#compare(lefts, rights)
    else if (operator === 'instanceof') {
      if (rights.some(({ kind }) => kind !== 'builtin')) this.heap.expose([...lefts, ...rights])
    } else if (!isNullCheck) this.heap.consume([...lefts, ...rights])
    return [PRIMITIVE]
  }

  /** Strict equality reads no field, but tells a copy from its original. */
  #compare(lefts: Values, rights: Values): void {
    const mayBeObject = ({ kind }: Value): boolean => kind === 'input' || kind === 'container'
    if (!lefts.some(mayBeObject) || !rights.some(mayBeObject)) return
    for (const value of [...lefts, ...rights]) if (value.kind === 'input') this.heap.read(value, COMPARED)
  }

  #keys(node: MemberExpression | Property | AssignmentProperty, frame: Frame): Key[] {
    const key = node.type === 'MemberExpression' ? node.property : node.key
    if (!node.computed && key.type === 'Identifier') return [key.name]
    return this.heap.keys(this.evaluate(key, frame))
  }

  #read(objects: Values, keys: readonly Key[]): Values {
    return distinct(objects, object =>
      keys.flatMap(key =>
        object.kind === 'builtin' && typeof key === 'string'
          ? this.library.global([...object.name.split('.'), key])
          : this.heap.read(object, key),
      ),
    )
  }

  #elements(iterables: Values): Values {
    return distinct(iterables, iterable => this.heap.elements(iterable))
  }

  #computed(operands: Values): Values {
    this.heap.consume(operands)
    return [PRIMITIVE]
  }
}

function newFrame(closure: Closure): Frame {
  const cells = { receiver: new Set<Value>(), returned: new Set<Value>(), yielded: new Set<Value>() }
  return { closure, caller: undefined, variables: new Map(), sites: new Map(), ...cells }
}

function distinct<T>(items: readonly T[], valuesOf: (item: T) => Values): Values {
  return [...new Set(items.flatMap(item => valuesOf(item)))]
}
