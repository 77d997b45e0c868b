import { basename } from 'node:path'

/** Loaded on demand by Shoal itself, and not disturbed by signals. */
const OWN_ADDON = 'duckdb.node'

/** Calls `listener` whenever this thread is about to load a native addon for a program. */
export function onNativeAddon(listener: () => void): void {
  const load = process.dlopen.bind(process)
  process.dlopen = (...args) => {
    if (basename(args[1]) !== OWN_ADDON) listener()
    load(...args)
  }
}
