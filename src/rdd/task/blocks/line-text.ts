import { isUtf8 } from 'node:buffer'
import type { TextDecodingOptions } from '../../../base/content/text-bytes.ts'
import { badContent, optionNeeded } from '../../../base/content/bad-content.ts'

const NEWLINE = 0x0a
const REPLACEMENT = '\ufffd'

/** Decodes whole lines, and reports those that are invalid in the file's encoding. */
export class LineText {
  readonly #path: string
  readonly #isStrict: boolean
  readonly #decoder: InstanceType<typeof TextDecoder> | undefined
  readonly #onMalformed: (path: string, lines: number) => void

  constructor(
    path: string,
    reading: TextDecodingOptions,
    onMalformed: (path: string, lines: number) => void,
  ) {
    const { encoding = 'utf-8', strict = false } = reading
    // There is one instance for each file, and a TextDecoder is expensive to create.
    const decoder = encoding === 'utf-8' ? undefined : new TextDecoder(encoding)
    this.#path = path
    this.#isStrict = strict
    this.#decoder = decoder?.encoding === 'utf-8' ? undefined : decoder
    this.#onMalformed = onMalformed
  }

  /** @param lines Contains non-ASCII bytes. */
  read(lines: Buffer): string {
    const text = this.#decoder === undefined ? lines.toString('utf8') : this.#decoder.decode(lines)
    // Looking for one character costs next to nothing beside decoding.
    if (text.includes(REPLACEMENT)) this.#reportMalformed(lines, text)
    return text
  }

  #reportMalformed(lines: Buffer, text: string): void {
    const malformed = this.#decoder === undefined ? notUtf8(lines) : linesWith(text)
    const [first] = malformed
    if (first === undefined) return
    if (this.#isStrict) {
      const encoding = this.#decoder?.encoding ?? 'UTF-8'
      // Binary data has control characters, and a truncated file may end within a character.
      const isDamaged =
        /[^\P{Cc}\t\r\n]/u.test(text) || (malformed.length === 1 && text.endsWith(REPLACEMENT))
      throw (isDamaged ? badContent : optionNeeded)(
        this.#path,
        `a line is not in ${encoding}: ${JSON.stringify(first.slice(0, 80))}; name the file's encoding, as in ` +
          `{ encoding: 'windows-1252' }, or replace such bytes with { strict: false }`,
      )
    }
    this.#onMalformed(this.#path, malformed.length)
  }
}

function notUtf8(lines: Buffer): string[] {
  const malformed: string[] = []
  for (let start = 0; start < lines.length;) {
    const newline = lines.indexOf(NEWLINE, start)
    const end = newline < 0 ? lines.length : newline
    const line = lines.subarray(start, end)
    if (!isUtf8(line)) malformed.push(line.toString('utf8'))
    start = end + 1
  }
  return malformed
}

function linesWith(text: string): string[] {
  return text.split('\n').filter(line => line.includes(REPLACEMENT))
}
