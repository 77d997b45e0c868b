import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join, normalize, posix, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { z } from 'zod'
import { invalidOption, type ShoalError } from '../../base/index.ts'
import { isWindows } from '../../base/paths/machine-paths.ts'
import { withPlugAndPlayAdvice } from '../../base/process/plug-and-play.ts'
import { localFailure } from '../files/local/local-file.ts'
import type { InstalledPackage, Manifest } from './manifest.ts'

/** The folder of the Shoal that is running. */
export const SHOAL_ROOT = dirname(fileURLToPath(new URL('../../../package.json', import.meta.url)))

const NODE_MODULES = `${sep}node_modules${sep}`
const PLATFORM_NAME = /\b(linux|darwin|win32|windows)/

/** The native one is faster. On Windows it also expands short names and mapped drives, which Node's loader does not. */
const realPath = isWindows() ? realpathSync : realpathSync.native

// Lenient, because published manifests contain all kinds of mistakes that Node tolerates.
const dependencies = z.record(z.string(), z.unknown()).catch({})
const list = z.union([z.array(z.string()), z.string().transform(item => [item])]).catch([])
const packageJson = z.object({
  version: z.string().catch(''),
  dependencies,
  optionalDependencies: dependencies,
  peerDependencies: dependencies,
  peerDependenciesMeta: z.record(z.string(), z.object({ optional: z.boolean().optional() })).catch({}),
  bundleDependencies: list,
  bundledDependencies: list,
  os: list,
  cpu: list,
  libc: list,
})

export interface WantedPackages {
  /** The name under which closures import a package, by its real path. */
  imported: ReadonlyMap<string, string>
  /** `runtimeEnv.packages`. */
  named: readonly string[]
  /** Folders of the program that it resolves packages from. */
  folders: readonly string[]
}

export type InstalledPackages = Pick<Manifest, 'packages' | 'links' | 'shoal' | 'named'>

/**
 * Finds these packages and their transitive dependencies for `BundleBuilder`, where Node would. Lookups start at real
 * paths, so npm's nested folders and pnpm's links need no code of their own.
 * @throws CONFIG_INVALID, LOCAL_FILE
 */
export function installedPackages({ imported, named, folders }: WantedPackages): InstalledPackages {
  const roots = new Set(imported.keys())
  const shoal = new Set(roots.delete(SHOAL_ROOT) ? [SHOAL_ROOT] : [])
  const links = new Map<string, string>()
  const add = ({ path, real }: { path: string; real: string }): string => {
    // A linked checkout of Shoal may have the program below it, so its own path stays a folder.
    if (real === SHOAL_ROOT) shoal.add(path)
    else roots.add(real)
    if (real !== SHOAL_ROOT && path !== real) links.set(path, real)
    return real
  }
  for (const [root, name] of imported) {
    for (const found of folders.map(from => locate(name, from))) if (found?.real === root) add(found)
  }
  const namedRoots = named.map(name => {
    // pnpm keeps what the project does not declare in a folder of its own.
    const places = [
      ...folders,
      ...imported.keys(),
      ...folders.map(from => join(from, 'node_modules', '.pnpm')),
    ]
    const found = places
      .values()
      .map(from => locate(name, from))
      .find(each => each !== undefined)
    if (found === undefined)
      throw notSent(name, withPlugAndPlayAdvice(`is not installed in ${folders[0]} or above`))
    if (isWorkspace(found.real))
      throw notSent(
        name,
        `is your own folder ${found.real}: import it, or name its files in runtimeEnv.files`,
      )
    // A link at the root makes it resolvable from every directory of the bundle.
    add({ path: posix.join('/node_modules', name), real: found.real })
    return add(found)
  })
  const packages: InstalledPackage[] = []
  for (const root of roots) {
    packages.push(
      packageAt(root, imported.get(root), name => {
        const found = locate(name, root)
        return found === undefined || isWorkspace(found.real) ? undefined : add(found)
      }),
    )
  }
  return {
    packages: packages.sort((a, b) => (a.root < b.root ? -1 : 1)),
    links: [...links].sort(([a], [b]) => (a < b ? -1 : 1)),
    shoal: [...shoal].sort(),
    named: namedRoots,
  }
}

/** Reads no manifest, unlike `findPackage`: this runs for every dependency of every package. */
function locate(name: string, from: string): { path: string; real: string } | undefined {
  const path = `${from === sep ? '' : from}${NODE_MODULES}${name}`
  if (existsSync(`${path}${sep}package.json`)) return { path: normalize(path), real: realPath(path) }
  return dirname(from) === from ? undefined : locate(name, dirname(from))
}

/** The user's own folder, which may contain anything. Its code is sent as modules of the program. */
function isWorkspace(real: string): boolean {
  return real !== SHOAL_ROOT && !real.includes(NODE_MODULES)
}

function packageAt(
  root: string,
  importedAs: string | undefined,
  resolve: (name: string) => string | undefined,
): InstalledPackage {
  const json = readPackageJson(root)
  const { version, os, cpu, libc, optionalDependencies, peerDependenciesMeta } = json
  const name = importedAs ?? root.split(NODE_MODULES).at(-1)!.replace(sep, '/')
  const found: InstalledPackage = {
    root,
    name,
    version,
    required: [],
    optional: [],
    os,
    cpu,
    libc,
    hasVariants: false,
  }
  const declared = {
    ...json.dependencies,
    ...optionalDependencies,
    ...json.peerDependencies,
    ...peerDependenciesMeta,
  }
  for (const other of new Set([
    ...Object.keys(declared),
    ...json.bundleDependencies,
    ...json.bundledDependencies,
  ])) {
    const isOptional =
      Object.hasOwn(optionalDependencies, other) || peerDependenciesMeta[other]?.optional === true
    const real = resolve(other)
    if (real !== undefined) found[isOptional ? 'optional' : 'required'].push(real)
    else if (isOptional && PLATFORM_NAME.test(other)) found.hasVariants = true
  }
  return found
}

function readPackageJson(root: string): z.infer<typeof packageJson> {
  const path = join(root, 'package.json')
  try {
    return packageJson.parse(JSON.parse(readFileSync(path, 'utf8').replace(/^\uFEFF/, '')))
  } catch (error) {
    throw localFailure(path, 'read', error)
  }
}

function notSent(name: string, what: string): ShoalError {
  return invalidOption('runtimeEnv.packages', `"${name}" ${what}`)
}
