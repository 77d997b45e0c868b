import { TIMESTAMPTZ } from '../../duckdb/instants.ts'

/** The types whose values a file can write in several notations, grouped by how they are verified. */
type TypeFamily = 'integer' | 'fraction' | 'time'

const INTEGERS = ['TINYINT', 'SMALLINT', 'INTEGER', 'BIGINT', 'HUGEINT'].flatMap(type => [type, `U${type}`])

/** @param type As DESCRIBE spells it. */
export function typeFamily(type: string): TypeFamily | undefined {
  if (INTEGERS.includes(type)) return 'integer'
  if (type === 'DATE' || type === 'TIMESTAMP' || type === TIMESTAMPTZ) return 'time'
  const isDecimal = type.startsWith('DECIMAL(') && type.endsWith(')')
  return isDecimal || type === 'FLOAT' || type === 'DOUBLE' ? 'fraction' : undefined
}
