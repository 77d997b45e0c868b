import fs from 'node:fs'
import { isAbsolute, join, resolve } from 'node:path'
import { types } from 'node:util'
import type { AnyNode } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { PATH_READERS } from '../../base/process/redirect-paths.ts'
import { isCopiedByMember } from '../imported-values.ts'
import { covers, programPath } from '../program/path-uses.ts'
import { stringOf } from '../syntax/data-files.ts'
import type { VariableUse } from '../syntax/free-variables.ts'
import { functionProgram, type FunctionSource } from '../syntax/function-source.ts'
import { scopesOf, type Variable } from '../syntax/scopes.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import { isObject } from '../value-shape.ts'
import type { ProgramPath } from '../worker-modules.ts'

/** On a peer, a relative path finds only the files that were sent, and not the rest of the program's folder. */

const READER_NAMES = new Set(PATH_READERS)
let readers: Set<unknown> | undefined

function isReader(value: unknown): boolean {
  if (typeof value !== 'function') return false
  readers ??= new Set(
    [...READER_NAMES].flatMap(name => [Reflect.get(fs, name), Reflect.get(fs.promises, name)]),
  )
  return readers.has(value)
}

/** A quick test, so that other functions are not analysed. */
export function mayReadFiles(value: unknown, { paths }: VariableUse): boolean {
  return isReader(value) || paths.some(path => READER_NAMES.has(path.at(-1)!))
}

/**
 * The relative paths that a function passes to a reading function of `node:fs`, except those of `runtimeEnv.files`.
 * @param captured The values of its free variables.
 * @param patterns `runtimeEnv.files`
 */
export function relativePaths(
  source: FunctionSource,
  captured: ReadonlyMap<string, unknown>,
  patterns: readonly string[],
): ProgramPath[] {
  const { calls, variables } = analyses.getOrInsertComputed(source, () => analyse(source))
  const evaluate = (node: AnyNode | null | undefined, steps = 0): unknown => {
    if (!node || steps > STEPS_MAX) return undefined
    const inner = (each: AnyNode | null | undefined): unknown => evaluate(each, steps + 1)
    // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all other kinds are literals, or computed
    switch (node.type) {
      case 'Identifier': {
        const variable = variables.get(node)
        if (!variable) return captured.get(node.name)
        const declaration = variable.defs[0]?.node
        const isPlain = declaration?.type === 'VariableDeclarator' && declaration.id.type === 'Identifier'
        return isPlain ? inner(declaration.init) : undefined
      }
      case 'MemberExpression':
        return memberOf(inner(node.object), memberName(node), node.object)
      // Compilers write `(0, fs.existsSync)(…)`.
      case 'SequenceExpression':
        return inner(node.expressions.at(-1))
      case 'BinaryExpression':
        return node.operator === '+' ? strings([inner(node.left), inner(node.right)])?.join('') : undefined
      case 'TemplateLiteral':
        return strings(
          node.quasis.flatMap(({ value, tail }, i) => [value.cooked, tail ? '' : inner(node.expressions[i])]),
        )?.join('')
      case 'CallExpression': {
        const parts = inner(node.callee) === join ? strings(node.arguments.map(inner)) : undefined
        return parts && join(...parts)
      }
      default:
        return stringOf(node)
    }
  }
  return calls.flatMap(([callee, argument]) => {
    const given = isReader(evaluate(callee)) ? evaluate(argument) : undefined
    if (typeof given !== 'string' || isAbsolute(given)) return []
    const path = resolve(given)
    if (path === resolve()) return []
    if (patterns.some(pattern => covers(pattern, { path, isComputed: false }))) return []
    return (
      programPath(
        { path: given, isComputed: false, from: resolve() },
        patterns,
        `${given}, in the program's folder,`,
      ) ?? []
    )
  })
}

/** Bounds variables that are defined by each other. */
const STEPS_MAX = 12

interface Analysis {
  calls: [callee: AnyNode, argument: AnyNode | undefined][]
  /** Null for a free variable. */
  variables: Map<AnyNode, Variable | null>
}

const analyses = new WeakMap<FunctionSource, Analysis>()

function analyse(source: FunctionSource): Analysis {
  const program = functionProgram(source)
  const callsIn = (node: AnyNode): Analysis['calls'] => {
    const calls = childrenOf(node).flatMap(callsIn)
    if (node.type === 'CallExpression') calls.push([node.callee, node.arguments[0]])
    return calls
  }
  const references = scopesOf(program).scopes.flatMap(scope => scope.references)
  const variables = new Map<AnyNode, Variable | null>(
    references.map(each => [each.identifier, each.resolved]),
  )
  return { calls: callsIn(program), variables }
}

/** Calls only the getters of modules, so that no user code runs. */
function memberOf(holder: unknown, key: string, node: AnyNode): unknown {
  if (!isObject(holder)) return undefined
  if (holder === fs || isCopiedByMember(node.type === 'Identifier' ? node.name : '', holder))
    return orUndefined(() => Reflect.get(holder, key))
  return types.isProxy(holder) ? undefined : Object.getOwnPropertyDescriptor(holder, key)?.value
}

function strings(values: unknown[]): string[] | undefined {
  return values.every(value => typeof value === 'string') ? values : undefined
}
