import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { moduleBeside } from '../../base/process/module-url.ts'
import { recordCellImport } from '../../rdd/index.ts'
import { hookUserModules } from '../job/user-modules.ts'
import { exportsOf } from './exports-of.ts'
import { ModuleReloader } from './module-reloader.ts'
import { shadows } from './shadows.ts'

/** Key of the global SnippetRuntime, which a snippet takes when it begins. */
export const RUNTIME = 'shoal.snippet'

/** What the code of a snippet calls. */
export interface SnippetRuntime {
  shadows: object
  /** Whatever the snippet awaits at its top level passes through this function, which ends the snippet by throwing. */
  awaited(value: unknown): unknown
  exportsOf: typeof exportsOf
}

const reloader = new ModuleReloader()

/** Sets up `import` and `require` for snippets. Modules are looked up from the folder that the user is in. */
export function hookModules(): void {
  hookUserModules(moduleBeside(import.meta.url, '../../index'))
  reloader.start()
  const require = createRequire(resolve('repl'))
  Object.defineProperty(shadows.variables, 'require', {
    configurable: true,
    get() {
      reloader.refresh()
      return require
    },
  })
}

/** Makes the runtime for the snippet that begins next. */
export function provideRuntime(awaited: SnippetRuntime['awaited']): void {
  // A helper's own require() may answer from Node's cache, without any hook.
  reloader.refresh()
  const runtime: SnippetRuntime = {
    shadows: shadows.variables,
    awaited,
    exportsOf(namespace, request) {
      recordCellImport(request.specifier, namespace)
      return exportsOf(namespace, request)
    },
  }
  Reflect.set(globalThis, Symbol.for(RUNTIME), runtime)
}
