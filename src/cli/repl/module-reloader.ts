import { hash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { createRequire, registerHooks, stripTypeScriptTypes } from 'node:module'
import type { LoadFnOutput, LoadHookSync, ResolveHookSync } from 'node:module'
import { fileURLToPath } from 'node:url'

const OWN_FILES = ['../../', '../../../bin/'].map(folder => new URL(folder, import.meta.url).href)
const BY_PATH = /^(?:[./#]|file:|[A-Za-z]:[\\/])/
const RELOADABLE = /\.(?:[cm]?[jt]s|json)$/
const VERSION = /[?&]shoal-version=\d+/
/** The scheme of a module that passes on a reloaded ES module to `require()`. */
const FACADE = 'shoal-facade:'
/** Larger files are compared by size and time. Times alone are too coarse for a file that a cell writes twice. */
const HASHED_BYTES_MAX = 1 << 20

const { cache } = createRequire(import.meta.url)

interface LocalModule {
  fingerprint: string
  imports: Set<string>
  /** True once an import that includes it has succeeded. */
  isEvaluated: boolean
}

/**
 * Hot reloading: an import of an edited local module, or of any of its importers, loads the new code. Node never evicts
 * an ES module, so each version gets its own URL. Packages and unchanged modules are not reloaded.
 */
export class ModuleReloader {
  /** The loaded local modules, by path. */
  readonly #modules = new Map<string, LocalModule>()
  readonly #versions = new Map<string, number>()
  /** URLs of modules that belong to packages. Linked packages are outside node_modules. */
  readonly #packaged = new Set<string>()

  start(): void {
    registerHooks({ resolve: this.#resolve, load })
  }

  /** Invalidates the modules whose files have changed, and their importers. */
  refresh(): void {
    const stale = new Set<string>()
    for (const [path, { fingerprint, imports }] of this.#modules) {
      if (fingerprintOf(path) !== fingerprint) stale.add(path)
      // A require() that Node answers from its cache passes no hook.
      for (const { filename } of cache[path]?.children ?? []) imports.add(filename)
    }
    for (const path of stale) {
      this.#forget(path)
      for (const [importer, { imports }] of this.#modules) if (imports.has(path)) stale.add(importer)
    }
  }

  readonly #resolve: ResolveHookSync = (specifier, context, next) => {
    if (specifier.startsWith(FACADE)) return { url: specifier, format: 'module', shortCircuit: true }
    const { parentURL = '', conditions, importAttributes } = context
    const parentPath = pathOf(parentURL)
    const parent = this.#modules.get(parentPath)
    const found = next(specifier, context)
    if (parentURL.startsWith(FACADE) || isOwn(parentURL)) return found
    if (!BY_PATH.test(specifier) || (parent === undefined && this.#isPackaged(parentURL))) {
      this.#packaged.add(found.url)
      return found
    }
    const path = pathOf(found.url)
    if (!RELOADABLE.test(path) || isOwn(found.url) || found.url.includes('/node_modules/')) return found

    // Checking the files once per module graph is enough.
    if (parent === undefined || parent.isEvaluated || cache[parentPath]?.loaded === true) this.refresh()
    parent?.imports.add(path)
    if (!this.#modules.has(path))
      this.#modules.set(path, { fingerprint: fingerprintOf(path), imports: new Set(), isEvaluated: false })
    const url = this.#versioned(found.url, path)
    if (parent === undefined && conditions.includes('import'))
      this.#follow(url, path, importAttributes['type'])
    return { ...found, url }
  }

  #isPackaged(url: string): boolean {
    return url.includes('/node_modules/') || this.#packaged.has(url)
  }

  #versioned(plain: string, path: string): string {
    const version = this.#versions.get(path)
    if (version === undefined) return plain
    const url = new URL(plain.replace(VERSION, ''))
    url.search += `${url.search === '' ? '' : '&'}shoal-version=${version}`
    return url.href
  }

  /** Observes the outcome of a cell's import. Node caches a failure forever, even after its cause is fixed. */
  #follow(url: string, path: string, type: string | undefined): void {
    import(url, { with: type === undefined ? {} : { type } }).then(
      () => {
        for (const module of this.#unevaluated(path).values()) module.isEvaluated = true
      },
      () => {
        for (const each of this.#unevaluated(path).keys()) this.#forget(each)
      },
    )
  }

  /** The module and its transitive imports, except those known to have finished evaluating. */
  #unevaluated(root: string): Map<string, LocalModule> {
    const found = new Map<string, LocalModule>()
    const paths = new Set([root])
    for (const path of paths) {
      const module = this.#modules.get(path)
      if (module === undefined || module.isEvaluated || cache[path]?.loaded === true) continue
      found.set(path, module)
      for (const each of module.imports) paths.add(each)
    }
    return found
  }

  #forget(path: string): void {
    this.#modules.delete(path)
    this.#versions.set(path, (this.#versions.get(path) ?? 0) + 1)
    Reflect.deleteProperty(cache, path)
  }
}

const load: LoadHookSync = (url, context, next) => {
  if (url.startsWith(FACADE)) {
    const target = JSON.stringify(decodeURIComponent(url.slice(FACADE.length)))
    const source = `import * as all from ${target}; export { all as 'module.exports' }`
    return { format: 'module', source, shortCircuit: true }
  }
  const loaded = next(url, context)
  if (!VERSION.test(url) || loaded.format?.startsWith('module') !== true) return loaded
  if (context.conditions.includes('import')) return named(loaded, url.replace(VERSION, ''))
  // require() looks an ES module up by its path alone, and would find the first version.
  const facade = JSON.stringify(FACADE + encodeURIComponent(url))
  return { format: 'commonjs', source: `module.exports = require(${facade})` }
}

/** Gives an ES module its plain URL in stack traces. */
function named(loaded: LoadFnOutput, url: string): LoadFnOutput {
  const text = typeof loaded.source === 'string' ? loaded.source : new TextDecoder().decode(loaded.source)
  // Node's own stripping would append the URL with the version.
  if (loaded.format !== 'module')
    return { format: 'module', source: stripTypeScriptTypes(text, { sourceUrl: url }) }
  return { format: 'module', source: `${text}\n//# sourceURL=${url}` }
}

function fingerprintOf(path: string): string {
  try {
    const { size, mtimeMs } = statSync(path)
    return size > HASHED_BYTES_MAX ? `${size} ${mtimeMs}` : hash('sha1', readFileSync(path))
  } catch {
    return 'unreadable'
  }
}

function pathOf(url: string): string {
  return url.startsWith('file:') ? fileURLToPath(url) : ''
}

function isOwn(url: string): boolean {
  return OWN_FILES.some(folder => url.startsWith(folder))
}
