import { isInstant, isScalar, type DataType } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { postgresText } from '../../values/text-sql.ts'
import { postgresType, SCALARS } from '../../values/types.ts'
import { cast, Value } from './value.ts'
import { mapItems } from './variables.ts'

/** A column of a table or view, as a value of the type that the catalog shows for it. */
export function columnValue(column: string, type: DataType): Value {
  const { name } = postgresType(type)
  if (type.kind === 'list' && isScalar(type.item))
    return mapItems(new Value(column, `_${name}`), item => columnValue(item.sql, type.item))
  if (type.kind === 'decimal') return new Value(column, { type: name, scale: type.scale })
  if (name === 'json') return new Value(cast(postgresText(column, type), name), name)
  if (sqlName(type) === SCALARS[name].sql) return new Value(column, name)
  const keepsOrder = type.kind === 'integer' || isInstant(type)
  return new Value(cast(column, name), name, { uncast: keepsOrder ? column : undefined })
}
