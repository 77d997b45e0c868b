import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { optionNeeded } from '../../../base/content/bad-content.ts'
import { textBytes } from '../../../base/content/text-bytes.ts'
import { CsvRecords } from '../../../rdd/io/formats/csv/csv-records.ts'
import { totalFault } from '../../../rdd/io/formats/csv/csv-total.ts'
import type { Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import type { Scan, ScannedFile } from '../../../rdd/plan/fragment.ts'
import { sizeOf } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'
import { syntaxOf } from '../../duckdb/reader-syntax.ts'

/** How much of a file's end is searched for the last line. */
const TAIL_BYTES = 16 * 1024

/**
 * Refuses a CSV file whose last row has the sums of the others.
 * @param staged The range's content, or the path of its staged file.
 * @throws BAD_CONTENT
 */
export async function refuseTotalRow(
  { host, file, range }: { host: Pick<FragmentHost, 'open'>; file: ScannedFile; range: Extent },
  { readings, encoding }: Scan,
  staged: Buffer | string,
): Promise<void> {
  const reading = readings[file.reading]!
  const { quoting, refusesTotal, headLines = 0, isPadded = false } = reading
  const size = sizeOf(file.blocks)
  if (quoting === undefined || refusesTotal !== true || range.end < size) return
  const tail = (typeof staged === 'string' ? tailOf(staged) : staged.subarray(-TAIL_BYTES))
    .toString()
    .trimEnd()
  const syntax = { ...quoting, isPadded }
  const [last] = CsvRecords.of(tail.slice(tail.lastIndexOf('\n') + 1), syntax, {}, undefined)
  const text = (): AsyncIterable<Uint8Array> =>
    textBytes(file.path, host.open(file).bytes(0, size), { encoding })
  const fault = await totalFault(last?.values ?? [], text, syntax, headLines)
  if (fault === undefined) return
  const spelling = syntaxOf(reading)
  throw optionNeeded(
    file.path,
    `${fault}; ${spelling.call('csv', { skipFooter: 1 })} leaves it out, and ${spelling.options({ skipFooter: 0 })} keeps it`,
  )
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
