import type { Tokeniser } from '../../../closure/index.ts'
import { ENGINE } from '../../task/config.ts'
import * as keyCodes from './key-codes.ts'
import type { KeyIndex } from './key-index.ts'

const { CODE, CODED_UNITS_MAX, HASHED, codeBytes } = keyCodes

const NEWLINE = 0x0a
const RETURN = 0x0d
/** What a unit becomes that is no letter, and one that this class leaves to others. */
const GAP = 0
const UNUSUAL = 0x80
/** So many units are cut at once. Their words and slots fit into the processor's cache. */
const WINDOW = 4096

/** All loops of a thread share these: a call of a loop never waits, and V8 builds their addresses into its code. */
const units = new Uint16Array(ENGINE.textBlockBytes)
const unitBytes = Buffer.from(units.buffer)
const letters = Buffer.alloc(WINDOW + CODED_UNITS_MAX)
const letterView = new DataView(letters.buffer, letters.byteOffset, letters.length)
const gaps = new Int32Array(WINDOW)
const codes = new Int32Array(CODE * WINDOW)
const places = new Int32Array(WINDOW)
/** For each word, the number of the gap behind it. */
const gapAfter = new Int32Array(WINDOW)
/** For each line, the number of its first word. */
const firstWords = new Int32Array(WINDOW + 1)

/**
 * Cuts the ASCII lines of a file into words, many lines at once, and finds the words in a table by their bytes. No branch depends on
 * the length of a word: the processor would guess it wrong for most.
 */
export class LineWords {
  /** For each word its place in the table, or a negative number. */
  readonly places = places
  /** The number of the first word of the line that `next` was asked for. */
  first = 0
  /** The letter that each unit becomes, GAP or UNUSUAL. */
  readonly #letterOf = new Uint8Array(1 << 16).fill(UNUSUAL)
  readonly #tokeniser: Tokeniser
  /** Where `units` begin in the block's text, and how many there are. */
  #offset = 0
  #length = 0
  #line = 0
  #lines = 0
  #text = ''

  /** @param change What the tokeniser does to each unit before it cuts. */
  constructor(tokeniser: Tokeniser, change: (unit: string) => string) {
    this.#tokeniser = tokeniser
    for (let unit = 1; unit < 0x80; unit++) {
      const changed = change(String.fromCharCode(unit))
      const isLetter = unit !== NEWLINE && tokeniser.isLetter(changed) === true
      this.#letterOf[unit] = isLetter ? changed.charCodeAt(0) : GAP
    }
    this.#letterOf[RETURN] = UNUSUAL
  }

  /** Begins a call of a loop, which will ask for each line from `start` on. */
  begin(text: string, start: number): void {
    this.#offset = start
    this.#length = unitBytes.write(text.slice(start), 'utf16le') >> 1
    this.#line = this.#lines = 0
  }

  /** Gives the number of words in the line that begins at `start`, or -1 for an unusual line. */
  next(start: number, table: KeyIndex): number {
    if (this.#line === this.#lines && !this.#scan(start - this.#offset, table)) return -1
    this.first = firstWords[this.#line]!
    return firstWords[++this.#line]! - this.first
  }

  /** Makes a word that was not found in the table. */
  word(i: number): string {
    const gap = gapAfter[i]!
    return this.#text.slice(gap === 0 ? 0 : gaps[gap - 1]! + 1, gaps[gap])
  }

  #scan(start: number, table: KeyIndex): boolean {
    const count = findGaps(start, Math.min(WINDOW, this.#length - start), this.#letterOf)
    this.#line = 0
    this.#lines = codeWords(start, count, this.#tokeniser)
    if (this.#lines === 0) return false
    this.#text = letters.toString('latin1', 0, gaps[count - 1])
    table.findCodes(codes, firstWords[this.#lines]!, places)
    return true
  }
}

/** Fills `letters` and `gaps` up to the first unusual unit. Gives the number of gaps. */
function findGaps(start: number, length: number, letterOf: Uint8Array): number {
  let count = 0
  for (let i = 0; i < length; i++) {
    let letter = letterOf[units[(start + i) | 0]!]!
    if (letter === UNUSUAL) {
      // A carriage return is part of its line unless a newline follows.
      if (units[start + i] !== RETURN || i + 1 === length || units[start + i + 1] !== NEWLINE) break
      letter = GAP
    }
    letters[i] = letter
    gaps[count] = i
    count = (count + ((letter - 1) >>> 31)) | 0
  }
  return count
}

/** Fills `codes`, `gapAfter` and `firstWords`. Gives the number of whole lines. */
function codeWords(offset: number, count: number, { keepsEmptyEnds, keepsEmptyInside }: Tokeniser): number {
  let words = 0
  let lines = 0
  for (let gap = 0, start = 0, lineStart = 0; gap < count; gap++) {
    const end = gaps[gap]!
    const unit = units[offset + end]
    const endsLine = unit === NEWLINE || unit === RETURN
    if (end > start || (endsLine || start === lineStart ? keepsEmptyEnds : keepsEmptyInside)) {
      if (end - start > CODED_UNITS_MAX) codes[CODE * words + 2] = HASHED
      else codeBytes(letterView, start, end - start, codes, CODE * words)
      gapAfter[words++] = gap
    }
    start = end + 1
    if (!endsLine) continue
    if (unit === RETURN) start = gaps[++gap]! + 1
    lineStart = start
    firstWords[++lines] = words
  }
  return lines
}
