import { targetOf } from './own-modules.ts'
import { resolveInVite } from './vitest-modules.ts'

const VITE_IMPORT = /__vite_ssr_dynamic_import__\((?:(["'])(.*?)\1)?/g

/**
 * Reverts Vite's rewriting of `import('package')` in a function's source.
 * @param folders Receives the folder of each such package under its real name, which may differ from the program's
 * alias.
 */
export function withNativeImports(text: string, folders: Map<string, string>): string {
  if (!text.includes('__vite_ssr_dynamic_import__')) return text
  return text.replaceAll(VITE_IMPORT, (_, _quote, specifier: string | undefined) => {
    if (specifier === undefined) return 'import('
    const url = resolveInVite(specifier)
    const target = url === undefined ? undefined : targetOf(url)
    if (target?.kind !== 'package')
      return `import(${JSON.stringify(target === undefined ? specifier : `.${specifier}`)}`
    const { package: name, subpath, place } = target.name
    if (place !== undefined) folders.set(name, place.root)
    return `import(${JSON.stringify(name + subpath.slice(1))}`
  })
}
