import { createRequire, registerHooks, type LoadHookSync, type ResolveHookSync } from 'node:module'
import { basename, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { pathAtOrigin, portablePath } from '../../base/paths/machine-paths.ts'
import { MESH_OPENERS } from '../forbidden-effects.ts'
import { topLevels } from '../imported-values.ts'
import { libraryUrl } from '../own-library.ts'
import { threadPackages } from '../packages/packages.ts'
import { placeIn, sourceMapIn } from '../source-maps.ts'
import { frameLocation, registerPositions } from '../stack-frames.ts'
import { REGISTER, type ShippedModule, type ShippedTarget } from '../worker-modules.ts'
import { forbid, stoppedAt } from './load-guards.ts'
import { ViteRunner } from './vite-runner.ts'

/** The URL scheme of the virtual module that replaces `'shoal'` for each importer. */
const LIBRARY = 'shoal-library:'
const LIBRARY_PARTS = 'shoal.library'

/** Runs `everywhere` for the own module with this URL in the program. */
type Everywhere = (url: string, make: () => unknown) => unknown

/**
 * Makes the program's modules importable in a worker, for `runModules`. Its loader hooks serve the text that the
 * program sent, and resolve each import to the module or package that it meant in the program. An import of `'shoal'`
 * gets a variant in which opening a mesh fails while modules load.
 */
export class ModuleLoader {
  /** By their URLs in this worker. */
  readonly #modules = new Map<string, ShippedModule>()
  /** The files that source maps have put into stack frames. */
  readonly #originals = new Set<string>()
  readonly #vite = new ViteRunner(
    (url, specifier) => this.#urlOf(url, specifier),
    url => this.#modules.get(url),
  )

  constructor(everywhere: Everywhere) {
    const parts = (library: Record<string, Function>, url: string): object => ({
      everywhere: (make: () => unknown) => everywhere(url, make),
      ...Object.fromEntries(MESH_OPENERS.map(name => [name, forbidden(name, library[name]!)])),
    })
    Object.defineProperty(globalThis, LIBRARY_PARTS, { value: parts })
    Object.defineProperty(globalThis, REGISTER, {
      value: (url: string, variables: object) => topLevels.set(url, variables),
    })
    registerHooks({ resolve: this.#resolve, load: this.#load })
  }

  add(modules: readonly ShippedModule[]): void {
    for (const module of modules) this.#modules.set(workerUrl(module.url), module)
  }

  /** Runs a module at most once. @param url Its URL in the program. */
  async import(url: string): Promise<void> {
    const mirrored = workerUrl(url)
    const format = this.#modules.get(mirrored)?.format
    if (format === 'vite') await this.#vite.import(mirrored)
    else if (format === 'commonjs') createRequire(mirrored)(mirrored)
    else await import(mirrored)
  }

  /** "lib.ts:3" for a stack frame in an own module, which may carry its name in the program or here. */
  placeOf(frame: string): string | undefined {
    const at = frameLocation(frame)
    if (at === undefined) return undefined
    if (this.#originals.has(at.file)) return `${basename(at.file)}:${at.line}`
    const url = at.file.startsWith('/') ? pathToFileURL(at.file).href : at.file
    const module = url.startsWith('file:')
      ? (this.#modules.get(url) ?? this.#modules.get(workerUrl(url)))
      : undefined
    return module && placeIn(module.text, { ...at, file: programPath(module.url) })
  }

  /** Whether the top level of a module had got this far when a guard stopped it. @param url Its URL in the program. */
  hadReached(url: string, [line, column]: readonly [number, number], error: unknown): boolean {
    const names = [workerUrl(url), fileURLToPath(workerUrl(url)), pathAtOrigin(url)]
    const top = stoppedAt.get(Object(error))?.findLast(({ scriptName }) => names.includes(scriptName))
    return top !== undefined && (top.lineNumber - line || top.columnNumber - column) >= 0
  }

  #followSourceMap(url: string, module: ShippedModule): void {
    const map = sourceMapIn(programPath(module.url), module.text)
    if (map === undefined) return
    // The frames of CommonJS have a path.
    for (const name of [url, fileURLToPath(url)])
      registerPositions(name, (line, column) => {
        const original = map(line, column)
        if (original !== undefined) this.#originals.add(original.file)
        return original
      })
  }

  /** Undefined for a specifier that Node resolves by itself. */
  #urlOf(parent: string | undefined, specifier: string): string | undefined {
    const module = this.#modules.get(parent ?? '')
    if (module === undefined) return undefined
    if (specifier === module.url) return parent
    const target = module.targets.find(([each]) => each === specifier)?.[1]
    return target && urlOfTarget(target, module)
  }

  readonly #resolve: ResolveHookSync = (specifier, context, next) => {
    const url = this.#urlOf(context.parentURL, specifier) ?? specifier
    const format = url.startsWith(LIBRARY) ? 'module' : this.#modules.get(url)?.format
    if (format !== undefined) return { url, format, shortCircuit: true }
    const isRequired = url !== specifier && !context.conditions.includes('import')
    return next(isRequired ? fileURLToPath(url) : url, context)
  }

  readonly #load: LoadHookSync = (url, context, next) => {
    const module = this.#modules.get(url)
    if (module !== undefined) {
      this.#followSourceMap(url, module)
      return { format: module.format, source: module.text, shortCircuit: true }
    }
    if (!url.startsWith(LIBRARY)) return next(url, context)
    const index = JSON.stringify(libraryUrl('index'))
    const importer = JSON.stringify(decodeURIComponent(url.slice(LIBRARY.length)))
    const source =
      `import * as library from ${index}; export * from ${index}; ` +
      `export const { everywhere, ${MESH_OPENERS.join()} } = globalThis['${LIBRARY_PARTS}'](library, ${importer})`
    return { format: 'module', source, shortCircuit: true }
  }
}

function forbidden(name: string, open: Function): Function {
  return (...args: unknown[]): unknown => {
    forbid(`calls ${name}()`)
    return open(...args)
  }
}

function urlOfTarget(target: ShippedTarget, importer: ShippedModule): string {
  if (target.kind === 'own') return workerUrl(target.url)
  if (target.kind === 'package') return pathToFileURL(threadPackages().fileOf(target.name)).href
  return target.path === 'index' ? LIBRARY + encodeURIComponent(importer.url) : libraryUrl(target.path)
}

function programPath(url: string): string {
  return portablePath(pathAtOrigin(url))
}

function workerUrl(url: string): string {
  const { bundleRoot } = threadPackages()
  const { host, search } = new URL(url)
  // Only Windows has files with a host.
  if (bundleRoot === undefined && host === '') return url
  return pathToFileURL(join(bundleRoot ?? '/', programPath(url))).href + search
}
