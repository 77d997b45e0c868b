import { narrower, recordBuilder, type RecordBuilder } from '../../../../rows/index.ts'
import { loneHeaderWarning, TOTAL_LABEL, totalLabel } from '../../untidy/classifier.ts'
import { isDropping } from '../bad-record-options.ts'
import type { CsvColumn } from './csv-columns.ts'
import {
  columnLabel,
  dateFormatOptions,
  validDateFormats,
  notationsOf,
  shown,
  spelt,
  typeOption,
  type CsvWarning,
} from './csv-warnings.ts'
import { withRemainderOf } from './csv-dates.ts'
import type { CsvHead } from './csv-head.ts'
import { isInferring, type PlannedCsvOptions } from './csv-options.ts'
import { CsvError, type UnreadValues } from './csv-parser.ts'
import { ambiguityText } from './csv-notation.ts'
import { FORMER_READING } from './csv-former.ts'
import { POINT_OR_THOUSANDS } from './csv-numbers.ts'
import { isEmpty } from './csv-shape.ts'
import { inferType, lenientReaders, strictReaders } from './csv-types.ts'
import { isRounded } from '../exact-number.ts'

type Reader = (text: string) => unknown

/**
 * Converts parsed records (arrays of strings) to the rows that `csvReader` yields, with the names and types of the
 * file's head. A record of the wrong length, or a value of the wrong type, throws a `CsvError` that suggests an option.
 */
export class CsvRows {
  readonly #head: CsvHead
  readonly #options: PlannedCsvOptions
  readonly #partitionValues: unknown
  readonly #warn: (warning: CsvWarning) => void
  /** Undefined if no value is converted. */
  readonly #readers: (Reader | undefined)[] | undefined
  /** The positions of the columns that rows have. Undefined for all. */
  readonly #kept: readonly number[] | undefined
  /** The positions of the columns that are checked whether or not rows have them, because they decide what is dropped. */
  readonly #checked: readonly number[] = []
  /** For the parser: the values that `rowOf` ignores, unless malformed records are dropped. */
  readonly unreadAfter: UnreadValues | undefined
  #build: RecordBuilder | undefined
  /** The values of the last record that was not empty. */
  last: readonly string[] = []
  /** Whether errors suggest an option, which costs far more than converting a row. */
  givesAdvice = true

  /** @param partitionValues Partition columns to add to each row. @param fields Objects get only these. */
  constructor(
    head: CsvHead,
    options: PlannedCsvOptions,
    partitionValues: object | undefined,
    warn: (warning: CsvWarning) => void,
    fields?: readonly string[],
  ) {
    this.#head = head
    this.#options = options
    this.#partitionValues = fields
      ? narrower({ fields: [...fields] }, 'folders')(partitionValues)
      : partitionValues
    this.#warn = warn
    const isTyped =
      isInferring(options) || typeof options.types === 'object' || options.nullValues !== undefined
    this.#readers = isTyped ? head.columns.all.map(column => this.#reader(column)) : undefined
    if (fields === undefined || head.names === undefined) return
    const unread = head.names.map(name => !fields.includes(name))
    this.#kept = [...unread.keys()].filter(i => !unread[i])
    if (isDropping(options)) this.#checked = [...unread.keys()].filter(i => this.#readers?.[i] !== undefined)
    // Whether a record is empty or a total depends on all its values, unless the first one rules that out.
    this.unreadAfter = first => (/[^\s"]/.test(first) && !TOTAL_LABEL.test(first) ? unread : undefined)
  }

  /** Undefined for a skipped record. @throws CsvError with position -1, which means the record's start */
  rowOf(record: string[]): unknown {
    const values = this.#head.trim ? record.map(value => value.trim()) : record
    if (!isEmpty(values)) this.last = values
    else if (this.#skipsEmpty(values)) return undefined
    const { names } = this.#head
    if (names === undefined)
      return this.#readers === undefined ? values : values.map((_, i) => this.#value(values, i))
    if (values.length !== names.length) this.#checkLength(values, names.length)
    for (const i of this.#checked) this.#value(values, i)
    this.#build ??= recordBuilder(this.#kept?.map(i => names[i]!) ?? names)
    const row = this.#build(
      this.#kept?.map(i => this.#value(values, i)) ??
        (this.#readers === undefined ? values : names.map((_, i) => this.#value(values, i))),
    )
    return this.#partitionValues === undefined ? row : Object.assign(row, this.#partitionValues)
  }

  /** Call at the end of the file. @param isWhole This reader has had all its records. */
  end(isWhole: boolean): void {
    const isOnlyHeader = this.#options.header === true && isWhole && this.last.length === 0
    const warning = isOnlyHeader ? loneHeaderWarning(this.#head.names ?? []) : undefined
    if (warning !== undefined) this.#warn(['csv lone header', warning])
  }

  #skipsEmpty(values: readonly string[]): boolean {
    if (this.#options.skipEmpty === true) return true
    const { names, columns } = this.#head
    if (values.length === 1) {
      // A line of spaces is a value only in a single column of text.
      const isTextColumn = (columns.all[0]?.type ?? 'string') === 'string'
      return (names !== undefined && names.length !== 1) || (values[0] !== '' && !isTextColumn)
    }
    const { header, skipEmpty, infersForm } = this.#options
    if (infersForm !== true && header === true && skipEmpty === undefined) this.#warn(FORMER_READING)
    return this.#head.skipEmpty
  }

  #checkLength(values: readonly string[], count: number): void {
    const { skippedColumns } = this.#head
    const isOnlyLonger = values.length > count && this.#head.skipEmpty
    if (isOnlyLonger && isEmpty(values.slice(count))) return
    const fault = `a record has ${values.length} values where there are ${count} columns`
    if (!this.givesAdvice) throw new CsvError(fault, -1)
    const advice =
      skippedColumns > 0 && isOnlyLonger
        ? 'a column without a name has a value here, so pass { skipEmpty: false }'
        : 'check { delimiter } and { quote }; { skip } and { skipFooter } skip lines above and below the table'
    throw new CsvError(`${fault}; ${advice}`, -1)
  }

  #value(values: readonly string[], index: number): unknown {
    const text = values[index]!
    const read = this.#readers?.[index]
    if (read === undefined) return this.#options.nullValues?.includes(text) === true ? null : text
    const value = read(text)
    if (value !== undefined) return value
    const column = this.#head.columns.all[index]!
    const fault =
      column.source === 'none'
        ? `${columnLabel(column.key)} is read as text, because it is empty in the first rows, but here it has ${shown(text)}`
        : `${columnLabel(column.key)} is a ${column.type}, and ${shown(text)} is none`
    if (!this.givesAdvice) throw new CsvError(fault, -1)
    const advice = totalLabel(values)
      ? '{ skipFooter: 1 } skips a total in the last row'
      : this.#advice(column, text)
    throw new CsvError(`${fault}; ${advice}`, -1)
  }

  #advice(column: CsvColumn, text: string): string {
    const { key, type, source, notation } = column
    const strict = strictReaders(notation)
    if (source === 'none') return `name its type, as in ${typeOption(key, inferType([text], strict)!)}`
    if (strict[type](text.trim()) !== undefined && text.trim() !== text)
      return '{ trim: true } removes the spaces'
    const ambiguity = type === 'number' ? this.#head.columns.ambiguityOf(column, text) : undefined
    if (ambiguity?.of === 'number') return ambiguityText(ambiguity, spelt)
    if (lenientReaders(strict, notation)[type](text) !== undefined) return `${typeOption(key, type)} reads it`
    const notations = type === 'number' ? notationsOf([text]) : []
    if (notations.length > 0) return `read it with ${notations.map(spelt).join(' or ')}`
    const formats = type === 'date' ? validDateFormats([text]) : []
    if (formats.length > 0) return `read it with ${dateFormatOptions(formats)}`
    const asText =
      source === 'options'
        ? `name the type 'string' in { types }`
        : `name the type, as in ${typeOption(key, 'string')}`
    return /\d/.test(text)
      ? asText
      : `${asText}, or pass { nullValues: [${shown(text)}] } if it means no value`
  }

  /** Undefined for a string column. In other columns, an empty value is null. */
  #reader(column: CsvColumn): Reader | undefined {
    if (column.type === 'string' && column.source !== 'none') return undefined
    const read = this.#valueReader(column)
    const isText = column.type === 'string'
    const nulls = new Set(this.#options.nullValues)
    if (nulls.size > 0)
      return text => (nulls.has(text) ? null : text !== '' ? read(text) : isText ? text : null)
    return isText ? read : text => (text === '' ? null : read(text))
  }

  #valueReader(column: CsvColumn): Reader {
    const { type, source, notation } = column
    const strict = strictReaders(notation)
    if (source === 'none') return this.#options.infersForm === true ? unsampledReader(column) : strict.string
    const read = source === 'options' ? lenientReaders(strict, notation)[type] : strict[type]
    if (type === 'date' && this.#options.keepsRemainders === true) return exactDateReader(read)
    return type === 'number' && source === 'sample' ? this.#numberReader(column, read) : read
  }

  /** Refuses a point that may separate thousands, and warns of the first number that loses digits. */
  #numberReader(column: CsvColumn, number: Reader): Reader {
    const { key, notation } = column
    const { columns } = this.#head
    let hasDoubtfulPoints = notation.decimal === undefined ? undefined : false
    let isChecked = true
    return text => {
      if (hasDoubtfulPoints !== false && text[text.length - 4] === '.' && POINT_OR_THOUSANDS.test(text)) {
        hasDoubtfulPoints ??= columns.ambiguityOf(column, text) !== undefined
        if (hasDoubtfulPoints) return undefined
      }
      const value = number(text)
      if (isChecked && typeof value === 'number' && isRounded(text, value) && /\d/.test(text)) {
        isChecked = false
        this.#warn([
          `csv column ${key}`,
          `${columnLabel(key)} has ${shown(text)}, which is rounded to ${value}. ${typeOption(key, 'string')} keeps all ` +
            `digits, ${typeOption(key, 'number')} accepts the rounding`,
        ])
      }
      return value
    }
  }
}

function exactDateReader(read: Reader): Reader {
  return text => {
    const date = read(text)
    return date instanceof Date ? withRemainderOf(text, date) : date
  }
}

/** Reads a column that was empty in all samples as strings, unless its first value is of another type. */
function unsampledReader({ notation }: CsvColumn): Reader {
  const readers = strictReaders(notation)
  let isText = false
  return text => {
    isText ||= text !== '' && inferType([text], readers) === 'string'
    return isText || text === '' ? text : undefined
  }
}
