import { isDeepStrictEqual } from 'node:util'
import { refuse } from '../refusal.ts'
import { numericConstant } from './numerics.ts'
import { arrayShape, cast, FLOATING, itemShape, nullOf, Value, type Shape } from './value.ts'

/** Gives the branches of CASE, UNION and the like one scale. DuckDB's own choice can drop decimals. */

/** @param values Of one type. */
export function commonShape(values: readonly Value[]): Shape {
  const shapes = values.filter(({ facts }) => !facts.isNull).map(({ shape }) => shape)
  const first = shapes[0] ?? values[0]!.shape
  if (shapes.some(({ fields }) => !isDeepStrictEqual(fields, first.fields)))
    refuse('mixing records of different fields')
  return {
    ...first,
    scale: shapes.reduce((widest, { scale }) => Math.max(widest, scale), first.scale),
    hasVaryingScale: shapes.some(each => each.hasVaryingScale === true || each.scale !== first.scale),
    hasRoundingError: shapes.some(each => each.hasRoundingError),
  }
}

export function withShape(value: Value, shape: Shape): Value {
  const { isNull, constant, isVolatile = false } = value.facts
  if (isNull) return nullOf(shape)
  if (value.shape.scale === shape.scale) return new Value(value.sql, shape, value.facts)
  // A narrow constant keeps the other branches in 64 bits.
  const isNarrow = constant !== undefined && shape.scale !== FLOATING
  return new Value(isNarrow ? numericConstant(constant, shape.scale).sql : cast(value, shape), shape, {
    constant,
    isVolatile,
  })
}

export function unified(values: readonly Value[]): Value[] {
  const shape = commonShape(values)
  return values.map(each => withShape(each, shape))
}

/** @param type That of the array. */
export function arrayOf(items: readonly Value[], type: string): Value {
  const shape = items.length === 0 ? { type, scale: 0 } : arrayShape(commonShape(items))
  const list = items.map(each => withShape(each, itemShape(shape))).join(', ')
  return new Value(cast(`[${list}]`, shape), shape, { items })
}
