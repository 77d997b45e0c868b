import { dateReader, readIsoDate, readSerial, withIsoZone } from './csv-dates.ts'
import { notationReader, readNumber, withPlainSign, type NumberNotation } from './csv-numbers.ts'

export const CSV_TYPES = ['string', 'number', 'bigint', 'boolean', 'date'] as const

/** The type of a CSV column. */
export type CsvType = (typeof CSV_TYPES)[number]

/** How a CSV file writes numbers and dates. */
export interface ValueNotation extends NumberNotation {
  /**
   * A format of dates to read in addition to ISO 8601, such as `'%d.%m.%Y'`. Its fields are
   * `%Y %y %m %b %B %d %H %I %p %M %S %f %z`, as in `strptime`; `%y` is 1969 to 2068. `'excel'` reads serial numbers in
   * the columns that `types` declares as dates.
   */
  dateFormat?: string
}

/** Each returns undefined if the text is not valid for its type. */
export type ValueReaders = Record<CsvType, (text: string) => unknown>

/** The types that are inferred, the likeliest first. */
const INFERRED_TYPES = ['number', 'boolean', 'date'] as const satisfies CsvType[]

/** Readers that accept only unambiguous spellings, so that they can infer types. */
export function strictReaders(notation: ValueNotation): ValueReaders {
  const plain = notationReader(notation)
  const { dateFormat } = notation
  // Any number would pass for a serial number.
  const formatted = dateFormat === undefined || dateFormat === 'excel' ? undefined : dateReader(dateFormat)
  return {
    string: text => text,
    number: text => readNumber(plain(text)),
    bigint: text => (/^-?\d+$/.test(plain(text)) ? BigInt(plain(text)) : undefined),
    boolean: text => (/^(?:true|false)$/i.test(text) ? text.length === 4 : undefined),
    date: text => formatted?.(text) ?? readIsoDate(text),
  }
}

/** Readers for columns whose type the user has named: `+49` may be a phone number, but not in a column of numbers. */
export function lenientReaders(strict: ValueReaders, { dateFormat }: ValueNotation = {}): ValueReaders {
  return {
    ...strict,
    number: text => strict.number(text) ?? strict.number(withPlainSign(text)),
    bigint: text => strict.bigint(text) ?? strict.bigint(withPlainSign(text)),
    date: text =>
      strict.date(text) ??
      strict.date(withIsoZone(text)) ??
      (dateFormat === 'excel' ? readSerial(text) : undefined),
  }
}

/** Text, unless all values are of another type. Undefined without values. */
export function inferType(
  values: readonly string[],
  readers: ValueReaders,
  findsCodes = true,
): CsvType | undefined {
  if (values.length === 0) return undefined
  // Programs print an exponent with a sign, or after a fraction. Without both, 12E3 is more likely a code.
  const hasCodes =
    values.some(value => /^\d{2,}e\d+$/i.test(value)) && !values.some(value => /[.,]/.test(value))
  if (findsCodes && hasCodes) return 'string'
  return INFERRED_TYPES.find(type => values.every(value => readers[type](value) !== undefined)) ?? 'string'
}
