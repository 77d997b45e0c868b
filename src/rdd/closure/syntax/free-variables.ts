import type { AnyNode, Class, Function as FunctionLike, Identifier, Pattern } from 'acorn'
import { boundNames, childrenOf, declareLexical, declarePattern, declareVars } from './declarations.ts'
import { mutationsBy, type Mutation } from './mutations.ts'

/** How a function uses a variable that it does not declare. */
export interface VariableUse {
  /** The properties that are read by name, as in `lib.tax(x)`. */
  members: Set<string>
  /** The variable is used other than by `.member`. */
  whole: boolean
  assigned: boolean
  /** The variable stands only under typeof, where a name that does not exist is no error. */
  typeofOnly: boolean
  /** The variable is read while the class is being defined, not only when something is called. */
  early: boolean
  /** The variable stands only as the function of a call, so any copy of that function does as well. */
  onlyCalled: boolean
  /** Where the name ends in the text. A shorthand, as in `{ total }`, is also a key. */
  mentions: { end: number; isShorthand: boolean }[]
  /** What the text changes inside the variable's value. */
  mutations: Mutation[]
}

export interface FreeVariables {
  /** The variables in the order of their first use. */
  uses: Map<string, VariableUse>
  /** What the text does that cannot be shipped: `this` of the enclosing function, eval… The first one wins. */
  obstacle: Obstacle | undefined
  dynamicImports: DynamicImport[]
  /** The function uses its own name other than to call itself. */
  usesItself: boolean
}

export interface DynamicImport {
  /** What is imported; undefined when the text computes it. */
  specifier: string | undefined
  /** The offset of the word `import` in the text. */
  start: number
}

export type Obstacle = 'this' | 'super' | 'eval' | 'import.meta' | 'new.target' | 'arguments' | 'private'

interface Scope {
  names: Set<string>
  parent: Scope | undefined
}

interface Context {
  scope: Scope | undefined
  /** `this` (and new.target) belongs to a function inside the text. */
  ownThis: boolean
  ownArguments: boolean
  ownSuper: boolean
  inFunction: boolean
  privates: ReadonlySet<string>
}

/**
 * Finds the variables that a function or class expression, or the method of an object literal with one property, uses
 * and does not declare.
 */
export function freeVariables(root: AnyNode): FreeVariables {
  const walker = new Walker(root)
  const context: Context = {
    scope: undefined,
    ownThis: false,
    ownArguments: false,
    ownSuper: false,
    inFunction: false,
    privates: new Set(),
  }
  if (root.type === 'Property') walker.walk(root.value, context)
  else walker.walk(root, context)
  return walker.result
}

class Walker {
  readonly result: FreeVariables = {
    uses: new Map(),
    obstacle: undefined,
    dynamicImports: [],
    usesItself: false,
  }
  readonly #root: AnyNode
  /** Has only the name of the root function. */
  readonly #self = open(undefined)
  /** The ends of the keys of shorthand properties. */
  readonly #shorthands = new Set<number>()

  constructor(root: AnyNode) {
    this.#root = root
  }

  walk(node: AnyNode | null | undefined, context: Context): void {
    if (node === null || node === undefined) return
    for (const [name, mutation] of mutationsBy(node)) this.#use(name, context)?.mutations.push(mutation)
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all other kinds are walked alike
    switch (node.type) {
      case 'Identifier':
        this.#mention(node, context, 'value')
        return
      case 'MemberExpression':
        this.#walkMember(node.object, node.computed ? undefined : node.property, context)
        if (node.computed || node.property.type === 'PrivateIdentifier') this.walk(node.property, context)
        return
      case 'PrivateIdentifier':
        if (!context.privates.has(node.name)) this.#obstacle('private')
        return
      case 'UnaryExpression':
        if (node.operator === 'typeof' && node.argument.type === 'Identifier') {
          this.#mention(node.argument, context, 'typeof')
          return
        }
        break
      case 'ThisExpression':
        if (!context.ownThis) this.#obstacle('this')
        return
      case 'Super':
        if (!context.ownSuper) this.#obstacle('super')
        return
      case 'MetaProperty':
        if (node.meta.name === 'import') this.#obstacle('import.meta')
        else if (!context.ownThis) this.#obstacle('new.target')
        return
      case 'ImportExpression':
        this.result.dynamicImports.push({
          specifier:
            node.source.type === 'Literal' && typeof node.source.value === 'string'
              ? node.source.value
              : undefined,
          start: node.start,
        })
        break
      case 'CallExpression':
        if (node.callee.type !== 'Identifier') break
        if (node.callee.name === 'eval' && lookup('eval', context.scope) === undefined) this.#obstacle('eval')
        this.#mention(node.callee, context, 'call')
        for (const argument of node.arguments) this.walk(argument, context)
        return
      case 'AssignmentExpression':
        this.#assign(node.left, context)
        break
      case 'UpdateExpression':
        if (node.argument.type === 'Identifier') this.#assign(node.argument, context)
        break
      case 'Property':
        if (node.computed) this.walk(node.key, context)
        if (node.shorthand) this.#shorthands.add(node.key.end)
        this.walk(node.value, node.method || node.kind !== 'init' ? { ...context, ownSuper: true } : context)
        return
      case 'VariableDeclarator':
        this.#walkPattern(node.id, context)
        this.walk(node.init, context)
        return
      case 'FunctionExpression':
      case 'FunctionDeclaration':
      case 'ArrowFunctionExpression':
        this.#walkFunction(node, context)
        return
      case 'ClassExpression':
      case 'ClassDeclaration':
        this.#walkClass(node, context)
        return
      case 'BlockStatement': {
        const scope = open(context.scope)
        declareLexical(node.body, scope.names)
        for (const statement of node.body) this.walk(statement, { ...context, scope })
        return
      }
      case 'ForStatement':
      case 'ForInStatement':
      case 'ForOfStatement': {
        const scope = open(context.scope)
        const head = node.type === 'ForStatement' ? node.init : node.left
        if (head?.type === 'VariableDeclaration') declareLexical([head], scope.names)
        else if (head !== null && head !== undefined && node.type !== 'ForStatement')
          this.#assign(head, context)
        this.#walkChildren(node, { ...context, scope })
        return
      }
      case 'SwitchStatement': {
        this.walk(node.discriminant, context)
        const scope = open(context.scope)
        for (const branch of node.cases) declareLexical(branch.consequent, scope.names)
        for (const branch of node.cases) this.walk(branch, { ...context, scope })
        return
      }
      case 'CatchClause': {
        const scope = open(context.scope)
        if (node.param) declarePattern(node.param, scope.names)
        this.#walkPattern(node.param, { ...context, scope })
        this.walk(node.body, { ...context, scope })
        return
      }
      case 'LabeledStatement':
        this.walk(node.body, context)
        return
      case 'BreakStatement':
      case 'ContinueStatement':
        return
      default:
        break
    }
    this.#walkChildren(node, context)
  }

  #walkChildren(node: AnyNode, context: Context): void {
    for (const child of childrenOf(node)) this.walk(child, context)
  }

  #walkMember(object: AnyNode, property: AnyNode | undefined, context: Context): void {
    if (object.type === 'Identifier' && property?.type === 'Identifier') {
      this.#mention(object, context, 'member')?.members.add(property.name)
    } else this.walk(object, context)
  }

  #walkFunction(node: FunctionLike | AnyNode, context: Context): void {
    if (!('params' in node) || !('body' in node)) return
    const named = node === this.#root ? this.#self : open(context.scope)
    if (node.type === 'FunctionExpression' && node.id) named.names.add(node.id.name)
    const scope = open(named)
    for (const parameter of node.params) declarePattern(parameter, scope.names)
    const arrow = node.type === 'ArrowFunctionExpression'
    const inner: Context = {
      ...context,
      scope,
      inFunction: true,
      ownThis: context.ownThis || !arrow,
      ownArguments: context.ownArguments || !arrow,
    }
    for (const parameter of node.params) this.#walkPattern(parameter, inner)
    if (node.body.type !== 'BlockStatement') {
      this.walk(node.body, inner)
      return
    }
    declareVars(node.body, scope.names)
    declareLexical(node.body.body, scope.names)
    for (const statement of node.body.body) this.walk(statement, inner)
  }

  #walkClass(node: Class, context: Context): void {
    const scope = open(context.scope)
    if (node.id) scope.names.add(node.id.name)
    const privates = new Set(context.privates)
    for (const member of node.body.body) {
      if (member.type !== 'StaticBlock' && member.key.type === 'PrivateIdentifier')
        privates.add(member.key.name)
    }
    const outer: Context = { ...context, scope, privates }
    this.walk(node.superClass, outer)
    for (const member of node.body.body) {
      const inner: Context = { ...outer, ownThis: true, ownSuper: true, ownArguments: false }
      if (member.type === 'StaticBlock') {
        const blockScope = open(scope)
        declareVars(member, blockScope.names)
        declareLexical(member.body, blockScope.names)
        for (const statement of member.body) this.walk(statement, { ...inner, scope: blockScope })
        continue
      }
      if (member.computed) this.walk(member.key, outer)
      // An initialiser of an instance field runs when an instance is made, not when the class is.
      if (member.type === 'PropertyDefinition') {
        this.walk(member.value, { ...inner, inFunction: context.inFunction || !member.static })
      } else this.walk(member.value, inner)
    }
  }

  /** Walks through the defaults and computed keys of a binding pattern. Its names are declared already. */
  #walkPattern(pattern: Pattern | null | undefined, context: Context): void {
    if (pattern?.type === 'AssignmentPattern') {
      this.walk(pattern.right, context)
      this.#walkPattern(pattern.left, context)
    } else if (pattern?.type === 'ArrayPattern') {
      for (const element of pattern.elements) this.#walkPattern(element, context)
    } else if (pattern?.type === 'RestElement') {
      this.#walkPattern(pattern.argument, context)
    } else if (pattern?.type === 'ObjectPattern') {
      for (const property of pattern.properties) {
        if (property.type === 'Property' && property.computed) this.walk(property.key, context)
        this.#walkPattern(property.type === 'RestElement' ? property : property.value, context)
      }
    }
  }

  #assign(target: AnyNode, context: Context): void {
    for (const name of boundNames(target)) {
      const use = this.#use(name, context)
      if (use !== undefined) use.assigned = true
    }
  }

  #mention(
    { name, end }: Identifier,
    context: Context,
    as: 'value' | 'typeof' | 'call' | 'member',
  ): VariableUse | undefined {
    if (as !== 'call' && lookup(name, context.scope) === this.#self) this.result.usesItself = true
    const use = this.#use(name, context)
    if (use === undefined) return undefined
    use.mentions.push({ end, isShorthand: this.#shorthands.has(end) })
    use.whole ||= as !== 'member'
    use.typeofOnly &&= as === 'typeof'
    use.onlyCalled &&= as === 'call'
    use.early ||= !context.inFunction
    return use
  }

  /** Undefined for a variable that the text declares. */
  #use(name: string, context: Context): VariableUse | undefined {
    if (lookup(name, context.scope) !== undefined) return undefined
    if (name === 'arguments') {
      if (!context.ownArguments) this.#obstacle('arguments')
      return undefined
    }
    const use = this.result.uses.get(name) ?? {
      members: new Set(),
      whole: false,
      assigned: false,
      typeofOnly: true,
      early: false,
      onlyCalled: true,
      mentions: [],
      mutations: [],
    }
    this.result.uses.set(name, use)
    return use
  }

  #obstacle(obstacle: Obstacle): void {
    this.result.obstacle ??= obstacle
  }
}

function open(parent: Scope | undefined): Scope {
  return { names: new Set(), parent }
}

function lookup(name: string, from: Scope | undefined): Scope | undefined {
  let scope = from
  while (scope !== undefined && !scope.names.has(name)) scope = scope.parent
  return scope
}
