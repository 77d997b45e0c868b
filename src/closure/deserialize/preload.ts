import { decodeClosure } from '../closure-codec.ts'
import { threadPackages } from '../packages/packages.ts'

/** Loads the packages of closures in advance, because deserialization cannot wait for a top-level await. */
export async function preloadPackages(closures: readonly Uint8Array[]): Promise<void> {
  for (const closure of closures)
    for (const node of decodeClosure(closure).nodes)
      if (node.kind === 'package') await threadPackages().preload(node)
}
