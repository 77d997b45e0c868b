import { createRequire, isBuiltin } from 'node:module'
import { fileURLToPath } from 'node:url'
import { orUndefined } from '../../base/fallbacks.ts'
import { mainGlobal } from '../../base/process/realm.ts'
import { inspector } from '../function-inspector.ts'
import type { Dependency } from '../syntax/module-syntax.ts'
import { isMock, isObject } from '../value-shape.ts'

/** Jest loads modules itself. It gives Shoal a `require` and an `import.meta` that follow its registry and its resolver. */

export const isJest = 'jest' in import.meta

const { cache } = createRequire(import.meta.url)
let transformed: Map<unknown, unknown> | undefined

/** The running test file, as in `expect.getState()`. */
export function jestFile(): unknown {
  const matchers: { state?: { testPath?: unknown } } | undefined = Reflect.get(
    globalThis,
    Symbol.for('$$jest-matchers-object'),
  )
  return matchers?.state?.testPath
}

/** The number of modules that the test has loaded; 0 without Jest. */
export function jestModuleCount(): number {
  return isJest ? Object.keys(cache).length : 0
}

/**
 * What Babel or ts-jest made of a loaded file, for a script that V8 has collected. Jest keeps that in a map by file, which
 * only a search of the heap reaches. It empties the map after each test file.
 */
export function jestSource(file: string): string | undefined {
  const codeIn = (map: Map<unknown, unknown> | undefined): string | undefined => {
    const entry: unknown = orUndefined(() => Map.prototype.get.call(map, file))
    const code: unknown = isObject(entry) ? Object.getOwnPropertyDescriptor(entry, 'code')?.value : undefined
    return typeof code === 'string' ? code : undefined
  }
  transformed ??= inspector()
    .instancesOf(mainGlobal.Map)
    .find(map => codeIn(map) !== undefined)
  return codeIn(transformed)
}

/**
 * Whether a module got a mock for an import, or the test has put a spy on one of the exports.
 * @param url The importer, which has loaded the dependency for certain.
 */
export function isMockedInJest(url: string, { specifier, isRequired }: Dependency): boolean {
  // After `jest.resetModules()`, require() would run modules again.
  if (!isJest || cache[fileURLToPath(url)] === undefined) return false
  const require = createRequire(url)
  const actual = orUndefined((): { exports: unknown } | undefined => {
    if (isBuiltin(specifier)) return { exports: process.getBuiltinModule(specifier) }
    return cache[isRequired ? require.resolve(specifier) : fileURLToPath(import.meta.resolve(specifier, url))]
  })
  // Jest does not load a module for which a factory stands in.
  if (actual === undefined) return true
  return (isRequired && require(specifier) !== actual.exports) || hasMock(actual.exports)
}

function hasMock(exports: unknown): boolean {
  return Object.values(Object.getOwnPropertyDescriptors(Object(exports))).some(({ value }) => isMock(value))
}
