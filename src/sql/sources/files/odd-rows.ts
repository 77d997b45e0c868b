import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { totalLabel } from '../../../rdd/io/untidy/classifier.ts'
import { sizeOf } from '../../../rdd/plan/inputs/file-layout.ts'
import type { Reading, ScannedFile } from '../../../rdd/plan/fragment.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'
import type { Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import { syntaxOf } from '../../duckdb/reader-syntax.ts'

interface Staged {
  host: Pick<FragmentHost, 'warn'>
  file: ScannedFile
  range: Extent
}

/** How much of a file's end is searched for the last line. */
const TAIL_BYTES = 16 * 1024

/** Finds the records that spreadsheets add to a CSV file, and that would count as data: empty rows and a row of totals. */
export class OddRows {
  /** A row of only delimiters, between line breaks. '' disables the search. */
  readonly emptyRow: string
  readonly headLines: number
  readonly #staging: Staged
  readonly #reading: Reading
  /** The end of the previous chunk. */
  #before = '\n'
  /** The header lines still to skip. */
  #headLines = 0

  constructor(staging: Staged, reading: Reading) {
    this.#staging = staging
    this.#reading = reading
    this.headLines = staging.range.start === 0 ? (reading.headLines ?? 0) : 0
    const { quoting, names, skipsEmptyRows } = reading
    const isWanted = quoting !== undefined && names.length > 1 && skipsEmptyRows === undefined
    this.emptyRow = isWanted ? `\n${quoting.delimiter.repeat(names.length - 1)}\n` : ''
  }

  hasEmptyRow(bytes: Uint8Array, isFirst: boolean): boolean {
    const { emptyRow } = this
    if (emptyRow === '') return false
    if (isFirst) [this.#before, this.#headLines] = ['\n', this.headLines]
    let chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    for (; this.#headLines > 0; this.#headLines--) {
      if (!chunk.includes('\n')) return false
      chunk = chunk.subarray(chunk.indexOf('\n') + 1)
    }
    const { length } = emptyRow
    const seam = this.#before + chunk.toString('latin1', 0, length)
    this.#before = (seam + chunk.toString('latin1', Math.max(length, chunk.length - length))).slice(-length)
    return seam.includes(emptyRow) || chunk.includes(emptyRow)
  }

  warnOfEmptyRows(): void {
    const { host, file } = this.#staging
    const syntax = syntaxOf(this.#reading)
    host.warn(
      `empty rows ${this.#reading.names.join()}`,
      `${file.path}: it has empty rows, which count as rows with NULL in all columns: ` +
        `${syntax.call('csv', { skipEmpty: true })} leaves them out, and ${syntax.options({ skipEmpty: false })} keeps them`,
    )
  }

  /** @param text The range's content, or the path of its staged file. */
  warnOfTotals(text: Buffer | string): void {
    const { host, file, range } = this.#staging
    const { quoting, names, footerLines } = this.#reading
    if (quoting === undefined || footerLines !== undefined || range.end < sizeOf(file.blocks)) return
    const tail = (typeof text === 'string' ? tailOf(text) : text.subarray(-TAIL_BYTES)).toString().trimEnd()
    const lastAt = tail.lastIndexOf('\n') + 1
    const cells = lastAt === 0 ? [] : tail.slice(lastAt).split(quoting.delimiter)
    const total = totalLabel(cells)
    if (total === undefined) return
    const syntax = syntaxOf(this.#reading)
    host.warn(
      `totals ${names.join()}`,
      `${file.path}: its last row has "${total.label}" in column "${names[total.column]}", and counts as data: ` +
        `${syntax.call('csv', { skipFooter: 1 })} leaves a row of totals out, and ${syntax.options({ skipFooter: 0 })} keeps it`,
    )
  }
}

function tailOf(path: string): Buffer {
  const file = openSync(path, 'r')
  try {
    const tail = Buffer.allocUnsafe(TAIL_BYTES)
    return tail.subarray(
      0,
      readSync(file, tail, 0, TAIL_BYTES, Math.max(0, fstatSync(file).size - TAIL_BYTES)),
    )
  } finally {
    closeSync(file)
  }
}
