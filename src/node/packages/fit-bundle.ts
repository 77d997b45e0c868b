import { isWithin, type Archive, type InstalledPackage, type Manifest } from './manifest.ts'
import { addonFits, declaresPlatform, platformText, type Platform } from './platform.ts'

/** A package that cannot run on a platform. */
export interface Incompatibility {
  package: InstalledPackage
  reason: string
}

/** The part of a manifest that a peer's platform can use. */
export interface FittedBundle {
  archives: Archive[]
  /** Between paths of the bundle. */
  links: Manifest['links']
  /** From the root of a package to the peer's own copy. */
  ownCopies: Map<string, string>
  /** By root: incompatible packages of which the peer has no copy. They are omitted. */
  lacking: Map<string, Incompatibility>
}

/**
 * Decides which packages of a bundle a platform can use. A package is incompatible if it declares so, if none of its
 * add-ons matches, or if a required dependency is lacking. An optional dependency is omitted, as npm does.
 * @param ownCopy Returns the directory of the peer's compatible copy, if any.
 */
export function fitBundle(
  manifest: Manifest,
  platform: Platform,
  ownCopy: (wanted: InstalledPackage) => string | undefined,
): FittedBundle {
  const ownCopies = new Map<string, string>()
  const lacking = new Map<string, Incompatibility>()
  const isOut = { has: (root: string) => ownCopies.has(root) || lacking.has(root) }
  for (let found = incompatibilitiesOf(manifest, platform); found.length > 0;) {
    for (const misfit of found) {
      const copy = ownCopy(misfit.package)
      if (copy === undefined) lacking.set(misfit.package.root, misfit)
      else ownCopies.set(misfit.package.root, copy)
    }
    found = manifest.packages.flatMap(dependent => {
      const cause = dependent.required.map(root => lacking.get(root)).find(lack => lack !== undefined)
      if (cause === undefined || isOut.has(dependent.root)) return []
      return { package: dependent, reason: `it needs ${cause.package.name}, and ${cause.reason}` }
    })
  }
  // A package that is replaced takes its nested packages with it.
  const nested = [...ownCopies.keys()].filter(root =>
    isWithin(root, { has: other => other !== root && isOut.has(other) }),
  )
  for (const root of nested) ownCopies.delete(root)
  return {
    archives: [...manifest.archives.filter(({ folder }) => !isWithin(folder, isOut)), ...manifest.files],
    links: manifest.links.filter(([path]) => !isWithin(path, isOut)),
    ownCopies,
    lacking,
  }
}

function incompatibilitiesOf({ packages, archives }: Manifest, platform: Platform): Incompatibility[] {
  const addonsAt = new Map(archives.map(({ folder, addons }) => [folder, addons]))
  const native = new Map<string, { name: string; misfit: string | undefined }>()
  for (const installed of packages) {
    const { root, name, os, cpu, libc } = installed
    const addons = addonsAt.get(root) ?? []
    const fields = [os, cpu, libc].filter(list => list.length > 0).map(list => list.join('|'))
    if (fields.length === 0 && addons.length === 0) continue
    const misfit = !declaresPlatform(installed, platform)
      ? `it is for ${fields.join('-')}`
      : addons.length > 0 && !addons.some(addon => addonFits(addon, platform))
        ? `its native code is compiled for ${addons.map(platformText).join(', ')}`
        : undefined
    native.set(root, { name, misfit })
  }
  return packages.flatMap(installed => {
    const variants = installed.hasVariants ? installed.optional.flatMap(root => native.get(root) ?? []) : []
    const lacksVariant = variants.length > 0 && variants.every(({ misfit }) => misfit !== undefined)
    const reason =
      native.get(installed.root)?.misfit ??
      (lacksVariant
        ? `its native code is installed only as ${variants.map(({ name }) => name).join(', ')}`
        : undefined)
    return reason === undefined ? [] : { package: installed, reason }
  })
}
