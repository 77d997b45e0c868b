import type { CapturedClosure } from '../closure-graph.ts'
import { functionSource } from '../syntax/function-source.ts'

/** Code that reads from outside the program may keep a secret in a `#private` field, so such fields stay out of plans. */

/** Whether a global leads to the environment, files or the network. */
export function isInputGlobal(name: string): boolean {
  return /^(process|global|globalThis|require|fetch)$/.test(name)
}

/** The same for a built-in module. */
export function isInputModule(name: string): boolean {
  return !/^(assert|buffer|crypto|events|path|url|util)\b/.test(name)
}

/** Whether a closure uses such a global or module, or a package, which may read anything. */
export function readsOutside({ nodes, packages, environment }: CapturedClosure): boolean {
  const names = nodes.flatMap(node =>
    node.kind === 'function' ? [...functionSource(node.source).free.uses.keys()] : [],
  )
  return packages.length + environment.length > 0 || names.some(isInputGlobal) || holdsInput(nodes)
}

function holdsInput(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false
  if ('kind' in part && part.kind === 'builtin' && 'module' in part) return isInputModule(String(part.module))
  if ('kind' in part && part.kind === 'global' && 'path' in part && Array.isArray(part.path))
    return isInputGlobal(String(part.path[0] ?? 'globalThis'))
  return Object.values(part).some(holdsInput)
}
