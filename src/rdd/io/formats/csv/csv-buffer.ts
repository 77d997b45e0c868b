/** Longer strings are checked and copied faster natively than in a loop. */
const SHORT_TEXT_UNITS = 64
/** A sign, 16 digits and a point. */
const NUMBER_BYTES_MAX = 18
const DECIMALS_MAX = 6
const SCALE = 10 ** DECIMALS_MAX
/** Digits are computed in groups of nine, which fit a 32-bit integer. */
const GROUP_DIGITS = 9
const GROUP = 10 ** GROUP_DIGITS
const [MINUS, POINT, ZERO] = [0x2d, 0x2e, 0x30]

/** CSV as UTF-8. Usual values are written without intermediate strings, which would take most of a save's time. */
export class CsvBuffer {
  sizeBytes = 0
  #bytes = Buffer.allocUnsafeSlow(1024)
  /** 1 for each ASCII character that needs no quotes. */
  readonly #isPlain: Uint8Array
  readonly #hasPlainNumbers: boolean

  constructor(needsQuotes: RegExp) {
    this.#isPlain = new Uint8Array(0x80).map((_, code) =>
      needsQuotes.test(String.fromCharCode(code)) ? 0 : 1,
    )
    this.#hasPlainNumbers = !needsQuotes.test('-.0123456789')
  }

  /** Appends any text as it is. */
  addText(text: string): void {
    const bytes = this.#reserve(3 * text.length)
    if (text.length === 1 && text.charCodeAt(0) < 0x80) bytes[this.sizeBytes++] = text.charCodeAt(0)
    else this.sizeBytes += bytes.write(text, this.sizeBytes)
  }

  /** Appends short ASCII text that needs no quotes. False for other text: then nothing is appended. */
  addPlain(text: string): boolean {
    if (text.length > SHORT_TEXT_UNITS) return false
    const bytes = this.#reserve(text.length)
    const start = this.sizeBytes
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i)
      if (unit >= 0x80 || this.#isPlain[unit] === 0) return false
      bytes[start + i] = unit
    }
    this.sizeBytes += text.length
    return true
  }

  /** Appends a safe integer, or a number with few decimals, as `String` would. False for others: then nothing is appended. */
  addNumber(value: number): boolean {
    const size = Math.abs(value)
    const whole = Math.floor(size)
    const scaled = Math.round(size * SCALE)
    // A decimal of up to 15 digits is the shortest text of the double that it converts to.
    const isShort = whole === size ? size <= Number.MAX_SAFE_INTEGER : size < GROUP && scaled / SCALE === size
    if (!isShort || !this.#hasPlainNumbers) return false
    const bytes = this.#reserve(NUMBER_BYTES_MAX)
    if (value < 0) bytes[this.sizeBytes++] = MINUS
    const high = Math.floor(whole / GROUP)
    if (high > 0) this.#addDigits(high, 1)
    this.#addDigits(whole - high * GROUP, high > 0 ? GROUP_DIGITS : 1)
    if (whole === size) return true
    bytes[this.sizeBytes++] = POINT
    this.#addDigits(scaled - whole * SCALE, DECIMALS_MAX)
    while (bytes[this.sizeBytes - 1] === ZERO) this.sizeBytes--
    return true
  }

  /** Removes and returns the bytes so far. */
  take(): Uint8Array {
    const bytes = Buffer.from(this.#bytes.subarray(0, this.sizeBytes))
    this.sizeBytes = 0
    return bytes
  }

  #addDigits(group: number, digitsMin: number): void {
    let digits = 1
    for (let power = 10; power <= group || digits < digitsMin; power *= 10) digits++
    for (let at = digits - 1, rest = group | 0; at >= 0; at--, rest = (rest / 10) | 0)
      this.#bytes[this.sizeBytes + at] = ZERO + (rest % 10)
    this.sizeBytes += digits
  }

  #reserve(moreBytes: number): Buffer {
    const needed = this.sizeBytes + moreBytes
    if (needed > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * needed)
    return this.#bytes
  }
}
