/** Output rows are handled as text, because parsing would round 64-bit integers and decimals. */

/** A string literal, or a non-finite number, which JSON does not allow. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|NaN|-?Infinity/g

/** Yields DuckDB's JSON lines in batches of whole lines, with NaN and infinities quoted for strict parsers. */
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

/** Wraps batches of JSON lines in one array. Output starts with the first row, so a failed query prints nothing. */
export async function* jsonArray(pieces: AsyncIterable<string>): AsyncGenerator<string, void> {
  let isFirst = true
  for await (const lines of pieces) {
    yield `${isFirst ? '[' : ','}\n${lines.trimEnd().replaceAll('\n', ',\n')}`
    isFirst = false
  }
  yield isFirst ? '[]\n' : '\n]\n'
}
