import { CsvQuotes } from '../../base/content/csv-quotes.ts'
import type { BlockStatus, FileFormat, Seam } from '../namespace-types.ts'

const NEWLINE = 0x0a
const QUOTE = Uint8Array.of(0x22)

/** For each seam, the shortest CSV text that ends in it. */
const LEADS: Record<Seam, string> = { line: 'x', field: ',', quoted: '"', quote: '""' }

/** The CSV quote state at a seam, or at the start of a record. */
export function quotesAt(seam: Seam | undefined): CsvQuotes {
  const quotes = new CsvQuotes()
  if (seam !== undefined) follow(quotes, Buffer.from(LEADS[seam]))
  return quotes
}

/**
 * The seam that a block would have with the next one; undefined when it ends with a record.
 * @param read gives the block from a byte on
 */
export async function seamAfter(
  format: FileFormat,
  { sizeBytes, seam }: BlockStatus,
  read: (start: number) => AsyncIterable<Uint8Array>,
): Promise<Seam | undefined> {
  if (format === 'binary') return undefined
  const quotes = quotesAt(seam)
  let lastByte: number | undefined
  // A CSV block must be read in full to determine whether its last newline is quoted.
  for await (const chunk of read(format === 'csv' ? 0 : sizeBytes - 1)) {
    follow(quotes, chunk)
    lastByte = chunk.at(-1) ?? lastByte
  }
  if (format === 'lines') return lastByte === NEWLINE ? undefined : 'line'
  if (quotes.isQuoted) return quotes.isOpen ? 'quoted' : 'quote'
  if (lastByte === NEWLINE) return undefined
  follow(quotes, QUOTE)
  return quotes.isQuoted ? 'field' : 'line'
}

function follow(quotes: CsvQuotes, chunk: Uint8Array): void {
  for (let at = 0; at < chunk.length;) at = quotes.runEnd(chunk, at)
}
