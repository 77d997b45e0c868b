import { csvFormatter, type CsvLayout } from '../../../src/rdd/io/formats/csv/csv-text.ts'

/** Returns a function that gives the text of the next rows of one CSV file. */
export function csvText(layout: CsvLayout): (rows: Iterable<unknown>) => string {
  const { add, output } = csvFormatter(layout)
  return rows => {
    add(rows)
    return Buffer.from(output.take()).toString()
  }
}
