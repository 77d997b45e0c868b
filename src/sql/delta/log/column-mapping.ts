import { badContent } from '../../../base/content/bad-content.ts'
import type { ColumnMapping } from '../../../rdd/plan/fragment.ts'
import type { Metadata } from './actions.ts'
import { unsupported } from './features.ts'
import { fieldsByPath, fieldsOf, type Field } from './schema.ts'

/** The columns of a table. With column mapping, its files know them by a physical name or an id. @throws BAD_CONTENT */
export function mappedFields(
  table: string,
  metadata: Metadata,
): { fields: Field[]; mapping?: ColumnMapping } {
  const fields = fieldsOf(table, metadata.schemaString)
  const mode = metadata.configuration['delta.columnMapping.mode']?.toLowerCase() ?? 'none'
  if (mode === 'none') return { fields }
  if (mode !== 'name' && mode !== 'id') throw unsupported(table, `the feature columnMapping (mode ${mode})`)
  const mapping: ColumnMapping = {}
  for (const [path, field] of fieldsByPath({ type: 'struct', fields })) {
    const { 'delta.columnMapping.physicalName': name, 'delta.columnMapping.id': id } = field.metadata
    if (typeof name !== 'string' || typeof id !== 'number')
      throw badContent(table, `its columnMapping lacks the physical name or id of column "${path.join('.')}"`)
    field.physicalName = name
    mapping[JSON.stringify(path)] = mode === 'id' ? id : name
  }
  return { fields, mapping }
}
