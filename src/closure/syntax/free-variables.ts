import type { AnyNode, Class, Expression, Identifier, Program } from 'acorn'
import { mutationsBy, type Mutation } from './mutations.ts'
import { scopesOf, type Reference } from './scopes.ts'
import { childrenOf, memberName } from './simple-syntax.ts'

/**
 * Finds a function's *free variables*, which it uses but does not declare, and records how it uses each. Capture learns
 * from this which values to copy, and the REPL which names a line refers to. It reads only the syntax tree.
 */

export interface VariableUse {
  /** The properties that are read by name, as in `lib.tax(x)`. */
  members: Set<string>
  /** Each such read with the names that follow it: `['rates', 'tax']` for `lib.rates.tax(x)`. */
  paths: string[][]
  /** The variable is used other than by `.member`. */
  whole: boolean
  assigned: boolean
  /** The variable occurs only under `typeof`, so it need not exist. */
  typeofOnly: boolean
  /** The variable is read while the class is being defined, not only when something is called. */
  early: boolean
  /** The variable occurs only as a callee, so the function's identity does not matter. */
  onlyCalled: boolean
  /** Where the name ends in the text. A shorthand, as in `{ total }`, is also a key. */
  mentions: { end: number; isShorthand: boolean }[]
  /** What the text changes inside the variable's value. */
  mutations: Mutation[]
}

export interface FreeVariables {
  /** The variables in the order of their first use. */
  uses: Map<string, VariableUse>
  /** The first construct that prevents serialization, such as an outer `this` or `eval`. */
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

interface Context {
  /** `this`, `arguments` and new.target belong to a function inside the text. */
  ownThis: boolean
  ownSuper: boolean
  inFunction: boolean
  privates: ReadonlySet<string>
}

/** A statement's own top-level declarations count as free. The tree must have been parsed with `ranges: true`. */
export function freeVariables(root: Expression | Program['body'][number]): FreeVariables {
  const walker = new Walker(root)
  walker.walk(root, { ownThis: false, ownSuper: false, inFunction: false, privates: new Set() })
  return walker.result
}

/** eslint-scope decides which identifiers are free. This walk finds out how each is used. */
class Walker {
  readonly result: FreeVariables = {
    uses: new Map(),
    obstacle: undefined,
    dynamicImports: [],
    usesItself: false,
  }
  readonly #free = new Map<Identifier, Reference>()
  /** The mentions of the root function's own name. */
  readonly #self = new Set<Identifier>()
  /** The ends of the keys of shorthand properties. */
  readonly #shorthands = new Set<number>()

  constructor(root: Expression | Program['body'][number]) {
    const { start, end } = root
    const body = [
      isStatement(root) ? root : { type: 'ExpressionStatement' as const, expression: root, start, end },
    ]
    const { scopes } = scopesOf({ type: 'Program', sourceType: 'module', body, start, end })
    for (const reference of scopes.flatMap(({ references }) => references)) {
      const { identifier, resolved, init } = reference
      if (init === true) continue
      if (resolved === null || resolved.scope.type === 'module') this.#free.set(identifier, reference)
      else if (resolved.scope.type === 'function-expression-name' && resolved.scope.block === root)
        this.#self.add(identifier)
    }
  }

  walk(node: AnyNode, context: Context): void {
    for (const [variable, mutation] of mutationsBy(node))
      this.#use(variable, context)?.mutations.push(mutation)
    let inner = context
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all other kinds are walked alike
    switch (node.type) {
      case 'Identifier':
        this.#mention(node, context, 'value')
        return
      case 'MemberExpression': {
        const path: string[] = []
        let root: AnyNode = node
        for (; root.type === 'MemberExpression' && memberName(root) !== ''; root = root.object)
          path.unshift(memberName(root))
        if (root.type !== 'Identifier') break
        const use = this.#mention(root, context, 'member')
        use?.members.add(path[0]!)
        use?.paths.push(path)
        return
      }
      case 'UnaryExpression':
        if (node.operator !== 'typeof' || node.argument.type !== 'Identifier') break
        this.#mention(node.argument, context, 'typeof')
        return
      case 'CallExpression':
        if (node.callee.type !== 'Identifier') break
        if (node.callee.name === 'eval' && this.#free.has(node.callee)) this.#obstacle('eval')
        this.#mention(node.callee, context, 'call')
        for (const argument of node.arguments) this.walk(argument, context)
        return
      case 'PrivateIdentifier':
        if (!context.privates.has(node.name)) this.#obstacle('private')
        return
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
      case 'ImportExpression': {
        const { source, start } = node
        const specifier =
          source.type === 'Literal' && typeof source.value === 'string' ? source.value : undefined
        this.result.dynamicImports.push({ specifier, start })
        break
      }
      case 'Property':
        if (node.computed) this.walk(node.key, context)
        if (node.shorthand) this.#shorthands.add(node.key.end)
        this.walk(node.value, node.method || node.kind !== 'init' ? { ...context, ownSuper: true } : context)
        return
      case 'FunctionExpression':
      case 'FunctionDeclaration':
        inner = { ...context, inFunction: true, ownThis: true }
        break
      case 'ArrowFunctionExpression':
        inner = { ...context, inFunction: true }
        break
      case 'ClassExpression':
      case 'ClassDeclaration':
        this.#walkClass(node, context)
        return
      default:
        break
    }
    for (const child of childrenOf(node)) this.walk(child, inner)
  }

  #walkClass({ superClass, body: { body: members } }: Class, context: Context): void {
    const privates = new Set(context.privates)
    for (const member of members)
      if (member.type !== 'StaticBlock' && member.key.type === 'PrivateIdentifier')
        privates.add(member.key.name)
    const outer: Context = { ...context, privates }
    const inner: Context = { ...outer, ownThis: true, ownSuper: true }
    if (superClass) this.walk(superClass, outer)
    for (const member of members) {
      if (member.type === 'StaticBlock') {
        this.walk(member, inner)
        continue
      }
      if (member.computed) this.walk(member.key, outer)
      // An initialiser of an instance field runs when an instance is made, not when the class is.
      if (member.value) this.walk(member.value, member.static ? inner : { ...inner, inFunction: true })
    }
  }

  #mention(
    identifier: Identifier,
    context: Context,
    as: 'value' | 'typeof' | 'call' | 'member',
  ): VariableUse | undefined {
    if (as !== 'call' && this.#self.has(identifier)) this.result.usesItself = true
    const use = this.#use(identifier, context)
    if (use === undefined) return undefined
    use.mentions.push({ end: identifier.end, isShorthand: this.#shorthands.has(identifier.end) })
    use.assigned ||= this.#free.get(identifier)?.isWrite() === true
    use.whole ||= as !== 'member'
    use.typeofOnly &&= as === 'typeof'
    use.onlyCalled &&= as === 'call'
    use.early ||= !context.inFunction
    return use
  }

  /** Undefined unless the identifier is a free variable. */
  #use(identifier: Identifier, context: Context): VariableUse | undefined {
    if (!this.#free.has(identifier)) return undefined
    const { name } = identifier
    if (name === 'arguments') {
      // The library also leaves a function's own `arguments` unresolved in the defaults of its parameters.
      if (!context.ownThis) this.#obstacle('arguments')
      return undefined
    }
    return this.result.uses.getOrInsertComputed(name, () => ({
      members: new Set(),
      paths: [],
      whole: false,
      assigned: false,
      typeofOnly: true,
      early: false,
      onlyCalled: true,
      mentions: [],
      mutations: [],
    }))
  }

  #obstacle(obstacle: Obstacle): void {
    this.result.obstacle ??= obstacle
  }
}

function isStatement(node: AnyNode): node is Program['body'][number] {
  return /(Statement|Declaration)$/.test(node.type)
}
