import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { asNested } from '../compiler/conversions.ts'
import type { CallNode } from '../compiler/expression-tree.ts'
import { reusing } from '../tree/lambdas.ts'
import { itemShape } from '../tree/shape.ts'
import { fieldOf, NULL, separated, sql, structOf, type Term } from '../tree/sql.ts'
import { checkArgument, wholeNumber } from './arguments.ts'
import { alternatives } from './choices.ts'
import { method, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

/** Builds lists and structs, and reads their parts. */

export const NESTED_METHODS = {
  at: method(elementAt),
  field(name, self, field) {
    checkArgument(typeof field === 'string', name, 'the name of a field', field)
    return method(struct => structField(struct, field))(name, self)
  },
} satisfies Methods

function elementAt(container: Term, key: Term): Term {
  if (container.shape === 'null') return NULL
  const shape = itemShape(container.shape)
  const isMap = typeof container.shape === 'object' && 'key' in container.shape
  if (isMap) return { sql: sql`map_extract_value(${container}, ${key})`, shape }
  const position = reusing(wholeNumber('at', key), index => sql`if(${index} < 0, ${index}, ${index} + 1)`)
  return { sql: sql`list_extract(${container}, CAST(${position} AS BIGINT))`, shape }
}

function structField(struct: Term, name: string): Term {
  const { shape } = struct
  if (shape === 'null') return NULL
  const fields = typeof shape === 'object' && 'fields' in shape ? shape.fields : undefined
  if (fields?.has(name) === false)
    throw sqlInvalid(`the struct has no field "${name}", only ${[...fields.keys()].join(', ')}`)
  return { sql: fieldOf(struct, name), shape: fields?.get(name) ?? 'other' }
}

export function structNode(given: Readonly<Record<string, unknown>>): CallNode {
  const names = Object.keys(given ?? {})
  checkArgument(typeof given === 'object' && names.length > 0, 'struct', 'an object with fields', given)
  const render = (terms: readonly Term[]): Term => {
    const fields = terms.map((term, at) => [names[at]!, asNested(term)] as const)
    const shapes = new Map(fields.map(([name, { shape }]) => [name, shape]))
    return { sql: structOf(fields), shape: { fields: shapes } }
  }
  return callNode('struct', Object.values(given).map(nodeOf), render, { passesValues: true })
}

export function arrayNode(elements: readonly unknown[]): CallNode {
  const render: CallNode['render'] = (terms, context) =>
    listOf(alternatives('array', terms, context).map(asNested))
  return callNode('array', elements.map(nodeOf), render, { passesValues: true })
}

/** @param elements At least one, all of one shape. */
export function listOf(elements: readonly Term[]): Term {
  return { sql: sql`list_value(${separated(elements)})`, shape: { item: elements[0]!.shape } }
}
