import { findPackage, readManifest, realPath } from './package-files.ts'

const trees = new Map<string, ReadonlySet<string>>()

/**
 * Whether two packages may share state, because one depends on the other or both depend on a third. Names are compared,
 * since the versions of a package often share a registry through a global.
 */
export function areRelated(root: string, other: string): boolean {
  const names = namesIn(root)
  return namesIn(other)
    .values()
    .some(name => names.has(name))
}

function namesIn(root: string): ReadonlySet<string> {
  return trees.getOrInsertComputed(root, () => {
    const names = new Set<string>()
    const roots = new Set([root])
    for (const each of roots) {
      const { name = each, dependencies = [] } = readManifest(each) ?? {}
      names.add(name)
      for (const dependency of dependencies) {
        const found = findPackage(dependency, each)
        if (found !== undefined) roots.add(realPath(found.root))
      }
    }
    return names
  })
}
