import type { AnyNode, CallExpression, Program } from 'acorn'
import { scopesOf } from './scopes.ts'
import { childrenOf, memberName } from './simple-syntax.ts'

/**
 * Minifiers rename and inline the helpers that compilers add. They leave strings and the names of properties alone, so
 * a helper is recognized by those.
 */

/** In characters. Longer functions are not searched. */
const HELPER_LENGTH_MAX = 8000

/** Rewrites the tree in place, so that each call of such a helper has the name that tsc or esbuild gives it. */
export function restoreHelperNames(program: Program): void {
  const definitions = new Map(program.body.flatMap(definitionsIn))
  const names = new Map<unknown, string | undefined>()
  const cachedHelperName = (definition: AnyNode | undefined): string | undefined => {
    if (definition !== undefined && !names.has(definition))
      names.set(definition, helperName(definition, definitions))
    return names.get(definition)
  }
  const helperCalls: [CallExpression, string][] = []
  const visit = (node: AnyNode): void => {
    if (node.type === 'CallExpression') {
      const { callee } = node
      // A compiler's own names are known already.
      const isMinified = callee.type === 'Identifier' && callee.name.length <= 3
      const name = cachedHelperName(isMinified ? definitions.get(callee.name) : callee)
      if (name !== undefined) helperCalls.push([node, name])
    }
    childrenOf(node).forEach(visit)
  }
  visit(program)
  if (helperCalls.length === 0) return
  const shadowed = new Set<AnyNode>(
    scopesOf({ ...program, sourceType: 'module' }).scopes.flatMap(({ references }) =>
      references.flatMap(({ identifier, resolved }) => (resolved?.scope.type === 'module' ? [] : identifier)),
    ),
  )
  for (const [call, name] of helperCalls) {
    const { start, end } = call.callee
    if (!shadowed.has(call.callee))
      call.callee = { type: 'Identifier', name, start, end, range: [start, end] }
  }
}

/** The `require('b')` of a wrapper that has been inlined, as in `(a = require('b')) && a.__esModule ? a : { default: a }`. */
export function inlinedImportIn(node: AnyNode): AnyNode | undefined {
  let first: AnyNode | undefined = node
  while (first !== undefined && /^(Conditional|Logical|Sequence)Expression$/.test(first.type))
    first = childrenOf(first)[0]
  if (first?.type !== 'AssignmentExpression' || first === node) return undefined
  return wordsIn(node, new Map()).includes('__esModule') ? first.right : undefined
}

/** The names that a top-level statement declares, each with its function or initializer. */
function definitionsIn(statement: AnyNode): [string, AnyNode][] {
  if (statement.type === 'FunctionDeclaration' && statement.id) return [[statement.id.name, statement]]
  return (statement.type === 'VariableDeclaration' ? statement.declarations : []).flatMap(({ id, init }) =>
    id.type === 'Identifier' && init ? [[id.name, init]] : [],
  )
}

/** The examples are the output of `esbuild --minify`. */
function helperName(node: AnyNode, definitions: ReadonlyMap<string, AnyNode>): string | undefined {
  // tsc: this&&this.__decorate||function(e,r,o,l){…}
  if (node.type === 'LogicalExpression' && node.left.type === 'LogicalExpression') {
    const name = memberName(node.left.right)
    return name.startsWith('__') ? name : undefined
  }
  if (!('params' in node) || node.end - node.start > HELPER_LENGTH_MAX) return undefined
  const words = new Set(wordsIn(node, definitions))
  const has = (...all: string[]): boolean => all.every(word => words.has(word))
  const arity = node.params.length
  // A function that wraps a whole module has the words of the helpers inside it.
  if (has('ClassBody') || has('require') || has('ImportExpression')) return undefined
  // (o,r,t,c,m,p)=>{… l.static=k,l.private=s,j=l.access={has:…} …}
  if (arity >= 3 && has('static', 'private', 'access')) return '__esDecorate'
  // (m,t,p,f)=>{for(var o=…x(t,p)…,c=m.length-1,e;c>=0;c--)…;return f&&o&&s(t,p,o),o}, where x and s are functions of Object
  if (arity === 4 && has('getOwnPropertyDescriptor', 'defineProperty', 'length', '--')) return '__decorate'
  // (o,r,t)=>(…,M(r||!o||!o.__esModule?a(t,"default",{value:o,enumerable:!0}):t,o))
  if (arity >= 1 && has('__esModule', 'default')) return '__toESM'
  // (o,r)=>a(o,"name",{value:r,configurable:!0}), where a=Object.defineProperty
  const isOneCall = arity === 2 && node.body.type === 'CallExpression'
  return isOneCall && has('defineProperty', 'name', 'value', 'configurable') ? '__name' : undefined
}

/** The names, literals and node types in a tree, and its operators `++` and `--`. */
function wordsIn(node: AnyNode, definitions: ReadonlyMap<string, AnyNode>): string[] {
  // esbuild keeps the functions of `Object` in variables.
  if (node.type === 'Identifier') return [memberName(definitions.get(node.name) ?? node), node.name]
  if (node.type === 'Literal') return [String(node.value)]
  const word = node.type === 'UpdateExpression' ? node.operator : node.type
  return [word, ...childrenOf(node).flatMap(child => wordsIn(child, definitions))]
}
