import { homedir } from 'node:os'

/** Where compiled code is cached: only this user writes there. Undefined for users without a home directory, as in some containers. */
export function compileCacheDirectory() {
  try {
    return process.env.NODE_COMPILE_CACHE ?? `${process.env.XDG_CACHE_HOME ?? `${homedir()}/.cache`}/shoal`
  } catch {
    return undefined
  }
}
