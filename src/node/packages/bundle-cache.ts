import type { Bundle } from '../../rdd/index.ts'

export interface UnpackedBundle {
  /** Below it, packages and files lie at the absolute paths that they have in the program. */
  root: string
  /** The working directory of tasks, if the program has named files. */
  cwd?: string
}

/** The bundles on this peer's disk. */
export class BundleCache {
  /** Downloads and unpacks what is missing. The bundle is not evicted until the signal aborts. */
  async acquire({ path }: Bundle, _signal: AbortSignal): Promise<UnpackedBundle> {
    throw new Error(`${path} cannot be unpacked`)
  }
}
