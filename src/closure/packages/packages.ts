import { join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ShoalError } from '../../base/index.ts'
import { portableBelow, portablePath } from '../../base/paths/machine-paths.ts'
import { withPlugAndPlayAdvice } from '../../base/process/plug-and-play.ts'
import { LIBRARY_ROOT } from '../own-library.ts'
import { innerClassAt, innerClassName } from './inner-classes.ts'
import { moduleExports, type PackageReference } from './package-exports.ts'
import {
  entryFile,
  findPackage,
  packageName,
  packagesOf,
  readManifest,
  realPath,
  type Manifest,
} from './package-files.ts'
import { undeclaredAdvice, undeclaredPackage } from './undeclared-package.ts'
import type { PackageDependency } from '../package-dependency.ts'

/** A package that a peer lacks, or has in an incompatible version. */
export interface MissingPackage {
  name: string
  wanted?: string
  /** The version that the peer has instead. */
  have?: string
}

export interface PackageCheck {
  missing: MissingPackage[]
  /** Warnings about different but compatible versions, without the peer's name. */
  warnings: string[]
}

/** The packages and values that this thread has captured. Local tasks use these, whichever loader brought them. */
const capturedRoots = new Set<string>()
const capturedValues = new Map<string, [name: PackageReference, value: unknown]>()
/** The modules that were preloaded, by file. */
const namespaces = new Map<string, unknown>()

/**
 * Finds and loads the npm packages that closures refer to. It prefers the *bundle*, the packages that the program sent
 * with the job, and otherwise searches from one directory as Node would. The executor uses `check` to report a missing
 * or incompatible package before tasks run, and workers load exports with `named`.
 */
export class Packages {
  readonly directory: string
  /** Shipped packages and files are stored under this root, at the portable form of their paths in the program. */
  readonly bundleRoot: string | undefined
  /** By the program's root. A thread loads a package once, so it reads the manifest once: some have 200 KB. */
  readonly #owned = new Map<string, Found>()

  /** @param directory Where the search of `node_modules` folders starts. @default the working directory */
  constructor(directory = '.', bundleRoot?: string) {
    this.directory = resolve(directory)
    this.bundleRoot = bundleRoot
  }

  check(needs: readonly PackageDependency[]): PackageCheck {
    const missing: MissingPackage[] = []
    const warnings: string[] = []
    for (const { name, version, root } of needs) {
      const have = (this.#own(root) ?? findPackage(name, this.directory))?.manifest.version
      const wanted = version === undefined ? {} : { wanted: version }
      if (have === undefined) missing.push({ name, ...wanted })
      else if (version === undefined || have === version) continue
      else if (isCompatible(version, have)) {
        warnings.push(`has ${name} ${have}; the closure was captured with ${version}`)
      } else missing.push({ name, ...wanted, have })
    }
    return { missing, warnings }
  }

  /** Resolves a reference in this process. @throws PACKAGE_MISSING */
  named(name: PackageReference): unknown {
    const captured = name.place && capturedValues.get(keyOf(name))
    if (captured !== undefined) return captured[1]
    const file = this.fileOf(name)
    const valueAt = innerClassName(name.path) === undefined ? memberAt : innerClassAt
    const imported = valueAt(namespaces.get(file), name.path)
    if (imported !== undefined) return imported.value
    let exports: unknown
    try {
      exports = moduleExports(file)
    } catch (cause) {
      const undeclared = undeclaredPackage(cause)
      const reason = undeclared === undefined ? String(cause).split('\n', 1)[0] : undeclaredAdvice(undeclared)
      const text = `"${name.package}" cannot be loaded: ${reason}`
      throw new ShoalError('PACKAGE_MISSING', { package: undeclared ?? name.package, peer: '' }, text, {
        cause,
      })
    }
    return (valueAt(exports, name.path) ?? this.#throwMissingExport(name)).value
  }

  /** Imports the module if `named` cannot load it synchronously, as with a top-level await. */
  async preload(name: PackageReference): Promise<void> {
    try {
      this.named(name)
    } catch {
      try {
        const file = this.fileOf(name)
        namespaces.set(file, await import(pathToFileURL(file).href))
      } catch {
        // Only the tasks that use the name fail.
      }
    }
  }

  /** @throws PACKAGE_MISSING */
  fileOf(name: PackageReference): string {
    return this.#locate(name).file ?? this.#throwMissingExport(name)
  }

  #throwMissingExport(named: PackageReference): never {
    const { package: name, version, subpath, path } = named
    const { root, manifest } = this.#locate(named)
    const inner = innerClassName(path)
    const lack =
      inner === undefined
        ? `${[name + subpath.slice(1), ...path].join('.')}, which version ${version} has: install that`
        : `class ${inner} where the program has found it in version ${version}: ` +
          'capture the values that its instances are made from, and make them inside the function'
    throw new ShoalError(
      'PACKAGE_MISSING',
      { package: name, peer: '', wanted: version, have: manifest.version },
      `version ${manifest.version} of ${name} in ${root} has no ${lack}`,
    )
  }

  /** Finds the package of a name, and its module. @throws PACKAGE_MISSING */
  #locate({
    package: name,
    version,
    subpath,
    as,
    place,
  }: PackageReference): Found & { file: string | undefined } {
    const own = this.#own(place?.root)
    // The bundle may hold the peer's own copy of an add-on, in another version.
    if (own?.manifest.version === version && place !== undefined)
      return { ...own, file: join(own.root, portableBelow(place.root, place.file)) }
    const library = name === 'shoal' ? readManifest(LIBRARY_ROOT) : undefined
    const found = library
      ? { root: LIBRARY_ROOT, manifest: library }
      : (own ?? findPackage(name, this.directory))
    if (found === undefined) throw packageMissing({ name, wanted: version }, this.directory)
    return { ...found, file: entryFile(found.root, found.manifest, subpath, as) }
  }

  /** The program's own copy of a package: in the bundle, or at its original path if this thread is the program. */
  #own(programRoot: string | undefined): Found | undefined {
    if (programRoot === undefined) return undefined
    const known = this.#owned.get(programRoot)
    if (known !== undefined) return known
    const bundled = this.bundleRoot === undefined ? [] : [join(this.bundleRoot, portablePath(programRoot))]
    for (const root of capturedRoots.has(programRoot) ? [...bundled, programRoot] : bundled) {
      const manifest = readManifest(root)
      if (manifest === undefined) continue
      this.#owned.set(programRoot, { root, manifest })
      break
    }
    return this.#owned.get(programRoot)
  }

  /**
   * Implements `import(specifier)` in a closure, for packages, built-in modules and absolute paths. A closure has no
   * file to resolve relative paths against.
   * @param roots The program's folders of the packages that the source imports.
   */
  async import(specifier: string, roots?: ReadonlyMap<string, string>): Promise<unknown> {
    if (/^(node|data):/.test(specifier) || process.getBuiltinModule(specifier) !== undefined) {
      return await import(specifier)
    }
    if (specifier.startsWith('/')) return await import(pathToFileURL(specifier).href)
    if (specifier.startsWith('file:')) return await import(specifier)
    const name = packageName(specifier)
    if (name === undefined) {
      throw new ShoalError(
        'CLOSURE_REFUSED',
        { variable: '', reason: `import(${JSON.stringify(specifier)})` },
        `import(${JSON.stringify(specifier)}) names a file of the requester; import it at the top of the program and capture what it exports`,
      )
    }
    const found = this.#own(roots?.get(name)) ?? findPackage(name, this.bundleRoot ?? this.directory)
    const file = found && entryFile(found.root, found.manifest, `.${specifier.slice(name.length)}`, 'import')
    if (file === undefined) throw packageMissing({ name }, this.directory)
    return await import(pathToFileURL(file).href)
  }
}

interface Found {
  root: string
  manifest: Manifest
}

/** Follows a path of properties; undefined where one is missing. */
export function memberAt(root: unknown, path: readonly string[]): { value: unknown } | undefined {
  let value = root
  for (const member of path) {
    if (value === null || value === undefined || !(member in Object(value))) return undefined
    value = Reflect.get(Object(value), member)
  }
  return root === undefined ? undefined : { value }
}

function keyOf({ place, path }: PackageReference): string {
  return JSON.stringify([place?.root, place?.file, path])
}

/** Records a captured value, and returns its reference with the program's paths: a worker strips its bundle root. */
export function capturedName(name: PackageReference, value: unknown): PackageReference {
  if (name.place === undefined) return name
  const { bundleRoot } = threadPackages()
  const prefix = bundleRoot === undefined ? '' : realPath(bundleRoot)
  const { root, file } = name.place
  const named = {
    ...name,
    place: { root: root.startsWith(prefix + sep) ? root.slice(prefix.length) : root, file },
  }
  capturedRoots.add(root)
  capturedValues.set(keyOf(named), [named, value])
  return named
}

/** The values of packages that this thread has captured. */
export function capturedExports(): MapIterator<[name: PackageReference, value: unknown]> {
  return capturedValues.values()
}

/** Every peer has Shoal itself. */
export function dependenciesOf({
  package: name,
  version,
  path,
  place,
}: PackageReference): PackageDependency[] {
  const inner = innerClassName(path) !== undefined && { hasInnerClasses: true as const }
  return name === 'shoal' ? [] : [{ name, version, ...(place && { root: place.root }), ...inner }]
}

/** The dependency for `import(name)` from a directory. Workspaces are not shipped, so they get no root. */
export function importDependency(name: string, directory: string): PackageDependency {
  const found = findPackage(name, directory)
  if (found === undefined) return { name }
  const { version } = found.manifest
  const root = realPath(found.root)
  if (packagesOf(join(root, 'package.json')).length === 0) return { name, version }
  capturedRoots.add(root)
  return { name, version, root }
}

/** Deduplicates by folder, and sorts so that equal plans have equal bytes. */
export function distinctDependencies(needs: Iterable<PackageDependency>): PackageDependency[] {
  const distinct = new Map<string, PackageDependency>()
  for (const need of needs) {
    const key = need.root ?? need.name
    const known = distinct.get(key)
    const isExact = need.version !== undefined && need.root === undefined
    if (known === undefined || isExact || need.hasInnerClasses) distinct.set(key, need)
  }
  const order = ({ name, root = '' }: PackageDependency): string => `${name} ${root}`
  return [...distinct.values()].sort((a, b) => (order(a) < order(b) ? -1 : 1))
}

let current: Packages | undefined

/** The resolver for closures that this thread deserializes. */
export function threadPackages(): Packages {
  return (current ??= new Packages())
}

/** Sets where this thread looks for packages. @param directory instead of the working directory */
export function usePackagesOf(directory: string, bundleRoot?: string): void {
  current = new Packages(directory, bundleRoot)
}

/** Creates the error for a missing package. @param peer Empty if the executor fills it in later. */
export function packageMissing(
  { name, wanted, have }: MissingPackage,
  directory: string,
  peer: { id: string; name: string } = { id: '', name: '' },
): ShoalError<'PACKAGE_MISSING'> {
  const who = peer.name === '' ? 'this peer' : `peer ${peer.name}`
  const exact = wanted === undefined || wanted === '' ? name : `${name}@${wanted}`
  const lack =
    have === undefined
      ? `has no package "${name}" in ${directory} or above${wanted === undefined ? '' : ` (the closure was captured with ${wanted})`}`
      : `has "${name}" ${have} in ${directory} or above, but the closure was captured with ${wanted}`
  return new ShoalError(
    'PACKAGE_MISSING',
    {
      package: name,
      peer: peer.id,
      ...(wanted === undefined ? {} : { wanted }),
      ...(have === undefined ? {} : { have }),
    },
    withPlugAndPlayAdvice(
      `${who} ${lack}: npm install ${exact} there, or start the peer with --packages DIR` +
        (wanted === undefined
          ? '; to send it from the program, install it there and add it to runtimeEnv.packages'
          : ''),
    ),
  )
}

/** Whether two versions agree up to the first non-zero component, as in npm's caret ranges. */
function isCompatible(wanted: string, have: string): boolean {
  const [a, b] = [wanted, have].map(version => /^(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number))
  if (a === undefined || b === undefined) return false
  const counts = a.findIndex(part => part > 0)
  return a.slice(0, (counts < 0 ? 2 : counts) + 1).every((part, i) => part === b[i])
}
