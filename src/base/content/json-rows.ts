/** Rows stay text on their way out: parsing would round 64-bit integers and decimals. */

/** A string, or a number that JSON does not have. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|NaN|-?Infinity/g

/** DuckDB's JSON lines, in pieces of whole lines, with NaN and infinities as strings: else no strict parser reads them. */
export async function* strictJsonLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string, void> {
  let partialLine: Uint8Array[] = []
  for await (const chunk of chunks) {
    const end = chunk.lastIndexOf(0x0a) + 1
    if (end > 0) {
      yield strict(Buffer.concat([...partialLine, chunk.subarray(0, end)]).toString())
      partialLine = []
    }
    partialLine.push(chunk.subarray(end))
  }
}

function strict(lines: string): string {
  if (!lines.includes('NaN') && !lines.includes('Infinity')) return lines
  return lines.replace(TOKEN, token => (token.startsWith('"') ? token : `"${token}"`))
}

/** Makes one array of pieces of JSON lines. It begins with the first row, so that a query that fails prints nothing. */
export async function* jsonArray(pieces: AsyncIterable<string>): AsyncGenerator<string, void> {
  let isFirst = true
  for await (const lines of pieces) {
    yield `${isFirst ? '[' : ','}\n${lines.trimEnd().replaceAll('\n', ',\n')}`
    isFirst = false
  }
  yield isFirst ? '[]\n' : '\n]\n'
}
