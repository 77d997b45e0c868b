import { LRUCache } from 'lru-cache'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { Shape } from './slots.ts'
import { SplitText, TextShape, type ParsedText } from './text-shape.ts'

/**
 * What DuckDB has answered about the shapes of earlier queries. Each of its calls costs about as much as a small query.
 * Queries have one *shape* if they differ only in constants that decide no type, as `WHERE id = 1` and `WHERE id = 2` do.
 * The answers depend only on their keys, so they are valid for all meshes, users and versions of tables.
 */

/** The shape of a longer text is not kept. */
const TEXT_CHARS_MAX = 20_000

const byKey = (_: unknown, key: string): number => key.length + 1
/** By `SplitText.key`. */
const parsed = new LRUCache<string, TextShape>({ maxSize: 200_000, sizeCalculation: byKey })
/** By `Shape.key`. A tree's key has about twenty characters for each of its text. */
const printed = new LRUCache<string, TextShape>({ maxSize: 4_000_000, sizeCalculation: byKey })

/** The columns of a query, by its shape, its tables and its settings. */
export const described = new LRUCache<string, TypedColumn[]>({ maxSize: 4_000_000, sizeCalculation: byKey })

/** Parses a text of a known shape without DuckDB. */
export function parsedByShape(sql: string): ParsedText | undefined {
  if (sql.length > TEXT_CHARS_MAX) return undefined
  const text = new SplitText(sql)
  return parsed.get(text.key)?.parse(text)
}

/** Prints a tree of a known shape without DuckDB. */
export function printedByShape({ key, values }: Shape): string | undefined {
  return printed.get(key)?.print(values)
}

/** @param printedFrom The shape of the tree that DuckDB has printed as this text, if the text parses to that tree again. */
export function keepShape(sql: string, result: ParsedText, printedFrom?: Shape): void {
  if (sql.length > TEXT_CHARS_MAX) return
  const text = new SplitText(sql)
  const shape = new TextShape(text, result)
  parsed.set(text.key, shape)
  if (printedFrom !== undefined) printed.set(printedFrom.key, shape)
}
