import { posix, relative, sep } from 'node:path'
import type { Plugin } from 'rolldown'
import { transformSync } from 'rolldown/utils'

/** Stands for a module's URL until its chunk is known. */
const PLACEHOLDER = /SHOAL_MODULE_URL\("([^"]+)"\)/g

/**
 * Shoal finds its other files relative to `import.meta.url`, which in a bundle names a chunk. This plugin gives each module
 * the URL that it would have as a file of its own: `src/node/version.ts` gets that of `dist/node/version.js`.
 */
export function keepModuleUrls(sources: string): Plugin {
  return {
    name: 'keep-module-urls',
    transform: {
      filter: { code: 'import.meta.url' },
      handler(code, file) {
        if (!file.startsWith(sources + sep)) return undefined
        const path = relative(sources, file).replaceAll(sep, '/').replace(/\.ts$/, '.js')
        const define = { 'import.meta.url': `SHOAL_MODULE_URL("${path}")` }
        const transformed = transformSync(file, code, { define, target: 'esnext' })
        for (const error of transformed.errors) this.error(error)
        return transformed.code
      },
    },
    renderChunk: (code, { fileName }) =>
      code.replaceAll(PLACEHOLDER, (_, path: string) => urlExpression(path, fileName)),
  }
}

function urlExpression(path: string, chunkPath: string): string {
  // An entry point keeps its real URL, whose query may hold its arguments.
  if (path === chunkPath) return 'import.meta.url'
  return `new URL("${posix.relative(posix.dirname(chunkPath), path)}", import.meta.url).href`
}
