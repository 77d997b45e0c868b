import { basename, join, resolve } from 'node:path'

export const CHECKOUT = join(import.meta.dirname, '../../..')

/**
 * The copy of Shoal that the tests' processes start from. vitest's global set-up makes it a bundled package. With
 * `SHOAL_PACKAGE=.`, and in scripts, it is the checkout.
 */
export const PACKAGE = resolve(CHECKOUT, process.env['SHOAL_PACKAGE'] ?? '.')
export const isBundled = PACKAGE !== CHECKOUT

/** Node's arguments for a program that `package-setup.ts` bundles with Shoal. */
export function testProgram(source: string): string[] {
  if (isBundled) return [join(PACKAGE, 'dist/test', `${basename(source, '.ts')}.js`)]
  return [`--import=${new URL('../../../bin/quick-imports.js', import.meta.url).href}`, source]
}
