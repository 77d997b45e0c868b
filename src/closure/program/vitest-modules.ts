import { isBuiltin } from 'node:module'
import { isAbsolute, join, normalize } from 'node:path'
import { pathToFileURL } from 'node:url'
import { existsSync } from 'node:fs'
import { withoutSlashBeforeDrive } from '../../base/paths/machine-paths.ts'
import { realPath } from '../packages/package-files.ts'
import { withSourceMap } from '../source-maps.ts'

/** Vitest evaluates modules itself, so V8 does not list them as modules. They are read from its worker's state. */

interface EvaluatedModule {
  id: string
  exports?: unknown
  meta?: { code?: string | null; sourceMap?: unknown }
}

interface WorkerState {
  filepath?: string
  config?: { root?: string }
  evaluatedModules?: {
    idToModuleMap?: Map<string, EvaluatedModule>
    urlToIdModuleMap?: Map<string, EvaluatedModule>
  }
}

export interface ViteModule {
  url: string
  /** Returns the transformed source. Undefined for an externalized module. */
  read: (() => string) | undefined
  exports: unknown
}

/** The id or the specifier of a helper that compiled decorators import. It has no file, so `urlOf` makes up a name. */
// oxlint-disable-next-line no-control-regex -- Vite marks virtual modules with this character
const HELPER = /^(?:\0|\/@id\/__x00__)(@oxc-project\+runtime@.*)/

function state(): WorkerState | undefined {
  return Reflect.get(globalThis, '__vitest_worker__')
}

export function vitestFile(): string | undefined {
  const file = state()?.filepath
  // Vitest writes slashes on Windows too.
  return file && normalize(file)
}

/** File-backed modules in request order, without mocks. Of virtual modules, only the compiler's helpers are listed. */
export function viteModules(): ViteModule[] {
  return [...(state()?.evaluatedModules?.idToModuleMap?.values() ?? [])].flatMap<ViteModule>(
    ({ id, meta, exports }) => {
      const url = urlOf(id)
      if (url === undefined || meta === undefined) return []
      const { code, sourceMap } = meta
      if (typeof code !== 'string') return [{ url, exports, read: undefined }]
      // Vitest 5 keeps the map apart; earlier versions have it in the code.
      return [
        { url, exports, read: () => (typeof sourceMap === 'string' ? withSourceMap(code, sourceMap) : code) },
      ]
    },
  )
}

/** The URL for a specifier in a module that Vite has rewritten; undefined for one that Vite has left as it was. */
export function resolveInVite(specifier: string): string | undefined {
  if (isBuiltin(specifier)) return undefined
  if (HELPER.test(specifier)) return urlOf(specifier)
  const known = state()?.evaluatedModules?.urlToIdModuleMap?.get(specifier)
  const url = known && urlOf(known.id)
  if (url !== undefined || !specifier.startsWith('/')) return url
  const paths = [
    join(state()?.config?.root ?? '.', specifier),
    withoutSlashBeforeDrive(specifier.replace(/^\/@fs\//, '/')),
  ]
  const path = paths.find(each => existsSync(each))
  return path && pathToFileURL(realPath(path)).href
}

function urlOf(id: string): string | undefined {
  if (id.startsWith('file:')) return id
  const helper = HELPER.exec(id)?.[1]
  if (helper !== undefined) return pathToFileURL(join(state()?.config?.root ?? '.', '.vite', helper)).href
  const [path = '', query] = id.split('?')
  return isAbsolute(path) ? pathToFileURL(path).href + (query === undefined ? '' : `?${query}`) : undefined
}
