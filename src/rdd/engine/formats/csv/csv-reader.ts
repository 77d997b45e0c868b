import { badContent } from '../../../../base/bad-content.ts'
import type { Doubt } from './csv-doubts.ts'
import { headOf } from './csv-head.ts'
import { CsvInput, type Piece } from './csv-input.ts'
import { isInferring, type CommonTypes, type CsvOptions } from './csv-options.ts'
import { CsvError, CsvParser } from './csv-parser.ts'
import { CsvRows } from './csv-rows.ts'
import { isEmpty } from './csv-shape.ts'
import type { FileReader } from '../file-input.ts'
import { folderColumns } from '../folder-columns.ts'

/** Reads the records of a stretch of a CSV file. The stretch begins and ends with records. */
export function csvReader(options: CsvOptions, common: CommonTypes = []): FileReader {
  const { header = false, skip = 0, skipFooter = 0 } = options
  const isHeadNeeded = header || skip > 0 || isInferring(options)
  return async function* (input) {
    const text = new CsvInput(input, options)
    const head = isHeadNeeded ? await text.head(common) : headOf('', false, options, common)
    const warn = ([topic, message]: Doubt): void => input.warn(topic, message)
    if (input.start === 0) head.doubts().forEach(warn)
    const maker = new CsvRows(
      head,
      options,
      options.folderColumns === true ? folderColumns(input.path) : undefined,
      warn,
    )
    const isLast = input.end === input.sizeBytes
    const footer = isLast && skipFooter > 0 ? new Footer(skipFooter) : undefined
    for await (const piece of text.pieces(head)) {
      const parser = new CsvParser(piece.text, head.syntax)
      const rows: unknown[] = []
      /** The record that is being converted, if it was held back. */
      let held: HeldRecord | undefined
      const add = (values: string[]): void => {
        const row = maker.rowOf(values)
        if (row !== undefined) rows.push(row)
      }
      try {
        for (let values = parser.next(); values !== undefined; values = parser.next()) {
          if (footer === undefined) add(values)
          else for (held of footer.push({ values, piece, position: parser.recordStart })) add(held.values)
        }
      } catch (error) {
        if (!(error instanceof CsvError)) throw error
        if (error.position >= 0) throw await text.malformed(piece, error.position, error)
        throw await text.malformed(held?.piece ?? piece, held?.position ?? parser.recordStart, error)
      }
      yield rows
    }
    if (footer?.isWhole === false && input.start > 0)
      throw badContent(
        input.path,
        `the rows that { skipFooter } skips begin before its last partition: store it again with another partition size`,
      )
    if (isLast) maker.end()
  }
}

interface HeldRecord {
  values: string[]
  piece: Piece
  position: number
}

/** Holds back the records that may be the last ones of a file. */
class Footer {
  readonly #rows: number
  /** Begins with a record that is not empty. */
  readonly #held: HeldRecord[] = []
  #heldRows = 0

  /** @param rows Without empty ones. */
  constructor(rows: number) {
    this.#rows = rows
  }

  get isWhole(): boolean {
    return this.#heldRows === this.#rows
  }

  /** Returns the records that are now known to lie above the footer. */
  push(record: HeldRecord): HeldRecord[] {
    if (isEmpty(record.values) && this.#heldRows === 0) return [record]
    this.#held.push(record)
    if (isEmpty(record.values) || ++this.#heldRows <= this.#rows) return []
    this.#heldRows--
    return this.#held.splice(
      0,
      this.#held.findIndex(({ values }, at) => at > 0 && !isEmpty(values)),
    )
  }
}
