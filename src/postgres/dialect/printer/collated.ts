import { collationKey } from '../../../sql/serving.ts'
import { refuse } from '../refusal.ts'
import { isOf } from '../rules/rule.ts'
import { unpadded } from '../rules/text/strings.ts'
import type { Node } from '../tree/nodes.ts'
import { isArray, itemShape, Value, type Shape } from '../values/value.ts'
import { mapItems, reusing } from '../values/variables.ts'
import type { Scope } from './scope.ts'

/** Sorts and compares the texts of mirrors in the collations of their sources. Equality needs none, and still skips files. */

const ORDER_OPERATORS = new Set(['<', '<=', '>', '>='])
const BYTES_REMEDY = 'add COLLATE "C" to sort by bytes'

/** As PostgreSQL's `exprCollation`: the OID of an expression's collation, or 0. */
export function collationOf(node: Node): number {
  if ('varcollid' in node) return node.varcollid
  if ('constcollid' in node) return node.constcollid
  if ('paramcollid' in node) return node.paramcollid
  if ('opcollid' in node) return node.opcollid
  if ('funccollid' in node) return node.funccollid
  if ('resultcollid' in node) return node.resultcollid
  if ('collOid' in node) return node.collOid
  if ('casecollid' in node) return node.casecollid
  if ('coalescecollid' in node) return node.coalescecollid
  if ('minmaxcollid' in node) return node.minmaxcollid
  if ('array_collid' in node) return node.array_collid
  if ('refcollid' in node) return node.refcollid
  if ('aggcollid' in node) return node.aggcollid
  if ('wincollid' in node) return node.wincollid
  const inner = node.node === 'SUBLINK' ? node.subselect.targetList[0]?.expr : undefined
  const source = node.node === 'JSONCONSTRUCTOREXPR' ? node.coercion : inner
  return source === undefined ? 0 : collationOf(source)
}

/** A value whose bytes sort as the given one does in a collation. Undefined if the value itself does. */
export function collatedKey(value: Value, oid: number, scope: Scope): Value | undefined {
  const { collations } = scope.statement
  if (collations.size === 0 || !hasText(value.shape)) return undefined
  if ((isArray(value) ? itemShape(value.shape) : value.shape).fields)
    refuse('sorting by a row with text, in a query of a mirror', 'sort by its fields')
  if (oid === 0) refuse('comparing texts of different collations', BYTES_REMEDY)
  const collation = collations.get(oid)
  if (collation === undefined) return undefined
  const { locale, order } = collation
  if (order === undefined)
    refuse(
      `sorting by the source's collation ${locale}`,
      `${BYTES_REMEDY}, or refresh the mirror with sourceTypes: false`,
    )
  const keySql = (text: Value): string =>
    reusing([text], each => collationKey(String(unpadded(each)), locale, order))
  const key = isArray(value)
    ? mapItems(value, item => new Value(keySql(item), 'text'))
    : new Value(keySql(value), 'text')
  return new Value(key.sql, key.shape, { isVolatile: value.facts.isVolatile === true })
}

/** What an operator must get in order to compare in a collation. */
export function collatedOperands(
  operator: string,
  operands: readonly Value[],
  oid: number,
  scope: Scope,
): readonly Value[] {
  return ORDER_OPERATORS.has(operator)
    ? operands.map(each => collatedKey(each, oid, scope) ?? each)
    : operands
}

/**
 * Applies a function that returns some of its texts by their order. A key ends with NUL and its text.
 *
 *   min(name)  →  split_part(min(‹key of name›), chr(0), -1)
 */
export function pickCollated(
  args: readonly Value[],
  oid: number,
  scope: Scope,
  pick: (args: readonly Value[]) => Value,
): Value {
  const text = args.find(({ shape }) => hasText(shape))
  if (text === undefined || collatedKey(text, oid, scope) === undefined) return pick(args)
  // The key of a char(n) lacks the padding, which the result must have.
  const withKey = (each: Value): Value =>
    each.type === 'bpchar'
      ? new Value(
          reusing([each], padded => `(${collatedKey(padded, oid, scope)!} || chr(0) || ${padded})`),
          'text',
        )
      : (collatedKey(each, oid, scope) ?? each)
  const picked = pick(args.map(withKey))
  const { type } = isArray(text) ? itemShape(text.shape) : text.shape
  const width = args.every(({ shape }) => shape.width === text.shape.width) ? text.shape.width : undefined
  const withoutKey = (key: Value): Value =>
    new Value(`split_part(${key}, chr(0), -1)`, { type, scale: 0, width })
  if (isArray(picked)) return mapItems(picked, withoutKey)
  return withoutKey(picked)
}

function hasText(shape: Shape): boolean {
  if (isArray(shape)) return hasText(itemShape(shape))
  return shape.fields?.some(field => hasText(field.shape)) ?? (shape.type === 'bpchar' || isOf('text', shape))
}
