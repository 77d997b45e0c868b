import { join } from 'node:path'
import type { Plugin } from 'rolldown'

const ENTRY = `
export * from './index.js'
import { setExtractor } from './unpack.js'
import { extractStrings } from ${JSON.stringify(join(import.meta.dirname, 'extract-strings.ts'))}
setExtractor(extractStrings)
`

/** Replaces msgpackr's entry point for Node, which loads the addon. Its public interface takes no other string decoder. */
export function msgpackrWithoutAddon(): Plugin {
  return {
    name: 'msgpackr-without-addon',
    load: { filter: { id: /[\\/]msgpackr[\\/]node-index\.js$/ }, handler: () => ENTRY },
  }
}
