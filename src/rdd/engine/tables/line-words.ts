import type { Tokeniser } from '../../../closure/index.ts'
import { ENGINE } from '../../task/config.ts'
import * as keyCodes from './key-codes.ts'
import type { KeyIndex } from './key-index.ts'

const { CODE, CODED_UNITS_MAX, HASHED, codeBytes } = keyCodes

const NEWLINE = 0x0a
const RETURN = 0x0d
/** Markers for a separator, and for a code unit that needs the slow path. */
const GAP = 0
const UNUSUAL = 0x80
/** Code units that are tokenised at once. Their words and slots fit in the CPU cache. */
const WINDOW = 4096

/** Shared by all loops of a thread, which is safe because loops are synchronous. V8 inlines their addresses. */
const units = new Uint16Array(ENGINE.textBlockBytes)
const unitBytes = Buffer.from(units.buffer)
const letters = Buffer.alloc(WINDOW + CODED_UNITS_MAX)
const letterView = new DataView(letters.buffer, letters.byteOffset, letters.length)
const gaps = new Int32Array(WINDOW)
const codes = new Int32Array(CODE * WINDOW)
const places = new Int32Array(WINDOW)
/** For each word, the index of the gap after it. */
const gapAfter = new Int32Array(WINDOW)
/** For each line, the number of its first word. */
const firstWords = new Int32Array(WINDOW + 1)

/**
 * The fast path of a generated loop that splits a file's lines into words and aggregates them by key. It tokenises many
 * ASCII lines at once, and looks the words up by their bytes; other lines fall back to `WordScanner`. No branch depends
 * on the length of a word, because it would usually be mispredicted.
 */
export class LineWords {
  /** The table index of each word, or a negative number. */
  readonly places = places
  /** The index of the first word of the line last passed to `next`. */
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

  /** @param change The tokeniser's mapping of each code unit before it splits. */
  constructor(tokeniser: Tokeniser, change: (unit: string) => string) {
    this.#tokeniser = tokeniser
    for (let unit = 1; unit < 0x80; unit++) {
      const changed = change(String.fromCharCode(unit))
      const isLetter = unit !== NEWLINE && tokeniser.isLetter(changed) === true
      this.#letterOf[unit] = isLetter ? changed.charCodeAt(0) : GAP
    }
    this.#letterOf[RETURN] = UNUSUAL
  }

  /** Starts one call of a loop, which will request each line from `start` on. */
  begin(text: string, start: number): void {
    this.#offset = start
    this.#length = unitBytes.write(text.slice(start), 'utf16le') >> 1
    this.#line = this.#lines = 0
  }

  /** Returns the number of words in the line at `start`, or -1 if it needs the slow path. */
  next(start: number, table: KeyIndex): number {
    if (this.#line === this.#lines && !this.#scan(start - this.#offset, table)) return -1
    this.first = firstWords[this.#line]!
    return firstWords[++this.#line]! - this.first
  }

  /** Materializes a word that was not found in the table. */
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

/** Fills `letters` and `gaps` up to the first UNUSUAL unit. Returns the number of gaps. */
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

/** Fills `codes`, `gapAfter` and `firstWords`. Returns the number of whole lines. */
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
