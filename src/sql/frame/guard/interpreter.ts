import type * as Syntax from 'acorn'
import { childrenOf, memberName, type Variable } from '../../../closure/index.ts'
import { Calls, spread, type Call } from './calls.ts'
import { calleeOf, isAssertion, isCompiledOptionalChain, isRemoval, typeTestedBy } from './idioms.ts'
import { captured, ProgramValues, type Recognize } from './program-values.ts'
import {
  COLUMNS,
  isExpression,
  isWritten,
  listOf,
  PLAIN,
  store,
  tupleOf,
  union,
  UNKNOWN,
  withOrigin,
} from './values.ts'
import type { Closure, Scope, Value, Values } from './values.ts'
import type { Operator, Use } from './verdicts.ts'

type Node = Syntax.AnyNode

export interface Analysis {
  uses: Use[]
  /** Every function that may have got a column was followed. */
  isComplete: boolean
}

/** Finds the operands of JavaScript's operators in a callback and its helpers, without running any of them. */
export function analyze(callback: Function, args: Values, recognize: Recognize): Analysis {
  const { calls, uses } = new Interpreter(new ProgramValues(recognize))
  calls.callback(
    [captured(callback)],
    args.map(arg => [arg]),
  )
  return {
    uses: [...uses.values()].flatMap(byOperator => [...byOperator.values()]),
    isComplete: calls.isComplete,
  }
}

/** Evaluates syntax over the values of `values.ts`. It takes every branch, and a variable keeps all that it has held. */
class Interpreter {
  readonly calls: Calls
  /** By operand. */
  readonly uses = new Map<Node, Map<Operator, Use>>()
  readonly #program: ProgramValues
  /** Arguments whose type a helper has tested. Its code for other types must not be read as if it got an expression. */
  readonly #typeTested = new Set<Value>()

  constructor(program: ProgramValues) {
    this.#program = program
    this.calls = new Calls(program, (closure, call) => this.#run(closure, call))
  }

  #run({ node, outer }: Closure, call: Call): Values {
    const { receiver, args } = node.type === 'ArrowFunctionExpression' ? outer : call
    const scope: Scope = { ...outer, node, outer, receiver, args, locals: new Map(), returned: [] }
    for (const [index, parameter] of node.params.entries()) {
      const values = parameter.type === 'RestElement' ? [tupleOf(call.args.slice(index))] : call.args[index]
      this.#assign(parameter, values ?? [PLAIN], scope)
    }
    const results = this.#evaluate(node.body, scope)
    if (node.generator || node.async) return [UNKNOWN]
    if (node.body.type !== 'BlockStatement') return results
    const endsWithReturn = node.body.body.at(-1)?.type === 'ReturnStatement'
    return union(scope.returned, endsWithReturn ? [] : [PLAIN])
  }

  #evaluate(node: Node, scope: Scope): Values {
    this.#noteTypeTest(node, scope)
    switch (node.type) {
      case 'Literal':
        return [PLAIN]
      case 'Identifier':
        return this.#read(node, scope)
      case 'ThisExpression':
        return scope.receiver
      case 'ArrowFunctionExpression':
      case 'FunctionExpression':
      case 'FunctionDeclaration':
        return [{ kind: 'closure', node, outer: scope }]
      case 'ArrayExpression':
        return this.#array(node, scope)
      case 'ObjectExpression':
        return this.#object(node, scope)
      case 'SpreadElement':
        return this.#program.iterated(this.#evaluate(node.argument, scope))
      case 'ChainExpression':
        return this.#evaluate(node.expression, scope)
      case 'MemberExpression':
        return this.#member(node, scope)
      case 'CallExpression':
      case 'TaggedTemplateExpression':
        return this.#call(node, scope)
      case 'NewExpression':
        return this.calls.unknown(node.arguments.map(arg => this.#evaluate(arg, scope)))
      case 'SequenceExpression':
        for (const each of node.expressions.slice(0, -1)) this.#discard(each, scope)
        return this.#evaluate(node.expressions.at(-1)!, scope)
      case 'LogicalExpression':
        return this.#logical(node.operator, node, scope)
      case 'AssignmentExpression':
        return this.#assignment(node, scope)
      case 'ConditionalExpression':
        return this.#conditional(node, scope)
      case 'BinaryExpression':
        this.#binary(node, scope)
        return [PLAIN]
      case 'UnaryExpression':
        if (node.operator === '!') this.#test('!', node.argument, node, scope)
        else if (node.operator === 'delete') this.#assign(node.argument, [PLAIN], scope)
        else this.#evaluate(node.argument, scope)
        return [PLAIN]
      default:
        this.#execute(node, scope)
        return [node.type === 'TemplateLiteral' || node.type === 'UpdateExpression' ? PLAIN : UNKNOWN]
    }
  }

  #execute(node: Node, scope: Scope): void {
    switch (node.type) {
      case 'BlockStatement':
        for (const hoisted of node.body.filter(each => each.type === 'FunctionDeclaration'))
          this.#assign(hoisted.id, this.#evaluate(hoisted, scope), scope)
        this.#evaluateAll(node.body, scope)
        break
      case 'ExpressionStatement':
        this.#discard(node.expression, scope)
        break
      case 'VariableDeclarator':
        this.#declare(node, scope)
        break
      case 'ReturnStatement':
        scope.returned.push(...(node.argument ? this.#evaluate(node.argument, scope) : [PLAIN]))
        break
      case 'IfStatement':
        if (isAssertion(node)) break
        this.#test('if', node.test, node, scope)
        this.#evaluateAll([node.consequent, node.alternate], scope)
        break
      case 'SwitchStatement':
        this.#test('if', node.discriminant, node, scope)
        this.#evaluateAll(node.cases, scope)
        break
      case 'ForOfStatement':
      case 'ForInStatement': {
        const owners = this.#evaluate(node.right, scope)
        this.#assign(
          node.left,
          node.type === 'ForOfStatement' ? this.#program.iterated(owners) : [PLAIN],
          scope,
        )
        // The second round sees what the first has assigned.
        this.#evaluateAll([node.body, node.body], scope)
        break
      }
      case 'ForStatement':
      case 'WhileStatement':
      case 'DoWhileStatement':
        this.#evaluateAll([...childrenOf(node), node.body], scope)
        if (node.test) this.#test('if', node.test, node, scope)
        break
      default:
        this.#evaluateAll(childrenOf(node), scope)
    }
  }

  #evaluateAll(nodes: readonly (Node | null | undefined)[], scope: Scope): void {
    for (const node of nodes) if (node) this.#evaluate(node, scope)
  }

  // Operators

  /** Evaluates an operand that is taken as true or false. */
  #test(operator: Operator, operand: Node, construct: Node, scope: Scope): void {
    if (operand.type === 'LogicalExpression') {
      this.#test(operand.operator === '&&' ? '&&' : operator, operand.left, construct, scope)
      this.#test(operator, operand.right, construct, scope)
    } else if (operand.type === 'UnaryExpression' && operand.operator === '!') {
      this.#test(operator === '!' ? '!!' : operator, operand.argument, construct, scope)
    } else {
      this.#record({ operator, operand, construct, scope }, this.#evaluate(operand, scope))
    }
  }

  #logical(
    operator: Syntax.LogicalOperator,
    construct: Syntax.LogicalExpression | Syntax.AssignmentExpression,
    scope: Scope,
  ): Values {
    const { left: operand, right: other } = construct
    if (operator === '&&') {
      this.#test(operator, operand, construct, scope)
      const tested = this.uses.get(operand)?.get(operator)?.values
      const isAlwaysTrue = tested?.every(value => isExpression(value) && value.origin !== 'passed')
      return union(this.#evaluate(other, scope), isAlwaysTrue ? [] : [PLAIN])
    }
    const left = this.#evaluate(operand, scope)
    const right = this.#evaluate(other, scope)
    this.#record({ operator, operand, other, construct, scope }, left)
    return withOrigin('held', union(left, right))
  }

  #conditional(node: Syntax.ConditionalExpression, scope: Scope): Values {
    if (isCompiledOptionalChain(node)) this.#evaluate(node.test.left.left, scope)
    else this.#test('if', node.test, node, scope)
    return withOrigin(
      'held',
      union(this.#evaluate(node.consequent, scope), this.#evaluate(node.alternate, scope)),
    )
  }

  #binary(construct: Syntax.BinaryExpression, scope: Scope): void {
    const { left, right, operator } = construct
    // The other operators convert their operands, which an expression refuses by itself.
    const isEquality = ['===', '!==', '==', '!='].includes(operator)
    for (const operand of [left, right]) {
      const other = operand === left ? right : left
      // `mode === 'all'` is too common to ask the inspector about.
      const values = this.#evaluate(operand, scope).map(value => (value.kind === 'captured' ? PLAIN : value))
      if (isEquality) this.#record({ operator: '===', operand, other, construct, scope }, values)
    }
  }

  #discard(node: Node, scope: Scope): void {
    const values = this.#evaluate(node, scope)
    if (node.type === 'CallExpression' && !isRemoval(node) && values.some(isExpression))
      this.#record({ operator: 'discard', operand: node, construct: node, scope }, values)
  }

  #record(place: Omit<Use, 'values' | 'isReached'>, values: Values): void {
    const byOperator = this.uses.getOrInsertComputed(place.operand, () => new Map())
    const use = byOperator.getOrInsertComputed(place.operator, () => ({
      ...place,
      values: [],
      isReached: false,
    }))
    use.values = union(use.values, this.#program.resolve(values))
    use.isReached ||= !this.calls.isGuessing
  }

  #noteTypeTest(node: Node, scope: Scope): void {
    const tested = typeTestedBy(node)
    if (tested?.type !== 'Identifier') return
    for (const value of this.#read(tested, scope))
      if (isExpression(value) && !isWritten(value)) this.#typeTested.add(value)
  }

  // Variables

  #read(node: Syntax.Identifier, scope: Scope): Values {
    const variable = scope.code.variables.get(node)
    if (node.name === 'arguments') return [tupleOf(scope.args)]
    if (variable === undefined) return [node.name === 'undefined' ? PLAIN : scope.freeVariable(node.name)]
    const values = localsWith(variable, scope).get(variable) ?? [UNKNOWN]
    return values.map(value => (this.#typeTested.has(value) ? UNKNOWN : value))
  }

  #write(node: Syntax.Identifier, values: Values, scope: Scope): void {
    const variable = scope.code.variables.get(node)
    if (variable === undefined) {
      this.calls.unknown([values])
      return
    }
    const locals = localsWith(variable, scope)
    const isMutable = variable.defs.some(({ kind }) => kind === 'let' || kind === 'var')
    locals.set(variable, union(locals.get(variable) ?? [], isMutable ? withOrigin('held', values) : values))
  }

  #declare(node: Syntax.VariableDeclarator, scope: Scope): void {
    const values = node.init ? this.#evaluate(node.init, scope) : [PLAIN]
    this.#assign(node.id, values, scope)
    const isNeverRead = scope.code.variables.get(node.id)?.references.every(({ init }) => init)
    if (isNeverRead) this.#record({ operator: 'discard', operand: node, construct: node, scope }, values)
  }

  #assignment(node: Syntax.AssignmentExpression, scope: Scope): Values {
    const operator = node.operator.slice(0, -1)
    const isLogical = operator === '&&' || operator === '||' || operator === '??'
    const values = isLogical ? this.#logical(operator, node, scope) : this.#evaluate(node.right, scope)
    this.#assign(node.left, values, scope)
    return values
  }

  #assign(target: Node, values: Values, scope: Scope): void {
    switch (target.type) {
      case 'Identifier':
        this.#write(target, values, scope)
        break
      case 'VariableDeclaration':
        for (const { id } of target.declarations) this.#assign(id, values, scope)
        break
      case 'AssignmentPattern':
        this.#assign(target.left, union(values, this.#evaluate(target.right, scope)), scope)
        break
      case 'RestElement':
        this.#assign(target.argument, values, scope)
        break
      case 'ObjectPattern':
        for (const part of target.properties) {
          if (part.type === 'RestElement') this.#assign(part, values, scope)
          else this.#assign(part.value, this.#program.member(values, this.#key(part, scope)), scope)
        }
        break
      case 'ArrayPattern':
        for (const [index, part] of target.elements.entries()) {
          if (part?.type === 'RestElement') this.#assign(part, [listOf(this.#program.items(values))], scope)
          else if (part)
            this.#assign(
              part,
              this.#program.member(values, () => String(index)),
              scope,
            )
        }
        break
      case 'MemberExpression':
        for (const owner of this.#evaluate(target.object, scope)) {
          if (owner.kind === 'container') store(owner, memberName(target) || undefined, values)
          else this.calls.unknown([values])
        }
        break
      default:
        break
    }
  }

  // Objects and calls

  #array({ elements }: Syntax.ArrayExpression, scope: Scope): Values {
    const items = elements.map(element => (element ? this.#evaluate(element, scope) : [PLAIN]))
    const hasSpread = elements.some(element => element?.type === 'SpreadElement')
    return [hasSpread ? listOf(union(...items)) : tupleOf(items)]
  }

  #object({ properties }: Syntax.ObjectExpression, scope: Scope): Values {
    const object = { ...listOf([]), isList: false }
    for (const property of properties) {
      if (property.type === 'SpreadElement') {
        this.#program.copyFields(this.#evaluate(property.argument, scope), object)
        continue
      }
      const key = property.computed ? undefined : this.#key(property, scope)()
      const values = this.#evaluate(property.value, scope)
      store(object, key, property.kind === 'get' ? this.calls.callback(values, []) : values)
    }
    return [object]
  }

  #member(node: Syntax.MemberExpression, scope: Scope): Values {
    const owners = this.#owners(node, scope)
    const values = this.#program.member(owners, this.#key(node, scope))
    if (!node.computed || node.property.type === 'Literal') return values
    // Another key may find nothing, and a helper such as `pick` checks that even for columns.
    if (!owners.includes(COLUMNS)) return union(values, owners.every(isWritten) ? [] : [PLAIN])
    return this.calls.isHelper(scope) ? withOrigin('passed', values) : values
  }

  /** What stands before the dot. With `?.`, the author says that it may be missing, which a column never is. */
  #owners({ object, optional }: Syntax.MemberExpression, scope: Scope): Values {
    const owners = this.#evaluate(object, scope)
    const mayBeMissing = optional && !owners.every(owner => owner === COLUMNS || isWritten(owner))
    return mayBeMissing ? union(owners, [PLAIN]) : owners
  }

  /** The key is read on demand, so that `e[name]` does not need the inspector. */
  #key(
    node: Syntax.MemberExpression | Syntax.Property | Syntax.AssignmentProperty,
    scope: Scope,
  ): () => string | undefined {
    const key = node.type === 'MemberExpression' ? node.property : node.key
    if (key.type === 'Literal') return () => String(key.value)
    if (!node.computed) return () => scope.code.textOf(key)
    const [only, ...others] = this.#evaluate(key, scope)
    return () => {
      const value = only?.kind === 'captured' && others.length === 0 ? only.read() : undefined
      return typeof value === 'string' || typeof value === 'number' ? String(value) : undefined
    }
  }

  #call(node: Syntax.CallExpression | Syntax.TaggedTemplateExpression, scope: Scope): Values {
    const callee = calleeOf(node)
    const call: Call = {
      name: callee.type === 'Identifier' ? callee.name : memberName(callee),
      receiver: callee.type === 'MemberExpression' ? this.#owners(callee, scope) : [PLAIN],
      args: this.#arguments(node, scope),
      test: values => this.#record({ operator: 'predicate', operand: node, construct: node, scope }, values),
    }
    const results = this.#dispatch(callee, call, scope)
    return node.type === 'CallExpression' && node.optional ? union(results, [PLAIN]) : results
  }

  #dispatch(callee: Node, call: Call, scope: Scope): Values {
    if (callee.type !== 'MemberExpression') return this.calls.helper(this.#evaluate(callee, scope), call)
    if (call.name !== '' || call.receiver.some(isExpression)) return this.calls.method(call)
    return this.calls.helper(this.#program.member(call.receiver, this.#key(callee, scope)), call)
  }

  #arguments(node: Syntax.CallExpression | Syntax.TaggedTemplateExpression, scope: Scope): Values[] {
    if (node.type === 'TaggedTemplateExpression')
      return [[PLAIN], ...node.quasi.expressions.map(each => this.#evaluate(each, scope))]
    const args = node.arguments.map(each => this.#evaluate(each, scope))
    const spreadAt = node.arguments.findIndex(each => each.type === 'SpreadElement')
    if (spreadAt < 0) return args
    return [...args.slice(0, spreadAt), ...spread(union(...args.slice(spreadAt)))]
  }
}

/** The variables of the call that declares this one. */
function localsWith(variable: Variable, { node, outer, locals }: Scope): Scope['locals'] {
  const { block } = variable.scope
  const isDeclaredHere = node.start <= block.start && block.end <= node.end
  return isDeclaredHere || outer === undefined ? locals : localsWith(variable, outer)
}
