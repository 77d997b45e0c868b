import { decimalType, type DataType } from '../../rows/types/data-type.ts'
import type { Expression } from './tree.ts'

/** The type of a decimal constant, or of a cast to DECIMAL. */
export function statedDecimal(expression: Expression): DataType | undefined {
  if (expression.class !== 'CONSTANT' && expression.class !== 'CAST') return undefined
  const { type_info: info } = expression.class === 'CAST' ? expression.cast_type : expression.value.type
  const isDecimal = typeof info === 'object' && info !== null && 'width' in info && 'scale' in info
  return isDecimal ? decimalType(Number(info.width), Number(info.scale)) : undefined
}
