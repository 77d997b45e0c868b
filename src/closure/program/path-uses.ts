import { dirname, matchesGlob, normalize, resolve, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { AnyNode, CallExpression, Identifier, NewExpression } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { ownPathIn, stringOf } from '../syntax/data-files.ts'
import { keyOf, type Range } from '../syntax/mentions.ts'
import { scopesOf, type Variable } from '../syntax/scopes.ts'
import { childrenOf, memberName, parseProgram, resultOf } from '../syntax/simple-syntax.ts'
import { declareExports } from '../syntax/tsc-exports.ts'
import type { ProgramPath } from '../worker-modules.ts'
import { fileIdentity, isSentUnasked, sizeOf } from './named-files.ts'
import { originOf } from './origins.ts'
import type { OwnModule } from './own-modules.ts'

/** A path that a module builds from its own location. */
export interface ModulePath {
  /** As it is in the program. If `isComputed`, only the part that the source shows. */
  path: string
  isComputed: boolean
  /** What it is built from, such as `__dirname`. */
  base: string
  /** The folder of the module that builds it. */
  from: string
  /** The offset of the global or top-level name through which the code obtains it. */
  mentionAt: number
}

export type PathUse = ModulePath & Range

/** Calls that treat a path as text, or load code by it. */
const NO_FILE_ACCESS =
  /^(basename|extname|relative|createRequire|log|trace|debug|info|warn|error|child|\w*Error|startsWith|replace|replaceAll)$/
const SAME_PATH = /^(fileURLToPath|pathToFileURL|normalize|String)$/
/** Bounds variables that are defined by each other. */
const STEPS_MAX = 32

const analyses = new WeakMap<OwnModule, ModulePaths>()

/** The expressions in a part of a module that may reach a file through `__dirname`, `import.meta.url` or the like. */
export function pathUsesIn(module: OwnModule, range: Range): PathUse[] {
  return pathsOf(module).usesIn(range)
}

function pathsOf(module: OwnModule): ModulePaths {
  return analyses.getOrInsertComputed(module, () => new ModulePaths(module))
}

/** Evaluates path expressions from their syntax, through variables, imports and helpers of one expression. */
class ModulePaths {
  readonly #module: OwnModule
  readonly #body: AnyNode[]
  readonly #variables = new Map<AnyNode, Variable | null>()
  readonly #topLevel = new Map<string, Variable>()

  constructor(module: OwnModule) {
    this.#module = module
    const program = parseProgram(module.text)
    if (program !== undefined && module.syntax.isTscOutput) declareExports(program)
    this.#body = program?.body ?? []
    for (const scope of program ? scopesOf({ ...program, sourceType: 'module' }).scopes : []) {
      for (const { identifier, resolved } of scope.references) this.#variables.set(identifier, resolved)
      for (const [name, variable] of scope.set)
        if (scope.type === 'module' || !this.#topLevel.has(name)) this.#topLevel.set(name, variable)
    }
  }

  usesIn({ start, end }: Range): PathUse[] {
    const visit = (node: AnyNode, parents: readonly AnyNode[]): PathUse[] => {
      if (node.end <= start || node.start >= end || isDeclared(node, parents[0])) return []
      const path = node.start >= start ? this.#evaluate(node, [], 0) : undefined
      if (path === undefined) return childrenOf(node).flatMap(child => visit(child, [node, ...parents]))
      // Its own file as a property is a label, as in `{ source: __filename }`.
      const isLabel = path.path === this.#module.file && parents[0]?.type === 'Property'
      return !isLabel && mayReachFile(parents) ? [{ ...path, start: node.start, end: node.end }] : []
    }
    return this.#body.flatMap(statement => visit(statement, []))
  }

  /** @param members The properties that are read from the node's value. '()' stands for a call. */
  #evaluate(
    node: AnyNode | null | undefined,
    members: readonly string[],
    steps: number,
  ): ModulePath | undefined {
    if (!node || steps > STEPS_MAX) return undefined
    const inner = (each: AnyNode | null | undefined, rest = members): ModulePath | undefined =>
      this.#evaluate(each, rest, steps + 1)
    const [member, ...rest] = members
    const own = ownPathIn(node, members)
    if (own !== undefined) {
      const { file } = this.#module
      return {
        path: own.isFolder ? dirname(file) : file,
        isComputed: false,
        base: own.name,
        from: dirname(file),
        mentionAt: node.start,
      }
    }
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- no other kind builds a path
    switch (node.type) {
      case 'Identifier':
        return this.#variable(node, members, steps + 1)
      case 'MemberExpression': {
        const key = keyOf(node.property, node.computed)
        if (key === undefined) return undefined
        return (
          (/^(href|pathname)$/.test(key) ? inner(node.object) : undefined) ??
          inner(node.object, [key, ...members])
        )
      }
      case 'ObjectExpression': {
        const found = node.properties.find(
          each => each.type === 'Property' && keyOf(each.key, each.computed) === member,
        )
        return found?.type === 'Property' && member !== undefined ? inner(found.value, rest) : undefined
      }
      case 'ArrowFunctionExpression':
      case 'FunctionExpression':
      case 'FunctionDeclaration':
        return member === '()' ? inner(resultOf(node), rest) : undefined
      case 'LogicalExpression':
        return node.operator === '&&' ? undefined : (inner(node.left) ?? inner(node.right))
      case 'SequenceExpression':
        return inner(node.expressions.at(-1))
      case 'BinaryExpression':
        return node.operator === '+' ? extended(inner(node.left), [stringOf(node.right)], '') : undefined
      case 'TemplateLiteral': {
        const [before, after] = node.quasis.map(({ value }) => value.cooked ?? '')
        const parts = node.expressions.length === 1 ? [after] : [after, undefined]
        return before === '' ? extended(inner(node.expressions[0]), parts, '') : undefined
      }
      case 'CallExpression':
      case 'NewExpression':
        return resultOfCall(node, inner) ?? inner(node.callee, ['()', ...members])
      default:
        return undefined
    }
  }

  #variable(node: Identifier, members: readonly string[], steps: number): ModulePath | undefined {
    if (!this.#variables.has(node)) return undefined
    const variable = this.#variables.get(node)
    const isLocal = variable?.scope.type !== 'module'
    const path = this.#valueOf(variable, members, steps) ?? this.#imported(node.name, [...members], steps)
    return path === undefined || (isLocal && variable) ? path : { ...path, mentionAt: node.start }
  }

  #valueOf(
    variable: Variable | null | undefined,
    members: readonly string[],
    steps: number,
  ): ModulePath | undefined {
    const [definition] = variable?.defs ?? []
    const node = definition?.node
    if (node?.type === 'FunctionDeclaration' && node.id === definition?.name)
      return this.#evaluate(node, members, steps)
    if (node?.type !== 'VariableDeclarator') return undefined
    if (node.id.type === 'Identifier') return this.#evaluate(node.init, members, steps)
    const key = childrenOf(node.id).flatMap(each =>
      each.type === 'Property' && each.value === definition?.name
        ? (keyOf(each.key, each.computed) ?? [])
        : [],
    )
    return key.length === 0 ? undefined : this.#evaluate(node.init, [...key, ...members], steps)
  }

  #imported(name: string, members: string[], steps: number): ModulePath | undefined {
    const origin = this.#module.syntax.imports.has(name)
      ? originOf(this.#module, { name, members })
      : undefined
    if (origin?.kind !== 'variable') return undefined
    const other = pathsOf(origin.variable.module)
    return other.#valueOf(other.#topLevel.get(origin.variable.name), origin.members, steps)
  }
}

function resultOfCall(
  node: CallExpression | NewExpression,
  evaluate: (node: AnyNode | undefined) => ModulePath | undefined,
): ModulePath | undefined {
  const name = calleeName(node)
  const [first, ...others] = node.arguments
  if (name === 'join' || name === 'resolve') return extended(evaluate(first), others.map(stringOf), sep)
  if (SAME_PATH.test(name)) return evaluate(first)
  const base = name === 'dirname' ? evaluate(first) : name === 'URL' ? evaluate(others[0]) : undefined
  if (base === undefined || base.isComputed) return base
  if (name === 'dirname') return { ...base, path: dirname(base.path) }
  const known = first?.type === 'TemplateLiteral' ? first.quasis[0]?.value.cooked : first && stringOf(first)
  const isComputed = first?.type === 'TemplateLiteral' ? first.expressions.length > 0 : !known
  const path = orUndefined(() => fileURLToPath(new URL(known || '.', pathToFileURL(base.path))))
  return path === undefined ? undefined : { ...base, path, isComputed }
}

/** @param parts Undefined for one that is computed. */
function extended(
  base: ModulePath | undefined,
  parts: readonly (string | undefined)[],
  separator: string,
): ModulePath | undefined {
  if (base === undefined || base.isComputed) return base
  const computedAt = parts.indexOf(undefined)
  const known = computedAt < 0 ? parts : [...parts.slice(0, computedAt), '']
  return { ...base, path: normalize([base.path, ...known].join(separator)), isComputed: computedAt >= 0 }
}

function calleeName({ callee }: CallExpression | NewExpression): string {
  // Compilers write `(0, path.join)(…)`.
  const last = callee.type === 'SequenceExpression' ? callee.expressions.at(-1)! : callee
  return last.type === 'Identifier' ? last.name : memberName(last)
}

function isDeclared(node: AnyNode, parent: AnyNode | undefined): boolean {
  if (parent?.type === 'VariableDeclarator') return parent.id === node
  if (parent?.type === 'MemberExpression') return parent.property === node && !parent.computed
  return false
}

/** @param parents The innermost first. */
function mayReachFile([parent, ...outer]: readonly AnyNode[]): boolean {
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all other kinds pass the path on
  switch (parent?.type) {
    // The uses of the variable count instead.
    case 'VariableDeclarator':
    case 'ExportSpecifier':
      return false
    case 'MemberExpression':
      return memberName(parent) === 'toString' || memberName(parent) === 'concat'
    case 'BinaryExpression':
      return parent.operator === '+' && mayReachFile(outer)
    case 'Property':
    case 'ObjectExpression':
    case 'TemplateLiteral':
      return outer[0]?.type === 'VariableDeclarator' || mayReachFile(outer)
    case 'CallExpression':
    case 'NewExpression':
      return !NO_FILE_ACCESS.test(calleeName(parent))
    default:
      return true
  }
}

/** The path for a message. */
export function describePath({ path, isComputed, base }: ModulePath): string {
  return `${isComputed ? `${path}…` : path}, built from ${base},`
}

/**
 * How workers get a path of a copied function. Undefined if the program has nothing there either.
 * @param patterns `runtimeEnv.files`
 * @param description Its name for a message.
 */
export function programPath(
  use: Pick<ModulePath, 'path' | 'isComputed' | 'from'>,
  patterns: readonly string[],
  description: string,
): ProgramPath | undefined {
  // Of a computed name, only the folder is known.
  const path = use.isComputed ? dirname(`${use.path}*`) : use.path
  const source = resolve(path)
  const identity = fileIdentity(source)
  if (identity === undefined) return undefined
  if (isSentUnasked(source, use.from) || patterns.some(pattern => covers(pattern, { ...use, path: source })))
    return { path, source, identity }
  const reason =
    `${description} does not travel with the function, because folders, possible secrets, and files outside the project or above 64 MiB are not sent unasked; ` +
    'name it in runtimeEnv.files, or read it in the program and capture or broadcast() its content'
  return { path, source, identity, reason }
}

/** Whether a pattern of `runtimeEnv.files` sends a path. For a folder or a computed name, something from there is enough. */
export function covers(
  pattern: string,
  { path, isComputed }: Pick<ModulePath, 'path' | 'isComputed'>,
): boolean {
  const sent = resolve(pattern)
  if (path === sent || path.startsWith(sent + sep) || matchesGlob(path, sent)) return true
  if (!isComputed && sizeOf(path) !== undefined) return false
  return sent.startsWith(path) || matchesGlob(resolve(path, 'any'), sent)
}
