import { isInstant, isScalar, type DataType } from '../../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { asText, forTimeCast } from '../compiler/conversions.ts'
import type { CallNode } from '../compiler/expression-tree.ts'
import { fromText, outlineOf, plainCast, type Casting, type CastKeyword } from '../compiler/from-text.ts'
import { castRational } from '../exact/rounding.ts'
import { withLeaves, type Step } from '../tree/leaves.ts'
import { castShape } from '../tree/shape.ts'
import type { Sql, Term } from '../tree/sql.ts'
import { checkArgument } from './arguments.ts'
import type { Method, Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

export const CAST_METHODS = { cast: casting('CAST'), tryCast: casting('TRY_CAST') } satisfies Methods

function casting(cast: CastKeyword): Method {
  return (name, self, given) => {
    const type = typeArgument(name, given)
    const render: CallNode['render'] = ([value], { isZoned }) => castTo(value!, type, cast, isZoned)
    return callNode(name, [nodeOf(self)], render, { isCondition: type.kind === 'boolean' })
  }
}

export function typeArgument(method: string, given: unknown): DataType {
  checkArgument(typeof given === 'string', method, "an SQL type such as 'INTEGER'", given)
  return parseDeclaredType(`${method}()`, given)
}

function castTo(value: Term, type: DataType, cast: CastKeyword, isZoned: boolean): Term {
  const shape = castShape(type)
  if (shape === 'text') return { sql: asText(value), shape }
  const how: Casting = { way: 'cast', cast, isZoned }
  const convert = (from: Sql): Sql => plainCast(from, type, how)
  if (value.shape === 'rational' && (type.kind === 'decimal' || type.kind === 'integer'))
    return { sql: castRational(value, type.kind === 'decimal' ? type.scale : 0, convert), shape }
  return { sql: convert(withTextsParsed(value, type, how) ?? value.sql), shape }
}

/** Converts those texts and times of a value for which a plain cast would not do. Undefined if it has none. */
function withTextsParsed(value: Term, type: DataType, how: Casting): Sql | undefined {
  return withLeaves(value, (leaf, path) => {
    const to = path.reduce(partOf, type)
    if (leaf.shape === 'nanoseconds' && to !== undefined) return forTimeCast(leaf, to).sql
    if (leaf.shape !== 'text' || to === undefined) return undefined
    if (isScalar(to)) return fromText(leaf.sql, to, how)
    const outline = outlineOf(to)
    const opened = { sql: fromText(leaf.sql, outline, how)!, shape: castShape(outline) }
    return withTextsParsed(opened, to, how) ?? opened.sql
  })
}

function partOf(type: DataType | undefined, step: Step): DataType | undefined {
  if (type?.kind === 'list') return type.item
  if (type?.kind === 'map') return step === 'key' ? type.key : type.value
  if (type?.kind !== 'struct' || typeof step === 'string') return undefined
  return type.fields.find(({ name }) => folded(name) === folded(step.field))?.type
}

/** The conversion of the option `schema`. It is a cast, except that instants that are declared as TIMESTAMP stay instants. */
export function declaredCast(column: unknown, name: string, declared: string): CallNode {
  const type = parseDeclaredType(name, declared)
  return callNode('cast', [nodeOf(column)], (terms, { isZoned }) => {
    const value = terms[0]!
    const cast = castTo(value, type, 'CAST', isZoned)
    if (!isInstant(type) || value.shape !== 'instant') return cast
    return isZoned ? value : { ...cast, shape: 'instant' }
  })
}
