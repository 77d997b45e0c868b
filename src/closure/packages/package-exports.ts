import { createRequire } from 'node:module'
import { relative, sep } from 'node:path'
import { types } from 'node:util'
import { inspector } from '../function-inspector.ts'
import {
  entryFile,
  entrySubpaths,
  packagesOf,
  readManifest,
  realPath,
  subpathOf,
  type LoadedAs,
  type Manifest,
  type PackageFolder,
} from './package-files.ts'
import { isObject } from '../value-shape.ts'

/** A portable reference to a value that a package exports. */
export interface PackageReference {
  package: string
  /** The version of the package here. */
  version: string
  /** '.' or './fp', as in `exports` of its package.json. */
  subpath: string
  as: LoadedAs
  /** The names that lead from the module's exports to the value; none for `module.exports` itself. `inner-classes.ts` adds other steps. */
  path: string[]
  /** The package's real folder in the program, and the module's file within it. Absent in the closures that 0.2.0 stored. */
  place?: { root: string; file: string }
}

export type Index = Map<object, string[]>

/** The maximum length of an export path: `lib.fp.map` is three. */
const DEPTH_MAX = 3
/** The maximum number of indexed values per module, far more than hand-written libraries export. */
const INDEX_MAX = 20_000
/** The maximum number of modules to load when no loaded module exports the value. */
const LOADS_MAX = 64

const indexes = new Map<string, Index>()
const load = createRequire(import.meta.url)

const found = new WeakMap<object, PackageReference>()

/** Finds the export path of a package's function; undefined if it is not exported. */
export function packageExport(
  value: object,
  file: string,
  name: string,
  root: string,
): PackageReference | undefined {
  const known = found.get(value) ?? search(value, file, name, root)
  if (known !== undefined) found.set(value, known)
  return known
}

/**
 * Yields each entry point of a package with its first subpath. Some packages have a thousand.
 * @param file A file that a subpath pattern may export.
 */
function* entriesOf(
  root: string,
  manifest: Manifest,
  file: string,
): Generator<[file: string, name: Pick<PackageReference, 'subpath' | 'as'>]> {
  const seen = new Set<string>()
  for (const named of [...entrySubpaths(manifest), undefined]) {
    for (const as of ['import', 'require'] as const) {
      const subpath = named ?? subpathOf(root, manifest, file, as)
      if (subpath === undefined) continue
      const entry = entryFile(root, manifest, subpath, as)
      if (entry === undefined || seen.has(entry)) continue
      seen.add(entry)
      yield [entry, { subpath, as }]
    }
  }
}

const moduleNames = new Map<string, PackageReference>()

/** Names the exports of a package's module; undefined for a file of no package. */
export function packageModule(file: string): PackageReference | undefined {
  const known = moduleNames.get(file)
  const folder = known === undefined ? packagesOf(file).at(-1) : undefined
  const manifest = folder && readManifest(folder.root)
  if (folder === undefined || manifest === undefined) return known
  const place = { root: realPath(folder.root), file: relative(folder.root, file) }
  const entry = entriesOf(folder.root, manifest, file).find(([each]) => each === file)?.[1] ?? {
    subpath: `./${place.file}`,
    as: 'import',
  }
  const name = { package: folder.name, version: manifest.version, ...entry, path: [], place }
  moduleNames.set(file, name)
  return name
}

function search(value: object, file: string, name: string, root: string): PackageReference | undefined {
  for (const [entry, index] of entryIndexes(file, { name, root })) {
    const path = index.get(value)
    if (path !== undefined) return { ...entry, path }
  }
  return undefined
}

/**
 * Yields each entry point of a package with its exports. Loaded modules come first, because loading another runs its code.
 * @param file A file that a subpath pattern may export.
 */
export function* entryIndexes(
  file: string,
  { name, root }: PackageFolder,
): Generator<[entry: Omit<PackageReference, 'path'>, exports: Index]> {
  const manifest = readManifest(root)
  if (manifest === undefined) return
  const entries = new Map(entriesOf(root, manifest, file))
  const loaded = [...entries.keys()].filter(file => inspector().isLoaded(file))
  const others = [...entries.keys()].filter(entry => !loaded.includes(entry)).slice(0, LOADS_MAX)
  for (const entry of [...loaded, ...others]) {
    const place = { root: realPath(root), file: relative(root, entry) }
    yield [{ package: name, version: manifest.version, ...entries.get(entry)!, place }, indexOf(entry)]
  }
}

/** Requires a module. If it is already loaded, the exports are the same objects that `import` returns. */
export function moduleExports(file: string): unknown {
  return load(file)
}

function indexOf(file: string): Index {
  const known = indexes.get(file)
  if (known !== undefined) return known
  // The require() of tsx would compile an ES module and run it a second time.
  if ('.tsx' in load.extensions && requiredModule(file) === undefined) return new Map()
  let index: Index = new Map()
  try {
    index = memberIndex(moduleExports(file))
  } catch {
    // The module has a top-level await, or fails to load.
  }
  indexes.set(file, index)
  return index
}

/** The entry in `require.cache`. Every loaded CommonJS module has one, however it was loaded. */
export function requiredModule(file: string): { exports: unknown } | undefined {
  return load.cache[file]
}

/** The exports of the loaded CommonJS modules in a folder. */
export function requiredExportsIn(folder: string): Set<unknown> {
  const files = Object.keys(load.cache).filter(file => file.startsWith(folder + sep))
  return new Set(files.map(file => requiredModule(file)?.exports))
}

/** Maps nested values to their paths. The search is breadth first, so the first of the shortest paths wins. */
export function memberIndex(exports: unknown): Index {
  const index: Index = new Map()
  let level: [value: unknown, path: string[]][] = [[exports, []]]
  for (let depth = 0; depth <= DEPTH_MAX && level.length > 0; depth++) {
    const next: [unknown, string[]][] = []
    for (const [value, path] of level) {
      if (!isObject(value) || types.isProxy(value) || index.has(value) || index.size >= INDEX_MAX) continue
      index.set(value, path)
      for (const [name, member] of membersOf(value, depth === 0)) next.push([member, [...path, name]])
    }
    level = next
  }
  return index
}

/** The data properties of a value, and of a module also its getters. */
export function* membersOf(value: object, isModule: boolean): Generator<[string, unknown]> {
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(value))) {
    if (name === 'module.exports' || name === 'caller' || name === 'arguments') continue
    if ('value' in descriptor) yield [name, descriptor.value]
    else if (isModule) {
      // Compilers write `export … from` as getters of the module's exports.
      try {
        yield [name, Reflect.get(value, name)]
      } catch {
        // An export that has no value yet.
      }
    }
  }
}
