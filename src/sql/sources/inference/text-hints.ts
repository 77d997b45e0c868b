import { literal } from '../../duckdb/sql-text.ts'
import type { Flaw } from '../../../rdd/io/untidy/classifier.ts'

/** A JSON string such as 2001/01/31 06:55, which sorts chronologically even as text. */
const SORTABLE_TIME = /^\d{4}\/\d\d\/\d\d \d\d:\d\d(?::\d\d)?$/

/** Says what the values of a text column look like, and which option reads them. In JSON, only dates get a hint. */
export function textHint(flaw: Flaw, fileFormat: 'csv' | 'json'): string | undefined {
  if (flaw.kind === 'dates') return dateHint(flaw.values, flaw.formats[0], fileFormat)
  if (fileFormat === 'json') return undefined
  switch (flaw.kind) {
    case 'null markers':
      return `${flaw.type}s with marks for missing values; read_csv(path, nullstr = [${['', ...flaw.values].map(literal).join(', ')}]) reads these as NULL`
    case 'strays':
      return `${flaw.type}s with a few other values, such as a row of units or a second header; read_csv(path, nullstr = ['', ${literal(flaw.example)}]) reads that one as NULL`
    case 'thousands': {
      const otherwise = flaw.isAmbiguous ? `, or decimal_separator = ',' if these are decimal commas` : ''
      return `numbers with thousands separators; ${separatorAdvice([], flaw.separator)}${otherwise}`
    }
    case 'decimal comma':
      return `numbers with ${flaw.hasComma ? 'decimal commas' : 'thousands points'}; ${separatorAdvice([`decimal_separator = ','`], flaw.separator)}`
    case 'decorated':
      break
  }
  return 'numbers with a unit, or with a sign or digits that SQL does not know; convert them with replace() and a cast'
}

function separatorAdvice(options: readonly string[], separator: string | undefined): string {
  if (separator !== undefined && separator > '~')
    return `remove the separator U+${separator.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')} with replace(), and cast them`
  const thousands = separator === undefined ? [] : [`thousands = ${literal(separator)}`]
  return `read_csv(path, ${[...options, ...thousands].join(', ')}) reads them`
}

function dateHint(dates: string[], format: string | undefined, fileFormat: string): string | undefined {
  if (fileFormat === 'json' && dates.every(date => SORTABLE_TIME.test(date))) return undefined
  if (format === undefined)
    return 'dates in several formats; convert them with strptime() and a list of formats'
  const option = format.includes('%M') ? 'timestampformat' : 'dateformat'
  const month = dates.some(date => /[a-z]{4}/i.test(date)) ? '%B' : '%b'
  return `dates; name their form, as in read_${fileFormat}(path, ${option} = '${format.replace('%b', month)}')`
}
