import { containsKind, isScalar, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { tablesIn, type Query } from '../../parser/tree.ts'
import type { QueryCatalog } from '../planner-context.ts'
import { ELEMENTS, FieldUses, type FieldPath, type Usage } from './field-uses.ts'
import { WholeRows } from './whole-rows.ts'

/**
 * Nested column pruning: removes the struct fields that a query cannot observe from the types of its Parquet tables.
 * Estimates, scans and shuffles all follow from those types.
 *
 *   SELECT address.city FROM t
 *
 *   tasks run the same SQL, but read `address` as STRUCT(city VARCHAR), not as STRUCT(street VARCHAR, city VARCHAR)
 *
 * @param schemas The columns with which the binder knows each table.
 */
export async function pruneFields(
  query: Query,
  schemas: ReadonlyMap<string, readonly TypedColumn[]>,
  { relations }: QueryCatalog,
  binder: Binder,
): Promise<void> {
  if (!relations.values().some(each => each.kind === 'stored' && each.pruning !== undefined)) return
  const wholeRows = new WholeRows(query)
  const uses = new FieldUses(query, wholeRows)
  for (const [table, references] of Map.groupBy(tablesIn(query), each => each.table_name)) {
    const relation = relations.get(table)
    if (relation?.kind !== 'stored') continue
    // A star or a position may use a column without naming it.
    if (references.some(each => wholeRows.has(each))) continue
    const { pruning } = relation
    if (pruning === undefined) continue
    const pruned = (column: TypedColumn): TypedColumn => {
      const usageAt = (path: FieldPath): Usage => uses.usageOf(column.name, path)
      return pruning.columns.has(column.name)
        ? { ...column, type: usedType(column.type, [], usageAt) }
        : column
    }
    const columns = relation.columns.map(pruned)
    if (columns.every(({ type }, at) => isSameType(type, relation.columns[at]!.type))) continue
    relations.set(table, { ...relation, columns, ...pruning.leafSizes.of(columns) })
    await binder.redeclare(table, schemas.get(table)!.map(pruned))
  }
}

function usedType(type: DataType, path: FieldPath, usageAt: (path: FieldPath) => Usage): DataType {
  if (type.kind === 'list') return { ...type, item: usedType(type.item, [...path, ELEMENTS], usageAt) }
  if (type.kind !== 'struct' || usageAt(path) === 'whole') return type
  const pathOf = ({ name }: TypedColumn): FieldPath => [...path, folded(name)]
  const used = type.fields.filter(field => usageAt(pathOf(field)) !== 'none')
  // Any one leaf tells where the struct is NULL, and how long the lists around it are.
  const kept = used.length > 0 ? used : type.fields.toSorted((a, b) => sizeRank(a) - sizeRank(b)).slice(0, 1)
  return {
    ...type,
    fields: kept.map(field => ({ ...field, type: usedType(field.type, pathOf(field), usageAt) })),
  }
}

/** Ranks fields by their probable size. */
function sizeRank({ type }: TypedColumn): number {
  return Number(!isScalar(type)) + Number(containsKind(type, 'text', 'json', 'blob', 'list', 'map'))
}
