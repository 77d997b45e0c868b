import type { Evidence, Notation, SampledFile } from './csv-notation.ts'
import { POINT_OR_THOUSANDS, readNumber } from './csv-numbers.ts'
import type { CsvOptions } from './csv-options.ts'
import { offsetAfterLines } from './csv-shape.ts'
import { DELIMITER_LINE, type CsvStructure } from './csv-structure.ts'
import { notationsOf, type CsvWarning } from './csv-warnings.ts'

/**
 * How 0.8.0 reads a CSV file. A plan without `infersForm` is read so, because peers of 0.8.0 may read its other partitions.
 * Stored jobs need this for good.
 */

export const FORMER_READING: CsvWarning = [
  'csv former reading',
  'its title, padding, empty values or total are read as data, because Shoal 0.8.0 has planned this job or runs on a peer. ' +
    'Upgrade, or pass { skip }, { delimiter }, { trim }, { skipEmpty } or { skipFooter }',
]

/** The header is the first line, and has the delimiter. @param inferred Only decides whether a warning is due. */
export function formerLayout(
  text: string,
  given: CsvOptions,
  inferred: CsvStructure,
): { delimiter: string; skip: number; isUntidy: boolean } {
  const named = DELIMITER_LINE.exec(text)?.[1]
  const skip = Math.max(given.skip ?? 0, named === undefined ? 0 : 1)
  const body = text.slice(offsetAfterLines(text, skip))
  // Up to the first line break outside quotes.
  const firstLine = /^[\r\n]*((?:"(?:[^"]|"")*"|[^\r\n"]|")*)/.exec(body)?.[1] ?? ''
  const unquoted = firstLine.replaceAll(/"(?:[^"]|"")*"/g, '')
  const delimiter = given.delimiter ?? named ?? [',', '\t', ';'].find(each => unquoted.includes(each)) ?? ','
  const isUntidy =
    body.slice(0, offsetAfterLines(body, inferred.skip - skip)).trim() !== '' ||
    (inferred.width > 1 && inferred.syntax.delimiter !== delimiter) ||
    (inferred.isPadded && given.trim === undefined) ||
    (inferred.unusedColumns > 0 && given.skipEmpty === undefined)
  return { delimiter, skip, isUntidy }
}

/** Only options name a notation. But beside decimal commas, `1.200` is not taken for 1.2. */
export function formerNotations({ columns }: SampledFile, given: Evidence): (Notation | undefined)[] {
  const provesPoint = (values: readonly string[]): boolean =>
    values.some(value => value.includes('.') && !POINT_OR_THOUSANDS.test(value)) &&
    values.every(value => readNumber(value) !== undefined)
  const provesComma = (values: readonly string[]): boolean => {
    const notations = values.some(value => value.includes(',')) ? notationsOf(values) : []
    return notations.length === 1 && notations[0]!.decimal === ','
  }
  const all = columns.map(({ values }) => values)
  if (given.decimal !== undefined || all.some(provesPoint) || !all.some(provesComma)) return []
  return columns.map(({ values, declared = 'number' }) => {
    const example = declared === 'number' ? values.find(value => POINT_OR_THOUSANDS.test(value)) : undefined
    if (example === undefined) return undefined
    const choices = [{ decimal: '.' }, { decimal: ',', thousands: '.' }] as const
    return { kind: 'ambiguous', of: 'number', example, choices: [...choices] }
  })
}
