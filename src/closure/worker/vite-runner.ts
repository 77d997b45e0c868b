import { createRequire } from 'node:module'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import vm from 'node:vm'
import { pathAtOrigin } from '../../base/paths/machine-paths.ts'
import { isObject } from '../value-shape.ts'
import type { ShippedModule } from '../worker-modules.ts'

/**
 * Runs the modules of a program under vitest for `ModuleLoader`, each at most once. Vite has rewritten each into a
 * function body that imports and exports by calling helpers, which this class supplies.
 */
export class ViteRunner {
  readonly #resolve: (parent: string, specifier: string) => string | undefined
  readonly #find: (url: string) => ShippedModule | undefined
  readonly #modules = new Map<string, { exports: object; done: Promise<unknown> | undefined }>()

  constructor(
    resolve: (parent: string, specifier: string) => string | undefined,
    find: (url: string) => ShippedModule | undefined,
  ) {
    this.#resolve = resolve
    this.#find = find
  }

  /** @param importers The import chain. In a cycle, the importer gets the partial exports. */
  async import(url: string, importers: readonly string[] = []): Promise<unknown> {
    const shipped = this.#find(url)
    if (shipped?.format !== 'vite') return withInterop(url, await import(url))
    const module = this.#modules.get(url) ?? { exports: Object.create(null), done: undefined }
    this.#modules.set(url, module)
    if (!importers.includes(url))
      await (module.done ??= this.#run(url, shipped, module.exports, [...importers, url]))
    return module.exports
  }

  async #run(
    url: string,
    shipped: ShippedModule,
    exports: object,
    importers: readonly string[],
  ): Promise<void> {
    const filename = fileURLToPath(url)
    const load = (specifier: string): Promise<unknown> =>
      this.import(this.#resolve(url, specifier) ?? specifier, importers)
    const define = (name: string, get: () => unknown): unknown =>
      Object.defineProperty(exports, name, { get, enumerable: true, configurable: true })
    const parameters = {
      __vite_ssr_exports__: exports,
      __vite_ssr_import_meta__: { url, filename, dirname: dirname(filename), env: process.env },
      __vite_ssr_import__: load,
      __vite_ssr_dynamic_import__: load,
      __vite_ssr_exportName__: define,
      __vite_ssr_exportAll__(other: object): void {
        for (const name of Object.keys(other))
          if (name !== 'default' && !(name in exports)) define(name, () => Reflect.get(other, name))
      },
      __filename: filename,
      __dirname: dirname(filename),
      require: createRequire(url),
    }
    const head = `'use strict';async (${Object.keys(parameters).join()})=>{{`
    const options = { filename: pathAtOrigin(shipped.url), columnOffset: -head.length }
    const run: Function = vm.runInThisContext(`${head}${shipped.text}\n}}`, options)
    await run(...Object.values(parameters))
  }
}

/** Vitest shows the properties of a default export as named exports, and looks through the `__esModule` of compilers. */
function withInterop(url: string, namespace: object): object {
  if (url.endsWith('.mjs') || !('default' in namespace)) return namespace
  const given = namespace.default
  const module = isObject(given) && Reflect.get(given, '__esModule') ? given : namespace
  const main: unknown = 'default' in module ? module.default : given
  const get = (_: object, name: string | symbol): unknown =>
    name === 'default' ? main : (Reflect.get(module, name) ?? Reflect.get(Object(main), name))
  return new Proxy({ ...module }, { get })
}
