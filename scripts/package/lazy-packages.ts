import type { Plugin } from 'rolldown'

/** Sources require it on first use, because loading it costs about 70 ms. */
const LAZY = /createRequire\(import\.meta\.url\)(?=\('string-width'\))/

/** Rolldown leaves a call of `createRequire` alone. It bundles a plain `require`, and still runs the package only at that call. */
export function bundleLazyPackages(): Plugin {
  return {
    name: 'bundle-lazy-packages',
    transform: { filter: { code: LAZY }, handler: code => code.replace(LAZY, 'require') },
  }
}
