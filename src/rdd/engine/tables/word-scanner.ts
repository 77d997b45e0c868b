import type { Tokeniser } from '../../../closure/index.ts'
import { iteratorOf } from '../../task/blocks/iterables.ts'
import * as keyCodes from './key-codes.ts'
import type { KeyIndex } from './key-index.ts'

const { CODE, CODED_UNITS_MAX, HASHED, codeBytes } = keyCodes

/** Classes of UTF-16 units. The scanner tests a unit against the pattern when it first occurs. */
const UNKNOWN = 0
const LETTER = 1
const GAP = 2

/** Longer texts go to the function itself, which bounds the scanner's memory. */
const TEXT_UNITS_MAX = 1 << 16
const WORDS_MIN = 256
/** A word has two numbers: where it starts, and where it ends. */
const WORD = 2

/** The low byte of each code unit of the current text. */
const letters = new Uint8Array(TEXT_UNITS_MAX + CODED_UNITS_MAX)
const letterView = new DataView(letters.buffer)

/**
 * Replaces a *tokeniser* (a flatMap function that splits text into words) in a generated loop that fills a table. It
 * looks words up without allocating strings. Text that it cannot handle falls back to the user's expression.
 */
export class WordScanner {
  /** The table index of each word of the last element, or a negative number. */
  places = new Int32Array(WORDS_MIN)
  #codes = new Int32Array(CODE * WORDS_MIN)
  #words = new Int32Array(WORD * WORDS_MIN)
  #text = ''
  /** The words of the last element, if it took the fallback. */
  #made: unknown[] | undefined
  readonly #kinds = new Uint8Array(1 << 16)
  readonly #tokeniser: Tokeniser

  constructor(tokeniser: Tokeniser) {
    this.#tokeniser = tokeniser
  }

  /** Tokenises a text and looks up its words. Returns their number, or -1 to fall back to the function. */
  scan(text: unknown, table: KeyIndex): number {
    if (typeof text !== 'string' || text.length > TEXT_UNITS_MAX) return -1
    if (CODE * text.length >= this.#codes.length) this.#grow(2 * text.length)
    const count = this.#cut(text)
    table.findCodes(this.#codes, count, this.places)
    this.#text = text
    this.#made = undefined
    return count
  }

  /** Accepts the result of the fallback. Returns the number of words. */
  take(returned: unknown): number {
    const made: unknown[] = Array.isArray(returned) ? returned : allOf(returned)
    if (made.length > this.places.length) this.places = new Int32Array(made.length)
    this.places.fill(-1, 0, made.length)
    this.#made = made
    return made.length
  }

  /** Materializes a word that was not found in the table. */
  word(i: number): unknown {
    if (this.#made !== undefined) return this.#made[i]
    return this.#text.slice(this.#words[WORD * i], this.#words[WORD * i + 1])
  }

  #cut(text: string): number {
    const kinds = this.#kinds
    const codes = this.#codes
    const words = this.#words
    const { keepsEmptyEnds, keepsEmptyInside } = this.#tokeniser
    const { length } = text
    let count = 0
    for (let at = 0; at <= length; at++) {
      const start = at
      let bits = 0
      for (; at < length; at++) {
        const unit = text.charCodeAt(at)
        if (kinds[unit] !== LETTER) {
          if (kinds[unit] === GAP) break
          return this.#learn(text) ? this.#cut(text) : -1
        }
        letters[at] = unit
        bits |= unit
      }
      if (at === start && !(at === 0 || at === length ? keepsEmptyEnds : keepsEmptyInside)) continue
      words[WORD * count] = start
      words[WORD * count + 1] = at
      codes[CODE * count++ + 2] = bits < 0x80 && at - start <= CODED_UNITS_MAX ? 0 : HASHED
    }
    // A second pass avoids store-forwarding stalls from reading four bytes that were just written one by one.
    for (let i = 0; i < count; i++) {
      const start = words[WORD * i]!
      if (codes[CODE * i + 2] !== HASHED)
        codeBytes(letterView, start, words[WORD * i + 1]! - start, codes, CODE * i)
    }
    return count
  }

  /** Classifies the code units of a text. Returns false if one cannot be classified in isolation. */
  #learn(text: string): boolean {
    for (let at = 0; at < text.length; at++) {
      const unit = text.charCodeAt(at)
      if (this.#kinds[unit] !== UNKNOWN) continue
      const isLetter = this.#tokeniser.isLetter(text[at]!)
      if (isLetter === undefined) return false
      this.#kinds[unit] = isLetter ? LETTER : GAP
    }
    return true
  }

  #grow(words: number): void {
    this.places = new Int32Array(words)
    this.#codes = new Int32Array(CODE * words)
    this.#words = new Int32Array(WORD * words)
  }
}

function allOf(returned: unknown): unknown[] {
  return Iterator.from(iteratorOf(returned)).toArray()
}
