import { containsKind, containsType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { withType } from '../../delta/write/file-text.ts'
import { isMixedJson, type ColumnOrigins } from '../../duckdb/values/file-values.ts'

/** The warnings for a save as JSON, in which numbers and booleans that were read as text get quotes. */
export function mixedJsonWarnings(columns: readonly TypedColumn[], { values }: ColumnOrigins): string[] {
  return columns.flatMap(({ name, type }, at) => {
    const sources = (values[at] ?? []).flatMap(value => withType(value) ?? [])
    const mixed = sources.find(source => containsType(source.type, isMixedJson))
    if (mixed === undefined || !containsKind(type, 'text')) return []
    return (
      `column "${name}" comes from JSON strings with numbers or booleans among them, and all are saved as strings: to keep their ` +
      `kinds, declare these values of "${mixed.column.name}" as 'JSON' in the reader's option schema. 'VARCHAR' saves strings without this warning`
    )
  })
}
