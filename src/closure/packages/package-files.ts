import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, sep } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'

/** The parts of package.json that say which file a specifier stands for, and what the package may import. */
export interface Manifest {
  name: string
  version: string
  /** By subpath; undefined if package.json has no `exports`. */
  exports: Record<string, unknown> | undefined
  /** Includes optional ones and peers. */
  dependencies: string[]
}

export interface PackageFolder {
  name: string
  /** The absolute path of the folder. */
  root: string
}

/** The conditions under which `exports` are looked up: those of `import` statements, or of `require`. */
export type LoadedAs = 'import' | 'require'

const CONDITIONS: Record<LoadedAs, ReadonlySet<string>> = {
  import: new Set(['node', 'import', 'module-sync', 'node-addons', 'default']),
  require: new Set(['node', 'require', 'module-sync', 'node-addons', 'default']),
}

/** The maximum nesting of conditions and fallbacks in `exports`. */
const TARGET_DEPTH_MAX = 16

const DEPENDENCY_FIELDS = ['dependencies', 'optionalDependencies', 'peerDependencies', 'peerDependenciesMeta']

const NODE_MODULES = `${sep}node_modules${sep}`

/** Returns the packages that contain a file, outermost first. Skips package manager folders such as `.pnpm`. */
export function packagesOf(file: string): PackageFolder[] {
  const folders: PackageFolder[] = []
  for (let at = file.indexOf(NODE_MODULES); at >= 0; at = file.indexOf(NODE_MODULES, at + 1)) {
    const start = at + NODE_MODULES.length
    const [scope = '', inner = '', ...rest] = file.slice(start).split(sep)
    const isScoped = scope.startsWith('@')
    if (scope.startsWith('.') || (isScoped ? rest.length === 0 : inner === '')) continue
    const name = isScoped ? `${scope}/${inner}` : scope
    folders.push({ name, root: file.slice(0, start) + name.replaceAll('/', sep) })
  }
  return folders
}

/**
 * Extracts the package name: "lodash" from "lodash/fp", "@scope/name" from "@scope/name/x". Undefined for paths, URLs
 * and `node:` modules.
 */
export function packageName(specifier: string): string | undefined {
  return /^(?:@[\w.~-]+\/)?[\w~-][\w.~-]*(?=\/|$)/.exec(specifier)?.[0]
}

/** Follows links. A path that does not exist stays as it is. */
export function realPath(path: string): string {
  return orUndefined(() => realpathSync(path)) ?? path
}

/** Reads the package.json of a folder; undefined when there is none that can be read. */
export function readManifest(root: string): Manifest | undefined {
  const file = join(root, 'package.json')
  // Most lookups miss, and an exception costs more than this check.
  if (!existsSync(file)) return undefined
  try {
    const { name, version, exports, ...rest } = JSON.parse(readFileSync(file, 'utf8')) as Record<
      string,
      unknown
    >
    return {
      name: typeof name === 'string' ? name : '',
      version: typeof version === 'string' ? version : '',
      exports: exports === undefined || exports === null ? undefined : exportMap(exports),
      dependencies: DEPENDENCY_FIELDS.flatMap(field => Object.keys(rest[field] ?? {})),
    }
  } catch {
    return undefined
  }
}

/** Finds a package where Node does from a directory: in its `node_modules`, or in those of the directories above. */
export function findPackage(
  name: string,
  directory: string,
): { root: string; manifest: Manifest } | undefined {
  for (let from = directory; ; from = dirname(from)) {
    const root = join(from, 'node_modules', ...name.split('/'))
    const manifest = readManifest(root)
    if (manifest !== undefined) return { root, manifest }
    if (dirname(from) === from) return undefined
  }
}

/**
 * Finds the file that `name/subpath` stands for, as Node resolves it, without touching the disk if the package has
 * `exports`. Libraries that resolve as Node does take ten times as long, and a search may try thousands of subpaths.
 * @param subpath '.' or './…'
 * @returns undefined when the package does not export the subpath
 */
export function entryFile(
  root: string,
  { exports }: Manifest,
  subpath: string,
  as: LoadedAs,
): string | undefined {
  if (exports === undefined) return legacyEntry(root, subpath)
  const exact = Object.hasOwn(exports, subpath) && !subpath.includes('*') ? exports[subpath] : undefined
  const target =
    exact === undefined ? patternTarget(exports, subpath, as) : resolved(exact, as, '', TARGET_DEPTH_MAX)
  // `exports` may name nothing outside of its package.
  return target?.startsWith('./') === true && !/(^|\/)\.\.(\/|$)/.test(target)
    ? join(root, target)
    : undefined
}

/** Returns the exported subpaths that are not patterns, '.' first. */
export function entrySubpaths({ exports }: Manifest): string[] {
  const named = exports === undefined ? [] : Object.keys(exports).filter(key => !key.includes('*'))
  return ['.', ...named.filter(subpath => subpath !== '.')]
}

/** Finds a subpath that resolves to this file, through a pattern or because the package has no `exports`. */
export function subpathOf(root: string, manifest: Manifest, file: string, as: LoadedAs): string | undefined {
  const target = `.${file.slice(root.length).replaceAll(sep, '/')}`
  if (manifest.exports === undefined) return target
  for (const [key, value] of Object.entries(manifest.exports)) {
    if (!key.includes('*')) continue
    const pattern = resolved(value, as, '*', TARGET_DEPTH_MAX)
    const star = pattern?.indexOf('*') ?? -1
    if (pattern === undefined || star < 0) continue
    const [before, after] = [pattern.slice(0, star), pattern.slice(star + 1)]
    if (!target.startsWith(before) || !target.endsWith(after)) continue
    if (target.length < before.length + after.length) continue
    const subpath = key.replace('*', target.slice(before.length, target.length - after.length))
    if (entryFile(root, manifest, subpath, as) === file) return subpath
  }
  return undefined
}

function exportMap(exports: unknown): Record<string, unknown> {
  const isMap = typeof exports === 'object' && exports !== null && !Array.isArray(exports)
  const isBySubpath = isMap && Object.keys(exports).some(key => key.startsWith('.'))
  return isBySubpath ? (exports as Record<string, unknown>) : { '.': exports }
}

/** Finds the pattern that fits a subpath. As in Node, the longest prefix wins, and then the longest key. */
function patternTarget(map: Record<string, unknown>, subpath: string, as: LoadedAs): string | undefined {
  let best: { key: string; star: string } | undefined
  for (const key of Object.keys(map)) {
    const at = key.indexOf('*')
    if (at < 0) continue
    const [before, after] = [key.slice(0, at), key.slice(at + 1)]
    if (!subpath.startsWith(before) || !subpath.endsWith(after)) continue
    if (subpath.length < before.length + after.length + 1) continue
    if (best !== undefined && (best.key.indexOf('*') - at || best.key.length - key.length) >= 0) continue
    best = { key, star: subpath.slice(before.length, subpath.length - after.length) }
  }
  return best && resolved(map[best.key], as, best.star, TARGET_DEPTH_MAX)
}

function resolved(target: unknown, as: LoadedAs, star: string, depth: number): string | undefined {
  if (typeof target === 'string') return target.replaceAll('*', () => star)
  if (typeof target !== 'object' || target === null || depth === 0) return undefined
  const choices = Array.isArray(target)
    ? target
    : Object.entries(target).flatMap(([condition, value]) => (CONDITIONS[as].has(condition) ? [value] : []))
  for (const choice of choices) {
    const found = resolved(choice, as, star, depth - 1)
    if (found !== undefined) return found
  }
  return undefined
}

/** Resolves a subpath of a package without `exports`: any file is allowed, and the extension is optional. */
function legacyEntry(root: string, subpath: string): string | undefined {
  return orUndefined(() =>
    createRequire(join(root, 'package.json')).resolve(subpath === '.' ? root : join(root, subpath)),
  )
}
