/**
 * Approximate types of generated values. They keep most programs from throwing, and are no model of the optimizer. Any
 * scalar may also be null or undefined.
 */

export type ScalarType = 'number' | 'string' | 'bigint' | 'date' | 'boolean' | 'any'

export type Shape = { isNullable?: boolean } & (
  | { kind: 'scalar'; type: ScalarType }
  | { kind: 'record'; fields: Readonly<Record<string, Shape>> }
  | { kind: 'tuple'; items: readonly Shape[] }
  | { kind: 'list'; item: Shape }
)

export type ShapeOf<Kind extends Shape['kind']> = Extract<Shape, { kind: Kind }>

/** The text of an expression that needs no parentheses, and the shape of its value. For an RDD, that of its elements. */
export interface Term<S extends Shape = Shape> {
  text: string
  shape: S
  /** The last property name, if the expression reads a field. */
  field?: string
}

export const scalar = (type: ScalarType): ShapeOf<'scalar'> => ({ kind: 'scalar', type })
export const record = (fields: Record<string, Shape>): ShapeOf<'record'> => ({ kind: 'record', fields })
export const tuple = (...items: Shape[]): Shape => ({ kind: 'tuple', items })
export const list = (item: Shape): ShapeOf<'list'> => ({ kind: 'list', item })
export const nullable = (shape: Shape): Shape => ({ ...shape, isNullable: true })

export const NUMBER = scalar('number')
export const STRING = scalar('string')
export const ANY = scalar('any')

export function hasKind<Kind extends Shape['kind']>(kind: Kind) {
  return (term: Term): term is Term<ShapeOf<Kind>> => term.shape.kind === kind
}

export function isSameShape(left: Shape, right: Shape): boolean {
  return left === right || (left.kind === right.kind && JSON.stringify(left) === JSON.stringify(right))
}

const isIdentifier = (name: string): boolean => /^[a-z_]\w*$/i.test(name)

/** A name as the key of an object literal or pattern. */
export const propertyKey = (name: string): string => (isIdentifier(name) ? name : literal(name))

export function member({ text, shape }: Term, name: string): string {
  if (isIdentifier(name)) return `${text}${shape.isNullable ? '?.' : '.'}${name}`
  return `${text}${shape.isNullable ? '?.' : ''}[${/^\d+$/.test(name) ? name : literal(name)}]`
}

/** The term, and everything that property accesses reach from it. */
export function paths(term: Term): Term[] {
  const { shape } = term
  const child = (name: string, inner: Shape): Term[] =>
    paths({ text: member(term, name), shape: shape.isNullable ? nullable(inner) : inner, field: name })
  switch (shape.kind) {
    case 'scalar':
      return [term]
    case 'record':
      return [term, ...Object.entries(shape.fields).flatMap(([name, inner]) => child(name, inner))]
    case 'tuple':
      return [term, ...shape.items.flatMap((inner, index) => child(String(index), inner))]
    case 'list':
      return [term, ...child('0', nullable(shape.item))]
  }
}

/** The source text of a value. */
export function literal(value: unknown): string {
  if (typeof value === 'string') return `'${value}'`
  if (typeof value === 'bigint') return value < 0n ? `(${value}n)` : `${value}n`
  if (typeof value === 'number' && (value < 0 || Object.is(value, -0))) return `(-${-value})`
  if (value instanceof Date) return `new Date(${value.getTime()})`
  if (Array.isArray(value)) return `[${value.map(literal).join(', ')}]`
  return String(value)
}
