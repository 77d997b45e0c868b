import { readFileSync } from 'node:fs'
import { createRequire, isBuiltin, registerHooks } from 'node:module'
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { orUndefined } from '../../base/fallbacks.ts'
import { inspector, scriptFile, type InspectedLocation } from '../function-inspector.ts'
import { libraryModule } from '../own-library.ts'
import { packageModule, requiredModule, type PackageReference } from '../packages/package-exports.ts'
import { realPath } from '../packages/package-files.ts'
import { placeIn } from '../source-maps.ts'
import { withoutCounters } from '../coverage-counters.ts'
import { ModuleSyntax, type VariableSyntax } from '../syntax/module-syntax.ts'
import type { ModuleFormat } from '../worker-modules.ts'
import { isJest, jestFile, jestSource } from './jest-modules.ts'
import { LoadWatch } from './load-watch.ts'
import { resolveInVite, viteModules, vitestFile } from './vitest-modules.ts'

/**
 * Lists the program's *own modules*: the files outside `node_modules` and Shoal, and the *cells* typed into a notebook
 * or REPL. Module analysis reads their text and resolves their imports through `OwnModule`. They are discovered after
 * the program has loaded them, and are never run again in it.
 */

/** What a specifier resolves to. */
export type Target =
  | { kind: 'own'; module: OwnModule }
  | { kind: 'package'; file: string; name: PackageReference }
  | { kind: 'builtin'; name: string }
  | { kind: 'library'; path: string }
  /** JSON, or a module that the program has not loaded. */
  | { kind: 'file'; file: string }

export interface TopLevelVariable extends VariableSyntax {
  module: OwnModule
}

const TEST_RUNNERS = /^(vitest|node:test|@jest\/globals)$|\/node_modules\/vitest\//

const modules = new Map<string, OwnModule>()
const byScript = new Map<string, OwnModule | undefined>()
const cells: OwnModule[] = []
const entries = new Set<string>()
const require = createRequire(import.meta.url)
let watch: LoadWatch | undefined

export class OwnModule {
  readonly url: string
  /** For a cell, its name. */
  readonly file: string
  readonly format: ModuleFormat | 'cell'
  readonly #read: () => string
  readonly #targets = new Map<string, Target | undefined>()
  readonly #variables = new Map<string, TopLevelVariable>()
  #text: string | undefined
  #syntax: ModuleSyntax | undefined

  constructor(url: string, format: OwnModule['format'], read: () => string, file = scriptFile(url)) {
    this.url = url
    this.file = file
    this.format = format
    this.#read = read
  }

  get text(): string {
    return (this.#text ??= withoutCounters(this.#read()))
  }

  get syntax(): ModuleSyntax {
    return (this.#syntax ??= new ModuleSyntax(this.text))
  }

  /** An entry file, a test file or a cell. Workers never run one. */
  get isEntry(): boolean {
    if (this.format === 'cell' || entries.has(this.file)) return true
    if (this.file === vitestFile() || this.file === jestFile()) return true
    return this.syntax.dependencies.some(({ specifier }) => TEST_RUNNERS.test(specifier))
  }

  /** The user modules that it imports at load time; with `isLazy`, also those that its functions import. */
  imported(isLazy = false): OwnModule[] {
    return this.syntax.dependencies.flatMap(({ specifier, isStatic }) => {
      const target = isStatic || isLazy ? this.target(specifier) : undefined
      return target?.kind === 'own' ? [target.module] : []
    })
  }

  variable(name: string): TopLevelVariable | undefined {
    const syntax = this.syntax.variables.get(name)
    if (syntax !== undefined && !this.#variables.has(name))
      this.#variables.set(name, { ...syntax, module: this })
    return this.#variables.get(name)
  }

  /** Undefined when it cannot be resolved. */
  target(specifier: string): Target | undefined {
    const known = this.#targets.get(specifier)
    // A file may have been loaded since.
    if (known?.kind === 'file') return targetOf(pathToFileURL(known.file).href)
    if (!this.#targets.has(specifier)) this.#targets.set(specifier, this.#resolve(specifier))
    return this.#targets.get(specifier)
  }

  /** "lib.ts:3" */
  placeOf(offset: number): string {
    const lines = this.text.slice(0, offset).split('\n')
    return placeIn(this.text, { file: this.file, line: lines.length, column: lines.at(-1)!.length + 1 })
  }

  #resolve(specifier: string): Target | undefined {
    if (isBuiltin(specifier)) return { kind: 'builtin', name: specifier.replace('node:', '') }
    if (specifier === 'shoal') return { kind: 'library', path: 'index' }
    try {
      const rewritten = this.format === 'vite' ? resolveInVite(specifier) : undefined
      if (rewritten !== undefined) return targetOf(rewritten)
      const isRequired = this.syntax.dependencies.find(each => each.specifier === specifier)?.isRequired
      if (isRequired === true) return targetOf(pathToFileURL(createRequire(this.url).resolve(specifier)).href)
      return targetOf(resolveFrom(specifier, this.url))
    } catch {
      return undefined
    }
  }
}

/** Resolves a specifier relative to another module, through this process's loader hooks, including tsx's. */
function resolveFrom(specifier: string, parentURL: string): string {
  if (isJest) return import.meta.resolve(specifier, parentURL)
  let isAsked = false
  const hooks = registerHooks({
    resolve(given, context, next) {
      // The hooks of the REPL import modules while they resolve.
      if (isAsked) return next(given, context)
      isAsked = true
      return next(specifier, { ...context, parentURL })
    },
  })
  try {
    return import.meta.resolve(specifier)
  } finally {
    hooks.deregister()
  }
}

export function targetOf(url: string): Target | undefined {
  if (!url.startsWith('file:')) return undefined
  const file = fileURLToPath(url)
  const path = libraryModule(file)
  if (path !== undefined) return { kind: 'library', path }
  const name = packageModule(file)
  if (name !== undefined) return { kind: 'package', file, name }
  // The REPL gives each version of a file another URL, and tsx adds a query to some.
  const module = modules.get(url) ?? [...modules.values()].findLast(each => each.file === file)
  return module === undefined ? { kind: 'file', file } : { kind: 'own', module }
}

export function isOwn(url: string): boolean {
  return (
    url.startsWith('file:') &&
    !url.includes('/node_modules/') &&
    libraryModule(fileURLToPath(url)) === undefined
  )
}

/** All loaded user modules, and the cells. Each source is read once. */
export function ownModules(): OwnModule[] {
  for (const { url, read } of viteModules()) if (read !== undefined && isOwn(url)) add(url, 'vite', read)
  if ((watch ??= new LoadWatch()).take()) readScripts()
  return [...modules.values(), ...cells]
}

function add(url: string, format: ModuleFormat, read: () => string): OwnModule {
  return modules.getOrInsertComputed(url, () => new OwnModule(url, format, read))
}

function readScripts(): void {
  if (byScript.size === 0) markMain()
  const scripts = inspector().sources(({ scriptId, url, isModule }) => {
    if (byScript.has(scriptId)) return false
    byScript.set(scriptId, modules.get(url))
    // Functions deserialized by local tasks also carry the URL of their module.
    return !modules.has(url) && isOwn(url) && (isModule || requiredModule(fileURLToPath(url)) !== undefined)
  })
  for (const { scriptId, url, isModule, source } of scripts.sort(
    (a, b) => Number(a.scriptId) - Number(b.scriptId),
  ))
    byScript.set(
      scriptId,
      add(url, isModule ? 'module' : 'commonjs', () => source),
    )
  // V8 collects the script of a CommonJS module once none of its functions is alive.
  for (const file of Object.keys(require.cache)) {
    if (!(isJest ? /\.c?[jt]sx?$/ : /\.c?js$/).test(file) || file.includes('node_modules')) continue
    const { href } = pathToFileURL(file)
    if (isOwn(href)) add(href, 'commonjs', () => (isJest ? jestSource(file) : undefined) ?? textOfFile(file))
  }
}

function textOfFile(file: string): string {
  return orUndefined(() => readFileSync(file, 'utf8')) ?? ''
}

/** Undefined unless the script is a user module. */
export function moduleOfScript({ scriptId }: Pick<InspectedLocation, 'scriptId'>): OwnModule | undefined {
  if (!byScript.has(scriptId)) ownModules()
  if (!byScript.has(scriptId)) readScripts()
  return byScript.get(scriptId)
}

export function isOwnScript(scriptId: string): boolean {
  return byScript.get(scriptId) !== undefined
}

function markMain(): void {
  try {
    // The argument may lack the extension, or name a folder.
    if (process.argv[1] !== undefined) markEntry(require.resolve(resolve(process.argv[1])))
  } catch {
    // The program came from standard input or from an argument.
  }
}

/** Declares a file to be an entry file, which workers never run. Node's main module is one anyway. */
export function markEntry(file: string): void {
  entries.add(realPath(file))
}

/** Registers a notebook cell or a REPL line. @param read Lazily returns its JavaScript source. */
export function registerCell(name: string, read: () => string): void {
  cells.push(new OwnModule(pathToFileURL(resolve('repl')).href, 'cell', read, name))
}

/** The newest first. */
export function cellsSoFar(): OwnModule[] {
  return cells.toReversed()
}
