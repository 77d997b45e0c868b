import { generateFunction } from './generated-function.ts'

/**
 * Generates functions that assemble rows from columns. Each shape gets its own literal, and so one hidden class and
 * monomorphic type feedback.
 */

/** Builds `count` rows from columns. */
export type RowBuilder = (columns: readonly ArrayLike<unknown>[], count: number) => unknown[]

/** The cache is cleared at this size. A builder takes only microseconds to regenerate. */
const SHAPES_MAX = 512
const builders = new Map<string, RowBuilder>()

/** @param kinds One letter per column. Each combination gets its own builder. */
export function tupleBuilder(kinds: string): RowBuilder {
  const shape = `tuple ${kinds}`
  return cachedBuilder(shape, () => generate(kinds.length, values => `[${values.join(',')}]`, shape))
}

export function objectBuilder(names: readonly string[], kinds: string): RowBuilder {
  const shape = `object ${kinds} ${JSON.stringify(names)}`
  const property = (value: string, i: number): string => `${propertyName(names[i]!)}:${value}`
  return cachedBuilder(shape, () =>
    generate(names.length, values => `{${values.map(property).join(',')}}`, kinds),
  )
}

function cachedBuilder(shape: string, make: () => RowBuilder): RowBuilder {
  const known = builders.get(shape)
  if (known !== undefined) return known
  if (builders.size >= SHAPES_MAX) builders.clear()
  const made = make()
  builders.set(shape, made)
  return made
}

function generate(arity: number, row: (values: string[]) => string, shape: string): RowBuilder {
  const indices = Array.from({ length: arity }, (_, i) => i)
  const columns = indices.map(i => `const c${i}=columns[${i}];`).join('')
  const literal = row(indices.map(i => `c${i}[i]`))
  const body = `'use strict';${columns}const rows=new Array(count);for(let i=0;i<count;i++)rows[i]=${literal};return rows//${shape}`
  return generateFunction(['columns', 'count'], body, 'rows') as RowBuilder
}

/**
 * `__proto__` needs a computed key to be an ordinary property. Other keys are literal, because computed ones call into
 * the runtime.
 */
function propertyName(name: string): string {
  return name === '__proto__' ? `[${literal(name)}]` : literal(name)
}

/** Writes a string literal that is safe in any script. JSON leaves no quote, backslash or line end unescaped. */
function literal(name: string): string {
  return JSON.stringify(name)
}
