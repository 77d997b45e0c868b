import type { Draft } from './draft.ts'
import { ANY, hasKind, literal, member, paths, propertyKey } from './shapes.ts'
import type { Shape, ShapeOf, Term } from './shapes.ts'

/** Names that rows lack or inherit. */
const ODD_FIELDS = ['missing', 'length', '0', 'Key', 'undefined', 'ID']

/** Beyond this nesting, the grammar produces only variables, fields and constants. */
const DEPTH_MAX = 3

/** The variables that a generated expression can use. */
export class Scope {
  readonly draft: Draft
  /** The variables, and what property accesses reach from them. */
  readonly terms: readonly Term[]
  readonly #depth: number

  constructor(draft: Draft, terms: readonly Term[] = [], depth = 0) {
    this.draft = draft
    this.terms = terms
    this.#depth = depth
  }

  /** Scales the weights of productions that contain further expressions. */
  get growth(): number {
    return Math.max(0, 1 - this.#depth / DEPTH_MAX)
  }

  /** The weight of unusual productions. */
  get odd(): number {
    return this.growth * this.draft.oddness
  }

  get deeper(): Scope {
    return new Scope(this.draft, this.terms, this.#depth + 1)
  }

  /** Adds variables. They are listed twice, so that code tends to use what it has just declared. */
  with(...variables: Term[]): Scope {
    const added = variables.flatMap(paths)
    return new Scope(this.draft, [...this.terms, ...added, ...added], this.#depth)
  }

  /** The scope of a helper that is declared outside the current function. */
  get outside(): Scope {
    return new Scope(this.draft, [], this.#depth)
  }

  /** A term of this kind, if there is one. Those that cannot be null, such as whole rows, are preferred. */
  find<Kind extends Shape['kind']>(kind: Kind): Term<ShapeOf<Kind>> | undefined {
    const all = this.terms.filter(hasKind(kind))
    const present = all.filter(({ shape }) => !shape.isNullable)
    const candidates = present.length > 0 && this.draft.chance(0.85) ? present : all
    return candidates.length === 0 ? undefined : this.draft.pick(candidates)
  }

  /** A record that is never null. */
  row(): Term<ShapeOf<'record'>> | undefined {
    const found = this.find('record')
    return found?.shape.isNullable
      ? { text: `(${found.text} ?? {})`, shape: { ...found.shape, isNullable: false } }
      : found
  }

  /** The name of a scalar field, which the record occasionally lacks. */
  fieldOf({ fields }: ShapeOf<'record'>): string {
    const names = Object.keys(fields).filter(name => fields[name]!.kind === 'scalar')
    return this.draft.pick(names.length === 0 || this.draft.chance(0.04) ? ODD_FIELDS : names)
  }

  /** Reads a scalar field of the record. */
  read(row: Term<ShapeOf<'record'>>): Term {
    const field = this.fieldOf(row.shape)
    return { text: member(row, field), shape: row.shape.fields[field] ?? ANY, field }
  }

  /** A parameter or the left side of a declaration, and the variables that it binds. */
  pattern(shape: Shape, destructuring = 0.25): { text: string; variables: Term[] } {
    const { draft } = this
    if (shape.kind === 'tuple' && !shape.isNullable && draft.chance(0.7)) {
      const items = shape.items.map(item => this.pattern(item, destructuring))
      if (draft.chance(0.1 * draft.oddness)) {
        const rest: Term = { text: draft.name('rest'), shape: { kind: 'tuple', items: shape.items.slice(1) } }
        return { text: `[${items[0]!.text}, ...${rest.text}]`, variables: [...items[0]!.variables, rest] }
      }
      if (items.length > 1 && draft.chance(0.15)) items[0] = { text: '', variables: [] }
      return {
        text: `[${items.map(({ text }) => text).join(', ')}]`,
        variables: items.flatMap(({ variables }) => variables),
      }
    }
    if (shape.kind === 'record' && !shape.isNullable && draft.chance(destructuring))
      return this.#objectPattern(shape)
    const text = draft.name(shape.kind === 'record' ? 'row' : shape.kind === 'list' ? 'group' : 'v')
    return { text, variables: [{ text, shape }] }
  }

  #objectPattern({ fields }: ShapeOf<'record'>): { text: string; variables: Term[] } {
    const { draft } = this
    const names = draft.some(Object.keys(fields), 1, 3)
    const variables: Term[] = []
    const properties = names.map(field => {
      const inner = this.pattern(fields[field]!)
      variables.push(...inner.variables.map(variable => ({ field, ...variable })))
      const key = draft.chance(0.05) ? `[${draft.declare('field', literal(field))}]` : propertyKey(field)
      const hasDefault = fields[field]!.kind === 'scalar' && draft.chance(0.2)
      return `${key}: ${inner.text}${hasDefault ? ` = ${draft.integer(0, 9)}` : ''}`
    })
    if (draft.chance(0.2)) {
      const others = Object.entries(fields).filter(([name]) => !names.includes(name))
      const text = draft.name('rest')
      variables.push({ text, shape: { kind: 'record', fields: Object.fromEntries(others) } })
      properties.push(`...${text}`)
    }
    return { text: `{ ${properties.join(', ')} }`, variables }
  }
}
