import { functionSource } from '../syntax/function-source.ts'
import { analysisOf } from './closure-analysis.ts'

/** The globals and the modules of Node through which a function reaches a service, a process or a timer. */
const GLOBALS = /^(?:fetch|WebSocket|EventSource|setTimeout|setInterval|Atomics|globalThis|require)$/
const MODULES = /^(?:node:)?(?:https?|http2|net|tls|dgram|dns|child_process|worker_threads|timers)(?:\/|$)/

/** Whether a closure, or a function that it captures, names one of these or a package. Otherwise it only computes. */
export function mayWait(closure: Uint8Array): boolean {
  const { root, nodes } = analysisOf(closure)
  return namesOutside([root, nodes])
}

/** Whether a call of it returns at once, and does its work while the result is read. */
export function isGenerator(closure: Uint8Array): boolean {
  const analysis = analysisOf(closure)
  return analysis.syntaxAt(analysis.root)?.syntax.generator === true
}

function namesOutside(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false
  const { kind, module, path, source }: Partial<Record<string, unknown>> = Object(part)
  if (kind === 'package' || kind === 'imported') return true
  if (kind === 'builtin') return MODULES.test(String(module))
  if (kind === 'global') return Array.isArray(path) && GLOBALS.test(String(path[0] ?? 'globalThis'))
  if (kind === 'function') {
    const { uses, dynamicImports } = functionSource(String(source)).free
    const isImporting = dynamicImports.some(
      ({ specifier = '' }) => !specifier.startsWith('node:') || MODULES.test(specifier),
    )
    if (isImporting || uses.keys().some(name => GLOBALS.test(name))) return true
  }
  return Object.values(part).some(namesOutside)
}
