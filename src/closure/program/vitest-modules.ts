import { isBuiltin } from 'node:module'
import { isAbsolute, join, normalize } from 'node:path'
import { pathToFileURL } from 'node:url'
import { existsSync } from 'node:fs'
import { withoutSlashBeforeDrive } from '../../base/machine-paths.ts'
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

function state(): WorkerState | undefined {
  return Reflect.get(globalThis, '__vitest_worker__')
}

export function vitestFile(): string | undefined {
  const file = state()?.filepath
  // Vitest writes slashes on Windows too.
  return file && normalize(file)
}

/** File-backed modules in request order, without mocks and virtual modules. */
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
  const [path = '', query] = id.split('?')
  return isAbsolute(path) ? pathToFileURL(path).href + (query === undefined ? '' : `?${query}`) : undefined
}
