import { SourceMap } from 'node:module'
import { basename } from 'node:path'

const INLINE_MAP = /\/\/# sourceMappingURL=data:application\/json;(?:charset=utf-8;)?base64,([\w+/=]+)/g

/**
 * Formats a position as "lib.ts:3", applying the inline source map of tsx or Vite.
 * @param line Zero-based, like the column.
 */
export function placeIn(file: string, text: string, line: number, column: number): string {
  return `${basename(file)}:${(originalLine(text, line, column) ?? line) + 1}`
}

function originalLine(text: string, line: number, column: number): number | undefined {
  const encoded = [...text.matchAll(INLINE_MAP)].at(-1)?.[1]
  if (encoded === undefined) return undefined
  try {
    const entry = new SourceMap(JSON.parse(Buffer.from(encoded, 'base64').toString())).findEntry(line, column)
    return 'originalLine' in entry ? entry.originalLine : undefined
  } catch {
    return undefined
  }
}
