import { extname } from 'node:path'

/**
 * Resolves a sibling module of `from`. The extension is `.ts` in a checkout, and `.js` in the published package, which has
 * only the modules that `scripts/package/bundle.ts` lists as entry points.
 */
export function moduleBeside(from: string, name: string): URL {
  return new URL(`${name}${extname(from)}`, from)
}
