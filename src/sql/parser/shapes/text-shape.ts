import { constantValue } from '../nodes.ts'
import { normalized } from '../normalized.ts'
import { tokensOf } from '../text/tokens.ts'
import { copied, expressionsIn, isExpression, walk, type Query } from '../tree.ts'
import { isSlotValue, slotsOf, type SlotValue } from './slots.ts'

/**
 * `WHERE id = 1` and `WHERE id = 2` have the same *shape*: they differ only in a *slot*, a constant of the tree that decides no
 * type. Each slot is linked to a *literal* of the text, so one parsed text can stand for all others of its shape.
 */

/** What DuckDB's parser makes of a text. */
export interface ParsedText {
  /** Normalized, and without locations. It is shared, so it must not be changed. */
  tree: Query
  /** A new copy of the parser's own tree, with the locations of its nodes. */
  written(): Query
}

/** A token whose value a slot could have. */
interface Literal {
  value: SlotValue
  start: number
  end: number
  /** Its offset in bytes. */
  location: number
}

/** A text, cut at its literals. */
export class SplitText {
  readonly literals: Literal[] = []
  /** The text before each literal, and after the last. */
  readonly pieces: string[] = []

  constructor(sql: string) {
    let at = 0
    let bytes = 0
    for (const { kind, value: text, start, end } of tokensOf(sql)) {
      const value = kind === 'word' ? Number(text) : text
      if (!isSlotValue(value) || sql.slice(start, end) !== spelled(value)) continue
      this.pieces.push(sql.slice(at, start))
      bytes += Buffer.byteLength(this.pieces.at(-1)!)
      this.literals.push({ value, start, end, location: bytes })
      bytes += end - start
      at = end
    }
    this.pieces.push(sql.slice(at))
  }

  /** Equal for texts that differ only in the values of their literals. */
  get key(): string {
    return JSON.stringify([this.pieces, this.literals.map(({ value }) => typeof value === 'string')])
  }
}

function spelled(value: SlotValue): string {
  return typeof value === 'number' ? String(value) : `'${value}'`
}

/** A parsed text, which gives the trees and the texts of all queries with its shape. The parser's locations link the two. */
export class TextShape {
  readonly #text: SplitText
  readonly #parsed: ParsedText
  #links: (number | undefined)[] | undefined

  constructor(text: SplitText, parsed: ParsedText) {
    this.#text = text
    this.#parsed = parsed
  }

  /** For each slot of the tree, the index of its literal. Most shapes never recur, so it is computed late. */
  get #literalsOfSlots(): (number | undefined)[] {
    if (this.#links !== undefined) return this.#links
    const { literals } = this.#text
    const indexes = new Map<number | undefined, number>(literals.map(({ location }, at) => [location, at]))
    const located = normalized(this.#parsed.written())
    const constants = expressionsIn(located).filter(each => each.class === 'CONSTANT')
    const byLocation = Map.groupBy(constants, each => each.query_location)
    return (this.#links = slotsOf(located).map(slot => {
      const at = indexes.get(slot.query_location)
      // The parser copies some operands.
      const isUnique = byLocation.get(slot.query_location)!.length === 1
      return at !== undefined && isUnique && literals[at]!.value === constantValue(slot) ? at : undefined
    }))
  }

  /** @param other It has the same key. @returns undefined if it differs outside the slots */
  parse({ literals }: SplitText): ParsedText | undefined {
    const originals = this.#text.literals
    const links = this.#literalsOfSlots
    const linked = new Set(links)
    if (literals.some(({ value }, at) => !linked.has(at) && value !== originals[at]!.value)) return undefined
    const tree = copied(this.#parsed.tree)
    for (const [index, slot] of slotsOf(tree).entries()) {
      const at = links[index]
      if (at !== undefined) slot.value.value = literals[at]!.value
    }
    return { tree, written: () => this.#written(literals) }
  }

  /** The parser's tree for a text with other literals. Their lengths differ, which moves the locations after them. */
  #written(literals: readonly Literal[]): Query {
    const originals = this.#text.literals
    const tree = this.#parsed.written()
    walk(tree, node => {
      if (!('query_location' in node) || typeof node.query_location !== 'number') return
      const location = node.query_location
      const at = originals.findLastIndex(literal => literal.location <= location)
      const before = originals[at]
      const after = literals[at]
      if (before === undefined || after === undefined) return
      const isLiteral = before.location === location
      node.query_location = isLiteral ? after.location : location + endOf(after) - endOf(before)
      if (isLiteral && before.value !== after.value && isExpression(node) && node.class === 'CONSTANT')
        node.value.value = after.value
    })
    return tree
  }

  /** The text with these values in its slots. Undefined if some slot has no literal. */
  print(values: readonly SlotValue[]): string | undefined {
    const { pieces, literals } = this.#text
    const filled = literals.map(({ value }) => value)
    for (const [index, at] of this.#literalsOfSlots.entries()) {
      if (at === undefined) return undefined
      filled[at] = values[index]!
    }
    return filled.map((value, at) => pieces[at]! + spelled(value)).join('') + pieces.at(-1)!
  }
}

function endOf({ location, start, end }: Literal): number {
  return location + end - start
}
