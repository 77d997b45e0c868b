import type { AnyNode } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { memberName } from './simple-syntax.ts'

/**
 * The file that an expression names relative to its module's folder: `new URL('./a.txt', import.meta.url)`,
 * `join(import.meta.dirname, 'a.txt')`, or the same as a sum or a template.
 */
export function dataFileIn(node: AnyNode): string | undefined {
  if (node.type === 'NewExpression') {
    const [name, base] = node.arguments
    const path = name && base && isMeta(base, 'url') ? stringOf(name) : undefined
    if (path === undefined) return undefined
    // Escapes that are not UTF-8, as in `100%de.txt`, name no file.
    return orUndefined(() => decodeURI(path.replaceAll(/%(?![\da-f]{2})/gi, '%25')))
  }
  if (node.type === 'CallExpression') {
    const [folder, ...rest] = node.arguments
    const parts = folder && isFolder(folder) ? rest.map(stringOf) : []
    return parts.length > 0 && parts.every(part => part !== undefined) ? `./${parts.join('/')}` : undefined
  }
  if (node.type === 'BinaryExpression' && isFolder(node.left)) return stringOf(node.right)?.replace(/^/, '.')
  if (node.type !== 'TemplateLiteral' || node.expressions.length !== 1) return undefined
  return isFolder(node.expressions[0]!) ? `.${node.quasis[1]?.value.cooked ?? ''}` : undefined
}

/** The names through which a module learns its own location. */
export const MODULE_PATH = /^(import\.meta|__vite_ssr_import_meta__|__dirname|__filename)$/

/** Recognizes the module's own folder or file. @param members The properties that are read from the node's value. */
export function ownPathIn(
  node: AnyNode,
  members: readonly string[],
): { name: string; isFolder: boolean } | undefined {
  const name = [
    isImportMeta(node) ? 'import.meta' : node.type === 'Identifier' ? node.name : '',
    ...members,
  ].join('.')
  if (!/^(__(dir|file)name|import\.meta\.(dirname|filename|url))$/.test(name)) return undefined
  return { name, isFolder: name.endsWith('dirname') }
}

export function stringOf(node: AnyNode): string | undefined {
  return node.type === 'Literal' && typeof node.value === 'string' ? node.value : undefined
}

function isFolder(node: AnyNode): boolean {
  return isMeta(node, 'dirname') || (node.type === 'Identifier' && node.name === '__dirname')
}

function isMeta(node: AnyNode, member: string): boolean {
  return node.type === 'MemberExpression' && memberName(node) === member && isImportMeta(node.object)
}

function isImportMeta(node: AnyNode): boolean {
  return (
    node.type === 'MetaProperty' || (node.type === 'Identifier' && node.name === '__vite_ssr_import_meta__')
  )
}
