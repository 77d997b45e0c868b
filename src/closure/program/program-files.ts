import { lstatSync, readFileSync } from 'node:fs'
import { createRequire, registerHooks, stripTypeScriptTypes, type LoadFnOutput } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { compileFunction } from 'node:vm'
import { findPackage, packageName, packagesOf, realPath } from '../packages/package-files.ts'
import type { Dependency } from '../syntax/module-syntax.ts'
import { namedFiles, sizeOf } from './named-files.ts'
import { OwnModule } from './own-modules.ts'

/** What another machine needs to run a program. All paths are absolute. */
export interface ProgramFiles {
  entry: string
  /** Its modules, with the manifests, source maps and data files that belong to them. Some may not exist. */
  files: Set<string>
  /** The names of the packages that its modules import, by their real paths. */
  imported: Map<string, string>
  /** The targets of the symbolic links that its imports pass through. */
  links: Map<string, string>
}

const MODULE_FILE = /\.[cm]?[jt]sx?$/
const COMMONJS_NAMES = ['exports', 'require', 'module', '__filename', '__dirname']
const LINKED = 'linked'

/**
 * Finds the files of a program for `shoal submit`, through this process's loader hooks and without running any module.
 * @throws Node's own errors for wrong syntax, a missing module and a missing export
 */
export async function programFiles(file: string): Promise<ProgramFiles> {
  const entry = realPath(file)
  const found: ProgramFiles = { entry, files: new Set(), imported: new Map(), links: new Map() }
  const loaded = new Map<string, LoadFnOutput>()
  const hooks = registerHooks({
    load(url, context, next) {
      const result = next(url, context)
      if (url.startsWith('file:')) loaded.set(fileURLToPath(url), result)
      return result
    },
  })
  try {
    const modules = new Set([entry])
    for (const path of modules) {
      found.files.add(path)
      if (!MODULE_FILE.test(path)) continue
      if (!loaded.has(path)) await link(path)
      const text = javaScriptOf(path, loaded.get(path))
      const module = new OwnModule(pathToFileURL(path).href, 'module', () => text)
      for (const own of module.syntax.dependencies.flatMap(each => follow(module, each, found)))
        modules.add(own)
      for (const companion of companionsOf(module)) found.files.add(companion)
    }
  } finally {
    hooks.deregister()
  }
  return found
}

/** Has Node parse and link a module and its static imports. An earlier import throws, so none of them is evaluated. */
async function link(path: string): Promise<void> {
  const moduleOf = (source: string): string => `data:text/javascript,${encodeURIComponent(source)}`
  // Node would print a thrown string's place to stderr.
  const imports = [moduleOf(`throw new Error('${LINKED}')`), pathToFileURL(path).href]
  try {
    await import(moduleOf(imports.map(url => `import ${JSON.stringify(url)}`).join('\n')))
  } catch (error) {
    if (!Error.isError(error) || error.message !== LINKED) throw error
  }
}

function javaScriptOf(path: string, loaded: LoadFnOutput | undefined): string {
  const { format, source } = loaded ?? {}
  const given = source ?? readFileSync(path)
  const text = typeof given === 'string' ? given : new TextDecoder().decode(given)
  const isTypeScript = format?.endsWith('typescript') === true || (given !== source && /tsx?$/.test(path))
  const code = isTypeScript ? stripTypeScriptTypes(text) : text
  // Node compiles CommonJS only when it runs it.
  if (format?.startsWith('commonjs') === true) compileFunction(code, COMMONJS_NAMES, { filename: path })
  return code
}

/** Records a dependency. @returns its file, if it is one of the program's own */
function follow(module: OwnModule, dependency: Dependency, { imported, links }: ProgramFiles): string[] {
  const { specifier, isRequired, isOptional } = dependency
  const target = module.target(specifier)
  if (target?.kind === 'builtin' || target?.kind === 'library') return []
  const path = target?.kind === 'own' ? target.module.file : target?.file
  if (path === undefined || sizeOf(path) === undefined) {
    if (isOptional) return []
    // It throws the error that the program would get.
    if (isRequired) createRequire(module.url).resolve(specifier)
    const message = `Cannot find module '${specifier}' imported from ${module.file}`
    throw Object.assign(new Error(message), { code: 'ERR_MODULE_NOT_FOUND' })
  }
  const folder = dirname(module.file)
  const name = packageName(specifier)
  addLinks(
    name === undefined ? resolve(folder, specifier) : (findPackage(name, folder)?.root ?? folder),
    links,
  )
  const owner = packagesOf(path).at(-1)
  if (owner === undefined) return [path]
  imported.set(owner.root, owner.name)
  return []
}

function addLinks(path: string, links: Map<string, string>): void {
  if (dirname(path) === path) return
  addLinks(dirname(path), links)
  const own = join(realPath(dirname(path)), path.slice(dirname(path).length))
  if (lstatSync(own, { throwIfNoEntry: false })?.isSymbolicLink() === true) links.set(own, realPath(own))
}

/** Any package.json above a module may give its type, or the exports that lead to it. */
function companionsOf(module: OwnModule): string[] {
  const { file } = module
  const manifests: string[] = []
  for (let at = file; dirname(at) !== at; at = dirname(at)) manifests.push(join(dirname(at), 'package.json'))
  return [`${file}.map`, ...namedFiles(module).files, ...manifests]
}
