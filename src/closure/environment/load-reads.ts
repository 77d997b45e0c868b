import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { orUndefined } from '../../base/fallbacks.ts'
import { inspector } from '../function-inspector.ts'
import { findPackage, packagesOf, realPath } from '../packages/package-files.ts'
import { ModuleSyntax } from '../syntax/module-syntax.ts'
import { isExemptVariable } from './exempt-variables.ts'

/**
 * A worker loads packages within a task, where their reads of `process.env` are observed. Local tasks use packages that
 * the program has loaded before. So their source must show what they read at the top level, or through a reference to
 * `process.env` that they took there.
 */

interface PackageFile {
  text: string
  /** The variables that it reads, once it has been parsed. */
  names?: ReadonlySet<string>
}

/** By the folder of a package: its loaded files and those of its dependencies, and the answers so far. */
const packages = new Map<string, { files: PackageFile[]; isRead: Map<string, boolean> }>()
/** Empty for a file that does not mention the environment. */
const files = new Map<string, PackageFile[]>()
const require = createRequire(import.meta.url)

/** The variables of this process that a package or one of its dependencies has read while loading. */
export function readWhileLoading(root: string): string[] {
  const known = packages.getOrInsertComputed(root, () => ({ files: filesOf(root), isRead: new Map() }))
  if (known.files.length === 0) return []
  const isRead = (name: string): boolean =>
    !isExemptVariable(name) &&
    known.files.some(file => hasWord(file.text, name) && (file.names ??= namesIn(file.text)).has(name))
  return Object.keys(process.env).filter(name => known.isRead.getOrInsertComputed(name, () => isRead(name)))
}

function filesOf(root: string): PackageFile[] {
  const roots = new Set([root])
  for (const each of roots) {
    for (const name of dependencyNames(each)) {
      const found = findPackage(name, each)
      if (found !== undefined) roots.add(realPath(found.root))
    }
  }
  // V8 forgets a CommonJS module that has no live functions.
  const loaded = new Set([...Object.keys(require.cache), ...inspector().loadedFiles()])
  return [...loaded]
    .filter(file => /\.[cm]?js$/.test(file) && roots.has(packagesOf(file).at(-1)?.root ?? ''))
    .flatMap(file => files.getOrInsertComputed(file, () => fileAt(file)))
}

function dependencyNames(root: string): string[] {
  const read = (): string[] =>
    Object.keys(JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).dependencies)
  return orUndefined(read) ?? []
}

function fileAt(file: string): PackageFile[] {
  const text = orUndefined(() => readFileSync(file, 'utf8')) ?? ''
  return text.includes('process') && /\benv\b/.test(text) ? [{ text }] : []
}

/** Only a file that contains the name is worth parsing. */
function hasWord(text: string, name: string): boolean {
  return text.includes(name) && new RegExp(`\\b${name.replaceAll(/\W/g, '.')}\\b`).test(text)
}

function namesIn(text: string): Set<string> {
  const { mentions, imports, variables } = new ModuleSyntax(text)
  const names = new Set<string>()
  for (const { name, members, depth, isChanged } of mentions) {
    const imported = imports.get(name)
    const alias = variables.get(name)?.alias
    const held = /^(node:)?process$/.test(imported?.specifier ?? '')
      ? ['process', ...(imported?.path ?? [])]
      : [alias?.name ?? name, ...(alias?.members ?? [])]
    const path = [...held, ...members].filter(part => !/^(global|globalThis|default)$/.test(part))
    const [holder, env, variable] = path
    if (holder !== 'process' || env !== 'env' || variable === undefined || isChanged) continue
    if (depth === 0 || held.includes('env')) names.add(variable)
  }
  return names
}
