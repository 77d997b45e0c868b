import type { SchemaTree } from 'hyparquet'

/**
 * The field that holds the items of a LIST, or undefined for another field. Older writers make the repeated field the item
 * itself. Parquet's rules for backward compatibility tell it from a mere wrapper by its fields and its name.
 */
export function listItem({ element, children }: SchemaTree): SchemaTree | undefined {
  const [repeated] = children
  const isList = element.converted_type === 'LIST' || element.logical_type?.type === 'LIST'
  if (!isList || children.length > 1 || repeated?.element.repetition_type !== 'REPEATED') return undefined
  const [inner] = repeated.children
  const isWrapper =
    repeated.children.length === 1 &&
    inner?.element.repetition_type !== 'REPEATED' &&
    !['array', `${element.name}_tuple`].includes(repeated.element.name)
  return isWrapper ? inner : repeated
}
