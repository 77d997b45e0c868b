import { existsSync, readFileSync } from 'node:fs'
import { createRequire, stripTypeScriptTypes } from 'node:module'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { orUndefined } from '../../base/fallbacks.ts'
import { sourcesIn } from '../source-maps.ts'
import { isOwn, OwnModule, targetOf, type Target } from './own-modules.ts'

/** Unlike Node, a bundler accepts an import without an extension, such as `dayjs/locale/de`. */
class BundledModule extends OwnModule {
  override target(specifier: string): Target | undefined {
    const target = super.target(specifier)
    if (target?.kind !== 'package' || existsSync(target.file)) return target
    const file = orUndefined(() => createRequire(this.url).resolve(specifier))
    return file === undefined ? target : targetOf(pathToFileURL(file).href)
  }
}

const sourcesByChunk = new WeakMap<OwnModule, string[]>()
const known = new Map<string, { written: string; module: OwnModule }>()

/**
 * The source files of the loaded chunks of a Next.js server that name one of the packages. The chunks themselves have no
 * imports that would show which statements use a package. A file with JSX cannot be parsed, and counts as empty.
 */
export function nextSources(loaded: readonly OwnModule[], packages: readonly string[]): OwnModule[] {
  if (process.env['NEXT_RUNTIME'] === undefined) return []
  const urls = loaded.flatMap(chunk =>
    sourcesByChunk.getOrInsertComputed(chunk, () => sourcesIn(chunk.file, chunk.text).filter(isOwn)),
  )
  return [...new Set(urls)].flatMap(url => {
    // The development server outlives edits, so the text is read for each job.
    const written = orUndefined(() => readFileSync(fileURLToPath(url), 'utf8')) ?? ''
    if (!packages.some(name => written.includes(name))) return []
    const earlier = known.get(url)
    if (earlier?.written === written) return earlier.module
    const read = (): string =>
      /\.[cm]?tsx?$/.test(url) ? (orUndefined(() => stripTypeScriptTypes(written)) ?? '') : written
    const module = new BundledModule(url, 'module', read)
    known.set(url, { written, module })
    return module
  })
}
