import { badContent } from '../../../../base/content/bad-content.ts'
import type { ColumnMapping } from '../../../plan/fragment.ts'

/**
 * Finds a field of a Delta table among the names at its level in a file. Undefined if the file lacks it.
 * @param field Its path in the table's schema, as in `ColumnMapping`.
 */
export type StoredName = (field: readonly string[], names: readonly string[]) => string | undefined

/** @param elements The schema of the file at `path`. @throws BAD_CONTENT */
export function storedNames(
  path: string,
  elements: readonly { name: string; field_id?: number | undefined }[],
  mapping: ColumnMapping | undefined,
): StoredName {
  const byId = new Map(elements.map(({ name, field_id: id }) => [id, name]))
  byId.delete(undefined)
  if (byId.size === 0 && Object.values(mapping ?? {}).some(key => typeof key === 'number'))
    throw badContent(path, 'it has no field ids, by which its Delta table maps columns')
  // A wide file is asked for each of its columns, with the same list.
  const sets = new WeakMap<readonly string[], Set<string>>()
  return (field, names) => {
    // A mapped field is never found by its logical name, which a dropped column may have had.
    const key = mapping === undefined ? field.at(-1) : mapping[JSON.stringify(field)]
    const name = typeof key === 'number' ? byId.get(key) : key
    if (name === undefined || sets.getOrInsertComputed(names, () => new Set(names)).has(name)) return name
    // Delta column names are case-insensitive.
    return names.find(each => each.toLowerCase() === name.toLowerCase())
  }
}
