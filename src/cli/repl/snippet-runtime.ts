import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { moduleBeside } from '../../base/process/module-url.ts'
import { recordCellImport, registerCell } from '../../rdd/index.ts'
import * as cliLibrary from '../job/job-library.ts'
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
  /** What snippets that end with `using` have declared. */
  resources: AsyncDisposableStack
}

const reloader = new ModuleReloader()
/** The package's exports, with a `connect` that tells the REPL of each mesh. */
const { watchMeshes: _internal, ...library } = cliLibrary

let resources = new AsyncDisposableStack()

export const LIBRARY_NAMES: readonly string[] = Object.keys(library)

/** Call it when the session ends. */
export async function disposeResources(): Promise<void> {
  const held = resources
  resources = new AsyncDisposableStack()
  await held.disposeAsync()
}

/** The name under which the package exports a value. */
export function exportedName(value: unknown): string | undefined {
  return Object.entries(library).find(([, each]) => each === value)?.[0]
}

/** Puts all exports of the package in scope, as if a first snippet had imported them. Later declarations replace them. */
export function importLibrary(): void {
  Object.assign(globalThis, library)
  registerCell('shoal', () => `import { ${LIBRARY_NAMES.join(', ')} } from 'shoal'`)
  recordCellImport('shoal', library)
}

/** Sets up `import` and `require` for snippets. Modules are looked up from the folder that the user is in. */
export function hookModules(): void {
  hookUserModules(moduleBeside(import.meta.url, '../job/job-library'))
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
    resources,
    exportsOf(namespace, request) {
      recordCellImport(request.specifier, namespace)
      return exportsOf(namespace, request)
    },
  }
  Reflect.set(globalThis, Symbol.for(RUNTIME), runtime)
}
