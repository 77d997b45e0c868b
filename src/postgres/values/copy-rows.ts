import type { CopyOptions, Field } from '../request.ts'
import { BodyReader, int16, message, messagesIn } from '../wire/encoding.ts'

type Chunks = Iterable<Buffer> | AsyncIterable<Buffer>

/** The signature, no flags and no extension. */
const BINARY_HEADER = Buffer.from('PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0', 'latin1')
const ESCAPES: Readonly<Record<string, string>> = {
  '\b': 'b',
  '\t': 't',
  '\n': 'n',
  '\v': 'v',
  '\f': 'f',
  '\r': 'r',
}

/** Turns each DataRow into a CopyData message. A header line, or the trailer of the binary format, is one more. */
export async function* copyData(
  rows: Chunks,
  fields: readonly Field[],
  options: CopyOptions,
): AsyncGenerator<Buffer, void> {
  if (options.format === 'binary') return yield* binaryData(rows)
  const { delimiter, nullText, quote } = options
  const line = (cells: string[]): Buffer => {
    const text = cells.join(delimiter)
    // Such a line would end the data when it is read back.
    return message('d', Buffer.from(`${text === '\\.' ? quote + text + quote : text}\n`))
  }
  const cellOf = options.format === 'csv' ? csvCells : textCells
  if (options.hasHeader)
    yield line(fields.map(({ name }) => name).map(cellOf({ ...options, quotesAll: false })))
  const cell = cellOf(options)
  for await (const chunk of rows) {
    const lines = Array.from(messagesIn(chunk), ({ body }) => {
      const reader = new BodyReader(body)
      const values = reader.list(() => reader.sized())
      return line(values.map(value => (value === null ? nullText : cell(value.toString()))))
    })
    yield Buffer.concat(lines)
  }
}

async function* binaryData(rows: Chunks): AsyncGenerator<Buffer, void> {
  // Clients expect it in the same message as the first row.
  const header = [BINARY_HEADER]
  for await (const chunk of rows)
    yield Buffer.concat(Array.from(messagesIn(chunk), ({ body }) => message('d', ...header.splice(0), body)))
  yield message('d', ...header, int16(-1))
}

function textCells({ delimiter }: CopyOptions): (text: string) => string {
  const special = anyOf(`\\${delimiter}${Object.keys(ESCAPES).join('')}`)
  return text => text.replaceAll(special, char => `\\${ESCAPES[char] ?? char}`)
}

function csvCells({ delimiter, nullText, quote, escape, quotesAll }: CopyOptions): (text: string) => string {
  const special = anyOf(`${delimiter}${quote}\r\n`)
  const escaped = anyOf(quote + escape)
  return text => {
    const needsQuotes = quotesAll || text === nullText || text.search(special) >= 0
    return needsQuotes ? quote + text.replaceAll(escaped, char => escape + char) + quote : text
  }
}

function anyOf(chars: string): RegExp {
  return new RegExp(`[${RegExp.escape(chars)}]`, 'g')
}
