import { decodeClosure } from '../closure-codec.ts'
import { packagesHere } from '../packages/packages.ts'

/** Loads the packages that closures name. Reviving cannot wait for one that awaits at its top level. */
export async function preloadPackages(closures: readonly Uint8Array[]): Promise<void> {
  for (const closure of closures)
    for (const node of decodeClosure(closure).nodes)
      if (node.kind === 'package') await packagesHere().preload(node)
}
