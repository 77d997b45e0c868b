import { ShoalError } from '../../../base/index.ts'
import { sumsOf, ancestors, type DirectoryNode, type TreeNode } from './nodes.ts'
import type { NamespaceTree } from './namespace-tree.ts'
import { invalidPath, joinNames, PATH_BYTES_MAX, pathBytes } from '../../paths.ts'

/** What a change adds to a directory. */
export interface Growth {
  /** Files and directories. */
  names?: number
  /** File sizes times their replication factors. */
  bytes?: number
}

/**
 * Throws QUOTA_EXCEEDED if the growth exceeds a quota of `from` or an ancestor, stopping before any in `except`. A
 * change that adds nothing is allowed even in a directory that is already over its quota.
 */
export function checkQuota(
  tree: NamespaceTree,
  from: DirectoryNode,
  { names = 0, bytes = 0 }: Growth,
  except?: ReadonlySet<DirectoryNode>,
): void {
  for (const directory of ancestors(from)) {
    if (except?.has(directory) === true) return
    const { quota, sums } = directory
    if (quota === undefined) continue
    const usedNames = namesOf(directory)
    if (quota.names !== undefined && names > 0 && usedNames + names > quota.names) {
      throw exceeded(tree.pathOf(directory), 'names', quota.names, usedNames, names)
    }
    if (quota.bytes !== undefined && bytes > 0 && sums.wantedBytes + bytes > quota.bytes) {
      throw exceeded(tree.pathOf(directory), 'bytes', quota.bytes, sums.wantedBytes, bytes)
    }
  }
}

/** Checks the quotas and path lengths for moving a node. */
export function checkMoveLimits(
  tree: NamespaceTree,
  node: TreeNode,
  parent: DirectoryNode,
  name: string,
  missing: readonly string[] = [],
  replaced?: TreeNode,
): void {
  const target = joinNames([...tree.namesOf(parent), ...missing, name])
  if (tree.tooLongAt(node, pathBytes(target), PATH_BYTES_MAX)) {
    throw invalidPath(target, `it, or a path below it, would have more than ${PATH_BYTES_MAX} bytes`)
  }
  const [added, freed] = [sumsOf(node), replaced && sumsOf(replaced)]
  const names = missing.length + added.files + added.directories - (freed === undefined ? 0 : 1)
  const bytes = added.wantedBytes - (freed?.wantedBytes ?? 0)
  // Common ancestors gain only the newly created directories.
  const shared = new Set(ancestors(node.parent))
  checkQuota(tree, parent, { names, bytes }, shared)
  const common = [...ancestors(parent)].find(above => shared.has(above))
  if (missing.length > 0 && common !== undefined) checkQuota(tree, common, { names: missing.length })
}

/** Files and directories in a directory, itself included. */
export function namesOf({ sums }: DirectoryNode): number {
  return sums.files + sums.directories + 1
}

function exceeded(path: string, what: 'names' | 'bytes', limit: number, used: number, more: number) {
  const unit = what === 'names' ? 'files and directories' : 'bytes with all replicas'
  return new ShoalError(
    'QUOTA_EXCEEDED',
    { path, what, limit, used },
    `the quota of ${path} is ${limit} ${unit}: ${used} are used and ${more} more do not fit; remove something or raise the quota`,
  )
}
