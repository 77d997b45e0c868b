import type { SourceColumn } from '../../../sql/serving.ts'
import { cast, Value } from './value.ts'

/**
 * A mirror stores a plain `numeric`, and one whose precision DuckDB lacks, with a scale that its source does not have.
 * This gives such a column its source's scale if there is one, and otherwise marks its final zeros as padding.
 * @param stored A column of numerics, or of arrays of them, as the table has it.
 */
export function sourceNumeric(stored: Value, { modifier, isArray }: SourceColumn): Value {
  const scale = declaredScale(modifier)
  if (scale === stored.shape.scale) return stored
  if (scale === undefined || scale > stored.shape.scale)
    return new Value(stored.sql, { ...stored.shape, hasVaryingScale: true, isPadded: true }, stored.facts)
  const shape = { ...stored.shape, scale }
  return new Value(cast(stored, shape), shape, { uncast: isArray ? undefined : stored.sql })
}

/** After an offset of 4, a modifier has the scale in its lowest 11 bits, with a sign. A negative scale shows no decimals. */
function declaredScale(modifier: number): number | undefined {
  return modifier === -1 ? undefined : Math.max(0, (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400)
}
