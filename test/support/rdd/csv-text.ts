import { csvFormatter, type CsvLayout } from '../../../src/rdd/io/formats/csv/csv-text.ts'
import { ByteWriter } from '../../../src/rows/index.ts'

/** Returns a function that gives the text of the next rows of one CSV file. */
export function csvText(layout: CsvLayout): (rows: Iterable<unknown>) => string {
  const output = new ByteWriter(16)
  const add = csvFormatter(layout, output)
  return rows => {
    output.reset()
    add(rows)
    return Buffer.from(output.copy()).toString()
  }
}
