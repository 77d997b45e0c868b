import { globSync, readFileSync } from 'node:fs'
import { findPackageJSON, isBuiltin } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { orUndefined } from '../../base/fallbacks.ts'

const OWN_SOURCES = fileURLToPath(new URL('../../', import.meta.url))
const REEXPORT = /\bexport\s[^;'"]*?\bfrom\s*['"](\.[^'"]*)['"]/g

/**
 * Whether a name that a module lacks at run time is one of its types. People import types without `type`, as TypeScript allows.
 * This searches the text of sources and declaration files, and runs only when the import would else fail.
 */
export function exportsType(specifier: string, name: string): boolean {
  const word = `${RegExp.escape(name)}(?![\\w$])`
  const declaration = new RegExp(
    name === 'default'
      ? String.raw`\bexport\s+default\s+interface\b`
      : String.raw`\b(?:interface|namespace)\s+${word}\s*(?:[<{]|extends\b)|\btype\s+(?:\w+\s+as\s+)?${word}\s*[<=,}]|\bexport\s+type\s*\{[^}]*\b${word}`,
  )
  const files = new Set(typeFilesOf(specifier))
  for (const file of files) {
    const text = textOf(file)
    if (declaration.test(text)) return true
    for (const [, path = ''] of text.matchAll(REEXPORT)) files.add(resolve(dirname(file), path))
  }
  return false
}

function typeFilesOf(specifier: string): string[] {
  if (specifier === 'shoal') return filesIn(OWN_SOURCES, '**/*.ts')
  if (/^(?:[./]|file:)/.test(specifier)) {
    const path = fileURLToPath(new URL(specifier, pathToFileURL('./')))
    return [path, path.replace(/\.([cm]?)js$/, '.d.$1ts')]
  }
  if (isBuiltin(specifier)) return filesOfPackage('@types/node', `${specifier.replace('node:', '')}.d.ts`)
  const typings = `@types/${specifier.replace(/^@([^/]+)\//, '$1__')}`
  return [specifier, typings].flatMap(each => filesOfPackage(each, '**/*.d.{ts,mts,cts}'))
}

function filesOfPackage(specifier: string, pattern: string): string[] {
  try {
    const manifest = findPackageJSON(specifier, pathToFileURL('./'))
    return manifest === undefined ? [] : filesIn(dirname(manifest), pattern)
  } catch {
    return []
  }
}

function filesIn(cwd: string, pattern: string): string[] {
  return globSync(pattern, { cwd, exclude: ['**/node_modules'] }).map(file => join(cwd, file))
}

function textOf(file: string): string {
  return orUndefined(() => readFileSync(file, 'utf8')) ?? ''
}
