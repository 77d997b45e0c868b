import { generateFunction } from './generated-function.ts'

/**
 * Generates functions that put columns together to rows, with an object or array literal for each shape: so each
 * shape has one hidden class, and type feedback that other shapes do not spoil.
 */

/** Makes rows of columns, which hold `count` values each. */
export type RowBuilder = (columns: readonly ArrayLike<unknown>[], count: number) => unknown[]

/** A thread remembers so many shapes. At the bound it forgets all: a shape is rebuilt in microseconds. */
const SHAPES_MAX = 512
const builders = new Map<string, RowBuilder>()

/**
 * Gives the builder for tuples. @param kinds The kinds of the columns: columns of other types get a builder of their
 * own.
 */
export function tupleBuilder(kinds: string): RowBuilder {
  const shape = `tuple ${kinds}`
  return remembered(shape, () => generate(kinds.length, values => `[${values.join(',')}]`, shape))
}

export function objectBuilder(names: readonly string[], kinds: string): RowBuilder {
  const shape = `object ${kinds} ${JSON.stringify(names)}`
  const property = (value: string, i: number): string => `${propertyName(names[i]!)}:${value}`
  return remembered(shape, () =>
    generate(names.length, values => `{${values.map(property).join(',')}}`, kinds),
  )
}

function remembered(shape: string, make: () => RowBuilder): RowBuilder {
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
 * Writes the name of a property. For `__proto__` that is a computed name, which makes it an ordinary property.
 * Optimised code calls the runtime for each computed name, so all others are plain.
 */
function propertyName(name: string): string {
  return name === '__proto__' ? `[${literal(name)}]` : literal(name)
}

/** Writes a string literal that is safe in any script. JSON leaves no quote, backslash or line end unescaped. */
function literal(name: string): string {
  return JSON.stringify(name)
}
