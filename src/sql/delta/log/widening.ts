import { isNumeric, scaleOf } from '../../../rows/types/data-type.ts'
import { wholeDigitsOf, type DeltaScalar } from '../../../rows/types/delta-types.ts'
import { scalarOf, type DeltaType } from './schema.ts'

/** The changes of a column's type that keep its values. */

/**
 * Whether `to` is `from`, or a wider type of the same kind. Its structs may have more fields. DOUBLE counts as wider
 * than all integers and decimals, although it rounds long ones: whoever converts those must check the values.
 */
export function isWidening(from: DeltaType, to: DeltaType): boolean {
  if (typeof from === 'string' || typeof to === 'string')
    return from === to || isWiderScalar(scalarOf(from), scalarOf(to))
  switch (from.type) {
    case 'array':
      return to.type === 'array' && isWidening(from.elementType, to.elementType)
    case 'map':
      return (
        to.type === 'map' && isWidening(from.keyType, to.keyType) && isWidening(from.valueType, to.valueType)
      )
    case 'struct':
      return (
        to.type === 'struct' &&
        from.fields.every(({ name, type }) =>
          to.fields.some(field => field.name === name && isWidening(type, field.type)),
        )
      )
  }
}

function isWiderScalar(from: DeltaScalar | undefined, to: DeltaScalar | undefined): boolean {
  if (from === undefined || to === undefined) return false
  if (!isNumeric(from)) return from.kind === 'date' && to.kind === 'timestamp'
  if (to.kind === 'float') return to.bits === 64
  if (to.kind === 'integer') return from.kind === 'integer' && from.bits <= to.bits
  if (to.kind !== 'decimal' || from.kind === 'float') return false
  return scaleOf(from) <= to.scale && wholeDigitsOf(from) <= wholeDigitsOf(to)
}
