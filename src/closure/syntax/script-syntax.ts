import type { AnyNode, CallExpression, Identifier, Literal, Program } from 'acorn'
import { setBounded } from '../../base/maps.ts'
import { scopesOf, type Scopes, type Variable } from './scopes.ts'
import { childrenOf, memberName, parseProgram } from './simple-syntax.ts'
import { sitesOf, type Site } from './sites.ts'
import { inspector, type InspectedLocation } from '../function-inspector.ts'

/** Where a free variable of a function is declared. */
export interface Declaration {
  /** The block, loop, function or program whose scope has the variable. */
  scope: AnyNode
  /** The scope may run several times, each time with a variable of its own. */
  repeats: boolean
  /** The function's own node. */
  site: AnyNode
  /** Each activation of the scope creates this function at most once. */
  isMadeOnce: boolean
  /** The function is written inline as an argument of a call. */
  isArgument: boolean
  /** The scope belongs to a factory, which returns this function. */
  isReturned: boolean
  /** The call whose result the variable is, or is a part of: `const { next } = counter()`. */
  madeBy: CallExpression | undefined
}

const REPEATING = /Function|Class|^(For|While|DoWhile)/
const LOOP = /^(For|While|DoWhile)/
const ITERATING = /^(map|flatMap|forEach|reduce|from)$/
const LINE_END = /\r\n|[\n\r\u2028\u2029]/g
/** The capacity of the cache of parsed scripts. */
const SCRIPTS_MAX = 16

const parsed = new Map<string, ScriptSyntax | undefined>()

/**
 * The syntax tree of a user script. `sharedVariables` asks it where a captured variable is declared, because the
 * inspector's copies of scopes do not show whether two functions use the same variable.
 */
export class ScriptSyntax {
  readonly #program: Program
  readonly #scopes: Scopes
  readonly #lineStarts: number[]
  readonly #startLine: number

  private constructor(program: Program, lineStarts: number[], startLine: number) {
    this.#program = program
    this.#scopes = scopesOf(program)
    this.#lineStarts = lineStarts
    this.#startLine = startLine
  }

  /** Undefined if the script was collected or cannot be parsed. */
  static of(scriptId: string): ScriptSyntax | undefined {
    if (parsed.has(scriptId)) return parsed.get(scriptId)
    const script = inspector().script(scriptId)
    const program = script && parseProgram(script.source)
    let syntax: ScriptSyntax | undefined
    if (script !== undefined && program !== undefined) {
      const starts = Array.from(script.source.matchAll(LINE_END), end => end.index + end[0].length)
      syntax = new ScriptSyntax(program, [-script.startColumn, ...starts], script.startLine)
    }
    setBounded(parsed, scriptId, syntax, SCRIPTS_MAX)
    return syntax
  }

  /** @param length The length of the function's source. */
  declaration(name: string, { line, column }: InspectedLocation, length: number): Declaration {
    const offset = (this.#lineStarts[line - this.#startLine] ?? 0) + column
    const around: AnyNode[] = []
    let site: AnyNode = this.#program
    while (site.end - site.start > length || !/Function|Class|Property|Method/.test(site.type)) {
      const inner: AnyNode | undefined = childrenOf(site).findLast(
        ({ start, end }) => start <= offset && offset < end,
      )
      if (inner === undefined) break
      around.push(site)
      site = inner
    }
    const at = Math.max(
      0,
      around.findLastIndex(node => this.#declared(name, node) !== undefined),
    )
    const parent = around.at(-1)
    return {
      scope: around[at] ?? this.#program,
      repeats: around.slice(0, at + 1).some(({ type }) => REPEATING.test(type)),
      site,
      isMadeOnce: !around.slice(at + 1).some(({ type }) => REPEATING.test(type)),
      isArgument: parent?.type === 'CallExpression' && parent.callee !== site,
      isReturned: isReturned(
        site,
        around.slice(0, at + 1).findLast(({ type }) => type.includes('Function')),
      ),
      madeBy: callBehind(this.#declared(name, around[at] ?? this.#program)),
    }
  }

  /** Whether a scope of a module runs at most once: each function around it has a single call, outside loops. */
  runsOnce(scope: AnyNode): boolean {
    const sites = new Map(sitesOf(this.#program).map(site => [site.node, site]))
    const variables = this.#scopes.scopes.flatMap(({ set }) => [...set.values()])
    let site = sites.get(scope)
    for (; site !== undefined; site = site.parent) {
      if (!REPEATING.test(site.node.type)) continue
      const name = privateNameOf(site)
      const variable = variables.find(({ defs }) => defs.some(each => each.name === name))
      const [use, other] = variable?.references.filter(({ init }) => init !== true) ?? []
      site = use && other === undefined ? sites.get(use.identifier) : undefined
      const call = site?.parent?.node
      if (site === undefined || call?.type !== 'CallExpression' || call.callee !== site.node) return false
      // Ends the search in a function that calls itself.
      sites.delete(site.node)
    }
    return true
  }

  /** Whether the script names the function around a scope twice, in a loop, or as a callback of `map` and its like. */
  isCalledRepeatedly(scope: AnyNode): boolean {
    const sites = new Map(sitesOf(this.#program).map(site => [site.node, site]))
    const owner = sites.get('params' in scope ? scope : (sites.get(scope)?.owner ?? scope))
    const declared = owner?.parent?.node.type === 'VariableDeclarator' ? owner.parent.node : owner?.node
    const variable = this.#scopes.scopes
      .flatMap(({ set }) => [...set.values()])
      .find(({ defs }) => defs.some(({ name }) => declared && 'id' in declared && name === declared.id))
    const uses = (variable?.references ?? []).flatMap(({ init, identifier }) => {
      const site = init === true ? undefined : sites.get(identifier)
      return site?.parent?.node.type === 'CallExpression' ? site : []
    })
    return uses.length > 1 || uses.some(isRepeated)
  }

  /** Where a variable of the module comes from; undefined when it is the module's own. */
  importOf(local: string): { specifier: string; exported: string } | undefined {
    for (const statement of this.#program.body) {
      if (statement.type !== 'ImportDeclaration') continue
      const found = statement.specifiers.find(each => each.local.name === local)
      if (found === undefined) continue
      const exported = found.type === 'ImportSpecifier' ? nameOf(found.imported) : 'default'
      return { specifier: String(statement.source.value), exported }
    }
    return undefined
  }

  /** The name of the module's own variable that it exports under this name. */
  localOf(exported: string): string | undefined {
    const definitions = this.#declared(exported, this.#program)?.defs ?? []
    for (const statement of this.#program.body) {
      if (statement.type !== 'ExportNamedDeclaration' || statement.source) continue
      if (definitions.some(({ name }) => statement.start <= name.start && name.end <= statement.end))
        return exported
      const found = statement.specifiers.find(each => nameOf(each.exported) === exported)
      if (found !== undefined && this.importOf(nameOf(found.local)) === undefined) return nameOf(found.local)
    }
    return undefined
  }

  /** Finds a variable in the scopes that this very node opens. */
  #declared(name: string, node: AnyNode): Variable | undefined {
    return this.#scopes
      .acquireAll(node)
      ?.findLast(({ set }) => set.has(name))
      ?.set.get(name)
  }
}

function isRepeated({ node, parent }: Site): boolean {
  if (parent === undefined) return false
  const around = parent.node
  const isCallback =
    around.type === 'CallExpression' &&
    /Function|Identifier/.test(node.type) &&
    ITERATING.test(memberName(around.callee))
  return isCallback || LOOP.test(around.type) || isRepeated(parent)
}

function nameOf(name: Identifier | Literal): string {
  return name.type === 'Identifier' ? name.name : String(name.value)
}

/** The only name of a function, unless its declaration exports it. */
function privateNameOf({ node, parent }: Site): AnyNode | null | undefined {
  if (node.type === 'FunctionDeclaration') return parent?.node.type.startsWith('Export') ? undefined : node.id
  if (!('params' in node) || node.id || parent?.node.type !== 'VariableDeclarator') return undefined
  return parent.parent?.parent?.node.type.startsWith('Export') ? undefined : parent.node.id
}

/** Whether a function returns this one, by name or inline, alone or in an object or array. */
function isReturned(site: AnyNode, factory: AnyNode | undefined): boolean {
  if (factory === undefined) return false
  const own = sitesOf(factory).filter(({ owner }) => owner === factory)
  const declared =
    own.find(({ node }) => node.type === 'VariableDeclarator' && node.init === site)?.node ?? site
  const name = 'id' in declared && declared.id?.type === 'Identifier' ? declared.id.name : undefined
  const holds = (node: AnyNode | null | undefined): boolean => {
    if (node === site) return true
    if (node?.type === 'Identifier') return node.name === name
    if (node?.type === 'Property') return holds(node.value)
    return (
      (node?.type === 'ObjectExpression' || node?.type === 'ArrayExpression') && childrenOf(node).some(holds)
    )
  }
  return own.some(({ node }) => node.type === 'ReturnStatement' && holds(node.argument))
}

function callBehind(variable: Variable | undefined): CallExpression | undefined {
  const declarator = variable?.defs.find(({ kind }) => kind === 'const')?.node
  let value: AnyNode | null | undefined =
    declarator?.type === 'VariableDeclarator' ? declarator.init : undefined
  while (value?.type === 'MemberExpression') value = value.object
  return value?.type === 'CallExpression' ? value : undefined
}
