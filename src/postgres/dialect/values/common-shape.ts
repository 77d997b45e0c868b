import { isDeepStrictEqual } from 'node:util'
import { refuse } from '../refusal.ts'
import { lengthened } from './long-numerics.ts'
import { doubleOf, fixed, numericConstant } from './numerics.ts'
import {
  arrayShape,
  cast,
  FLOATING,
  isArray,
  isCollated,
  itemShape,
  nullOf,
  Value,
  type Shape,
} from './value.ts'
import { mapItems } from './variables.ts'

/** Gives the branches of CASE, UNION and the like one scale. DuckDB's own choice can drop decimals. */

/** @param values Of one type. */
export function commonShape(values: readonly Value[]): Shape {
  const shapes = values.filter(({ facts }) => !facts.isNull).map(({ shape }) => shape)
  const first = shapes[0] ?? values[0]!.shape
  if (shapes.some(({ fields }) => !isDeepStrictEqual(normalFields(fields), normalFields(first.fields))))
    refuse('mixing records of different fields')
  const scale = shapes.reduce((widest, each) => Math.max(widest, each.scale), first.scale)
  return {
    ...(shapes.find(isCollated) ?? first),
    scale,
    isLong: scale !== FLOATING && shapes.some(each => each.isLong),
    isPadded: shapes.some(each => each.isPadded),
    hasVaryingScale: shapes.some(each => each.hasVaryingScale === true || each.scale !== first.scale),
    width: shapes.every(({ width }) => width === first.width) ? first.width : undefined,
    hasRoundingError: shapes.some(each => each.hasRoundingError),
  }
}

/** A trait that is false is the same as an absent one. */
function normalFields(fields: Shape['fields']): unknown {
  return fields?.map(({ name, shape }) => {
    const traits = Object.entries({ ...shape, fields: normalFields(shape.fields) })
    return { name, shape: Object.fromEntries(traits.filter(([, trait]) => Boolean(trait))) }
  })
}

export function withShape(value: Value, shape: Shape): Value {
  const { isNull, constant, isVolatile = false } = value.facts
  if (isNull) return nullOf(shape)
  if (value.shape.isLong || shape.isLong) return new Value(withForm(value, shape).sql, shape, { isVolatile })
  if (value.shape.scale === shape.scale) return new Value(value.sql, shape, value.facts)
  // A narrow constant keeps the other branches in 64 bits.
  const isNarrow = constant !== undefined && shape.scale !== FLOATING
  return new Value(isNarrow ? numericConstant(constant, shape.scale).sql : cast(value, shape), shape, {
    constant,
    isVolatile,
  })
}

/** DuckDB's cast from or to a long numeric would not move the point. */
function withForm(value: Value, shape: Shape): Value {
  if (isArray(value)) return mapItems(value, item => withForm(item, itemShape(shape)))
  if (shape.isLong) return lengthened(value, shape.scale)
  return shape.scale === FLOATING ? doubleOf(value) : fixed(value, shape.scale)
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
