import { ShoalError } from '../errors.ts'

/** Deno loads Shoal and runs some queries, but its `node:` modules lack much. Bun fails earlier, in `bin`. */
export const DENO_ADVICE =
  process.versions['deno'] === undefined
    ? undefined
    : `Shoal needs Node, and this is Deno ${process.versions['deno']}: run the program with node`

/** @param what A verb phrase, such as "connect to a mesh". @throws PLATFORM_UNSUPPORTED under Deno */
export function requireNode(what: string): void {
  if (DENO_ADVICE !== undefined)
    throw new ShoalError('PLATFORM_UNSUPPORTED', { platform: 'deno' }, `cannot ${what}. ${DENO_ADVICE}`)
}
